"""trialboot-view-cluster.service: stores what the API server reports about this node."""

import sys

from trialboot.verification import api_server_request
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(
        service.run_worker_main(
            api_server_request.WORKER, api_server_request.poll_while_verification_asks
        )
    )
