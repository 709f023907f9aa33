"""trialboot-view-cluster.service: stores what the API server reports about this node."""

import sys

from trialboot.verification import cluster_request
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main(cluster_request.WORKER, cluster_request.serve_polls))
