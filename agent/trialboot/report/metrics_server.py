"""Answers scrapes with the metrics page, and with nothing else, in HTTP/1.0.

`typing` is not imported: it would need a fifth of the memory of trialboot-metrics.service.
"""

import selectors
import socket
import time
from collections.abc import Callable
from ipaddress import ip_address, ip_network

MAX_REQUEST = 8192
MAX_CLIENTS = 16
"""The maximum number of connections. One more closes the oldest."""
PATIENCE = 5.0
_TYPE = "text/plain; version=0.0.4; charset=utf-8"


def handle_http_request(request: bytes, read_page: Callable[[], bytes]) -> bytes:
    """Return the whole response to the head of a request."""
    words = request.split(b"\r\n", 1)[0].split()
    if len(words) != 3 or not words[2].startswith(b"HTTP/"):  # noqa: PLR2004  method, path, version
        return _build_http_response("400 Bad Request", b"not an HTTP request\n")
    method, path = words[0], words[1].partition(b"?")[0]
    if method not in {b"GET", b"HEAD"}:
        return _build_http_response("405 Method Not Allowed", b"GET or HEAD\n")
    if path != b"/metrics":
        return _build_http_response("404 Not Found", b"only /metrics is here\n")
    try:
        page = read_page()
    except OSError:
        return _build_http_response("503 Service Unavailable", b"no metrics were written yet\n")
    return _build_http_response("200 OK", page, head_only=method == b"HEAD")


def _build_http_response(status: str, body: bytes, *, head_only: bool = False) -> bytes:
    head = (
        f"HTTP/1.0 {status}\r\nContent-Type: {_TYPE}\r\nContent-Length: {len(body)}\r\n"
        "Connection: close\r\n\r\n"
    )
    return head.encode() + (b"" if head_only else body)


class _Client:
    """One connection: the request read so far, then the unsent part of the response."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.until = time.monotonic() + PATIENCE
        self._request = b""
        self._response = b""

    def read_or_write_once(self, page: Callable[[], bytes]) -> int:
        """Read or write without blocking; return the event to wait for next, or 0 when done."""
        try:
            if not self._response:
                piece = self.connection.recv(4096)
                self._request += piece
                is_whole = b"\r\n\r\n" in self._request or len(self._request) >= MAX_REQUEST
                if piece and not is_whole:
                    return selectors.EVENT_READ
                self._response = handle_http_request(self._request, page)
            sent = self.connection.send(self._response)
        except BlockingIOError:
            return selectors.EVENT_WRITE if self._response else selectors.EVENT_READ
        except OSError:
            return 0  # the client has gone away
        self._response = self._response[sent:]
        return selectors.EVENT_WRITE if self._response else 0


def is_listed_client(address: str, read_networks: Callable[[], bytes]) -> bool:
    """Return whether a client is on loopback or in one of the networks, which have a line each.

    Without the list it is not. Looking up each network that could hold the client costs less than
    parsing those of a large cluster.
    """
    client = ip_address(address.removeprefix("::ffff:") if "." in address else address)
    if client.is_loopback:
        return True
    try:
        listed = set(read_networks().split())
    except OSError:
        return False
    own = ip_network(client.packed)
    return any(str(own.supernet(bits)).encode() in listed for bits in range(own.prefixlen))


def serve_metrics_forever(
    listener: socket.socket,
    page: Callable[[], bytes],
    admits: Callable[[str], bool] | None = None,
) -> None:
    """Answer scrapes, forever. No client waits for another one, and each has five seconds.

    A client whose address `admits` refuses is disconnected at once, and crowds out nobody.
    """
    listener.setblocking(False)
    clients: list[_Client] = []  # the oldest first
    with selectors.DefaultSelector() as selector:
        selector.register(listener, selectors.EVENT_READ)

        def close_client(client: _Client) -> None:
            selector.unregister(client.connection)
            client.connection.close()
            clients.remove(client)

        while True:
            patience = max(0.0, clients[0].until - time.monotonic()) if clients else None
            for key, _ in selector.select(patience):
                client: _Client | None = key.data
                if client is None:
                    _accept_client(listener, selector, clients, admits)
                elif event := client.read_or_write_once(page):
                    selector.modify(client.connection, event, client)
                else:
                    close_client(client)
            while clients and (len(clients) > MAX_CLIENTS or clients[0].until < time.monotonic()):
                close_client(clients[0])


def _accept_client(
    listener: socket.socket,
    selector: selectors.BaseSelector,
    clients: list[_Client],
    admits: Callable[[str], bool] | None,
) -> None:
    try:
        connection, peer = listener.accept()
    except OSError:
        return  # the client has already gone away
    if admits and not admits(peer[0]):
        connection.close()
        return
    connection.setblocking(False)
    clients.append(_Client(connection))
    selector.register(connection, selectors.EVENT_READ, clients[-1])
