"""trialboot-view-cluster.service: stores what the API server reports about this node."""

import sys

from trialboot.verify import clusterpoll
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run(clusterpoll.WORKER, clusterpoll.work))
