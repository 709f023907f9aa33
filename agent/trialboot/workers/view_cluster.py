"""trialboot-view-cluster.service: stores what the API server reports about this node."""

import sys

from trialboot.verify import cluster_poll
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(
        service.run_worker_main(cluster_poll.WORKER, cluster_poll.poll_and_store_cluster_view)
    )
