"""trialboot-reach@.service: tries addresses from the network of a process, such as a pod's.

Its standard input is the environment of that process.
"""

import sys

from trialboot.verification import send_probes
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(
        service.run_worker_main(
            "reach", lambda host: send_probes.probe_requested_addresses(host, sys.stdin.buffer)
        )
    )
