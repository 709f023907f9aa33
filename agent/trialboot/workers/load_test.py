"""trialboot-load-test.service: loads the CNI's programs into a new kernel, before the kubelet."""

import sys

from trialboot.features.load_test import load_test, stored_load_test
from trialboot.host.host import Host
from trialboot.workers import service

_SECONDS = 40.0
"""Well within TimeoutStartSec of the unit. Programs not loaded by then get no verdict."""


def work(host: Host) -> None:
    """Store the result for the verdict. The boot continues even if there is no result."""
    stored_load_test.RESULT.save(host, load_test.run_load_test(host, seconds=_SECONDS))


if __name__ == "__main__":
    sys.exit(service.run_worker_main("load-test", work))
