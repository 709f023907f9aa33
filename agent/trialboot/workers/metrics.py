"""trialboot-metrics.service: answers a scrape with the metrics file.

It has its own user, no capability and no library. systemd passes the listening socket as
descriptor 3 (sd_listen_fds(3)).
"""

import socket

from trialboot.report.metrics_server import serve_metrics_forever

PAGE = "/run/trialboot/metrics.prom"
FIRST_SOCKET = 3
MAX_PAGE = 1 << 20


def read_metrics_page() -> bytes:
    """Return the page, at most 1 MiB of it. Raises `OSError`."""
    with open(PAGE, "rb") as file:  # noqa: PTH123  pathlib would double this process's memory
        return file.read(MAX_PAGE)


if __name__ == "__main__":
    serve_metrics_forever(socket.socket(fileno=FIRST_SOCKET), read_metrics_page)
