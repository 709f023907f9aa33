"""trialboot-knock.service: tests whether clients from outside would get an answer."""

import sys

from trialboot.verification import send_knocks
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main("knock", send_knocks.knock_and_store_results))
