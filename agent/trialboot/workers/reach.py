"""trialboot-reach@.service: tries addresses from the network of a process, such as a pod's.

Its standard input is the environment of that process.
"""

import sys

from trialboot.verify import packets
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(
        service.run_worker_main(
            "reach", lambda host: packets.probe_requested_addresses(host, sys.stdin.buffer)
        )
    )
