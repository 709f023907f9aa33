"""The responder of the metrics page: what a scrape gets, and what a bad client cannot do."""

import multiprocessing
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.report.metrics_server import (
    MAX_CLIENTS,
    MAX_REQUEST,
    PATIENCE,
    handle_http_request,
    is_listed_client,
    serve_metrics_forever,
)

PAGE = b"# HELP a b\na 1\n"


def page() -> bytes:
    return PAGE


def no_page() -> bytes:
    raise FileNotFoundError(2, "No such file or directory")


def parts(response: bytes) -> tuple[str, dict[str, str], bytes]:
    head, _, body = response.partition(b"\r\n\r\n")
    status, *lines = head.decode().split("\r\n")
    return status, dict(line.split(": ", 1) for line in lines), body


def test_get_metrics_returns_200_and_metrics_page() -> None:
    status, head, body = parts(
        handle_http_request(b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n", page)
    )
    assert (status, body) == ("HTTP/1.0 200 OK", PAGE)
    assert head == {
        "Content-Type": "text/plain; version=0.0.4; charset=utf-8",
        "Content-Length": str(len(PAGE)),
        "Connection": "close",
    }


def test_query_string_is_ignored() -> None:
    assert parts(handle_http_request(b"GET /metrics?a=b HTTP/1.0\r\n\r\n", page))[2] == PAGE


def test_head_request_gets_content_length_and_no_body() -> None:
    status, head, body = parts(handle_http_request(b"HEAD /metrics HTTP/1.0\r\n\r\n", page))
    assert (status, head["Content-Length"], body) == ("HTTP/1.0 200 OK", str(len(PAGE)), b"")


@pytest.mark.parametrize(
    ("request_line", "status"),
    [
        (b"", "400 Bad Request"),
        (b"GET /metrics", "400 Bad Request"),
        (b"GET /metrics FTP/1", "400 Bad Request"),
        (b"\x16\x03\x01\x02\x00", "400 Bad Request"),
        (b"GET / HTTP/1.1", "404 Not Found"),
        (b"GET /metrics/ HTTP/1.1", "404 Not Found"),
        (b"GET /../etc/shadow HTTP/1.1", "404 Not Found"),
        (b"POST /metrics HTTP/1.1", "405 Method Not Allowed"),
        (b"DELETE / HTTP/1.1", "405 Method Not Allowed"),
    ],
)
def test_malformed_request_or_wrong_path_or_method_gets_4xx(
    request_line: bytes, status: str
) -> None:
    assert parts(handle_http_request(request_line + b"\r\n\r\n", page))[0] == f"HTTP/1.0 {status}"


def test_scrape_before_metrics_are_written_gets_503() -> None:
    status, _, body = parts(handle_http_request(b"GET /metrics HTTP/1.1\r\n\r\n", no_page))
    assert (status, body) == ("HTTP/1.0 503 Service Unavailable", b"no metrics were written yet\n")


@given(st.binary(max_size=64))
def test_arbitrary_request_gets_well_formed_response(request: bytes) -> None:
    status, head, body = parts(handle_http_request(request, page))
    assert status.startswith("HTTP/1.0 ")
    assert int(head["Content-Length"]) in {len(body), len(PAGE)}


# --- over a socket ------------------------------------------------------------------------------

Port = tuple[str, int]


@contextmanager
def served(
    read_page: Callable[[], bytes], admits: Callable[[str], bool] | None = None
) -> Iterator[Port]:
    """Serve in a child, as systemd does: serving never ends by itself."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        child = multiprocessing.get_context("fork").Process(
            target=serve_metrics_forever, args=(listener, read_page, admits), daemon=True
        )
        child.start()
        yield listener.getsockname()
        child.terminate()
        child.join()


@pytest.fixture
def port() -> Iterator[Port]:
    with served(page) as address:
        yield address


def ask(port: Port, *pieces: bytes) -> bytes:
    with socket.create_connection(port, timeout=PATIENCE * 2) as connection:
        for piece in pieces:
            connection.sendall(piece)
        return read_all(connection)


def read_all(connection: socket.socket) -> bytes:
    received = b""
    while piece := connection.recv(4096):
        received += piece
    return received


def test_consecutive_scrapes_are_all_answered(port: Port) -> None:
    for _ in range(3):
        assert ask(port, b"GET /metrics HTTP/1.1\r\n", b"Host: a\r\n\r\n").endswith(PAGE)


def test_refused_client_is_disconnected_without_a_word() -> None:
    with served(page, lambda address: address == "127.0.0.1") as port:
        with socket.create_connection(port, PATIENCE / 2, ("127.0.0.2", 0)) as refused:
            assert read_all(refused) == b""
        assert ask(port, b"GET /metrics HTTP/1.1\r\n\r\n").endswith(PAGE)


@pytest.mark.parametrize(
    ("address", "is_listed"),
    [
        *((x, True) for x in ("10.42.1.7", "::ffff:10.42.1.7", "10.0.0.3", "fd42::7", "::1")),
        *((x, False) for x in ("10.0.0.30", "::ffff:10.0.0.4", "::a00:3", "fe80::1%eth0")),
    ],
)
def test_only_listed_networks_and_loopback_are_admitted(address: str, *, is_listed: bool) -> None:
    networks = b"10.42.1.0/24\n10.0.0.3/32\nfd42::/64\n0.0.0.0/0\n\xff\n"
    assert is_listed_client(address, lambda: networks) == is_listed


def test_only_loopback_is_admitted_without_the_list() -> None:
    assert is_listed_client("::ffff:127.0.0.1", no_page)
    assert not is_listed_client("10.42.1.7", no_page)


def test_clients_that_hang_up_do_not_affect_next_scrape(port: Port) -> None:
    for _ in range(3):
        socket.create_connection(port).close()
    assert ask(port, b"GET /metrics HTTP/1.1\r\n\r\n").endswith(PAGE)


def test_slow_clients_do_not_delay_scrape(port: Port) -> None:
    with ExitStack() as stack:
        for _ in range(3 * MAX_CLIENTS):
            slow = stack.enter_context(socket.create_connection(port, timeout=PATIENCE * 2))
            slow.sendall(b"GET /met")
        began = time.monotonic()
        assert ask(port, b"GET /metrics HTTP/1.1\r\n\r\n").endswith(PAGE)
        assert time.monotonic() - began < PATIENCE / 2


def test_trickling_client_is_disconnected_after_five_seconds(port: Port) -> None:
    began = time.monotonic()
    with socket.create_connection(port, timeout=0.2) as slow, suppress(ConnectionError):
        while time.monotonic() < began + 2 * PATIENCE:
            slow.sendall(b"X")
            with suppress(TimeoutError):
                assert slow.recv(1) == b""
                break
    assert PATIENCE - 1 < time.monotonic() - began < 2 * PATIENCE


def test_page_larger_than_socket_buffer_is_sent_completely() -> None:
    large = b"x" * (1 << 20)
    with served(lambda: large) as port, socket.create_connection(port, timeout=5) as slow:
        slow.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
        time.sleep(0.2)
        assert read_all(slow).endswith(large)


def test_client_sending_endless_headers_is_cut_off(port: Port) -> None:
    said = b""
    with suppress(ConnectionError):  # what it sent too much of may reset the connection
        said = ask(port, b"GET /metrics HTTP/1.1\r\n" + b"X: y\r\n" * MAX_REQUEST)
    assert said.endswith(PAGE) or said == b""
    assert ask(port, b"GET /metrics HTTP/1.1\r\n\r\n").endswith(PAGE)
