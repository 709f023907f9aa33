"""trialboot-operator-checks.service: runs the operator's own checks, in a sandbox of their own."""

import sys

from trialboot.verification import operator_checks
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(
        service.run_worker_main("operator-checks", operator_checks.run_checks_and_store_results)
    )
