"""trialboot-metrics.service: answers a scrape with the metrics file.

It has its own user, no capability and no library. systemd passes the listening socket as
descriptor 3 (sd_listen_fds(3)).
"""

import os
import socket

from trialboot.report.metrics_server import is_listed_client, serve_metrics_forever

PAGE = "/run/trialboot/metrics.prom"
CLIENTS = "/run/trialboot/metrics-clients"
FIRST_SOCKET = 3
MAX_FILE = 1 << 20


def _read(path: str) -> bytes:
    """Return a file, at most 1 MiB of it. Raises `OSError`."""
    with open(path, "rb") as file:  # noqa: PTH123  pathlib would double this process's memory
        return file.read(MAX_FILE)


def _is_of_cluster(address: str) -> bool:
    # A line that the limit has cut could name a wider network.
    return is_listed_client(address, lambda: _read(CLIENTS).rpartition(b"\n")[0])


if __name__ == "__main__":
    # The name comes with the descriptor, so no change of a file leaves that without its filter.
    is_for_cluster = "cluster" in os.environ.get("LISTEN_FDNAMES", "").split(":")
    serve_metrics_forever(
        socket.socket(fileno=FIRST_SOCKET),
        lambda: _read(PAGE),
        _is_of_cluster if is_for_cluster else None,
    )
