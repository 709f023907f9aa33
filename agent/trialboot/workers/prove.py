"""trialboot-prove.service: tries to reach the configured targets from inside pods."""

import sys

from trialboot.verification import proof as proving
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main("prove", proving.run_proof_and_store_result))
