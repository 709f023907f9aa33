"""A fake API server: HTTPS, who asks, what it is told to answer wrongly, and a log.

What it knows is in `kube_cluster`. One thing is not as in the real server: a client certificate
with a wrong key usage, or of another authority, fails in TLS, not as 401.

    python3 -m tests.fakes.apiserver --pki DIR [--port N] [--log FILE]
"""

import argparse
import contextlib
import gzip
import json
import signal
import socket
import ssl
import threading
import time
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from datetime import datetime, timedelta, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit

from tests.fakes.kube_answers import (
    Asked,
    Body,
    Refused,
    Success,
    failure,
    timed_out,
    too_many_requests,
)
from tests.fakes.kube_cluster import Cluster
from tests.fakes.pki import PKI

GZIP_ABOVE: Final = 128 * 1024
"""The real server compresses only answers with more bytes."""
_NO_CHECK_TIME: Final = 0x200000  # X509_V_FLAG_NO_CHECK_TIME: dates are checked per request


@dataclass(frozen=True, slots=True)
class Request:
    method: str
    path: str
    user: str
    content_type: str
    body: Body | None
    status: int
    at: str


@dataclass
class _Failure:
    status: int
    method: str | None
    applied: bool
    times: int
    answer: Refused | None
    path: str


@dataclass
class ApiServer:
    """The server and, for tests, the administrator's side of it.

    Use it as a context manager. It refuses each write to a pod, and fails the test at its end.
    """

    pki: PKI
    port: int = 0
    log_file: Path | None = None
    tokens: dict[str, str] = field(default_factory=dict)
    """The name of the user who has a token."""
    skew: timedelta = timedelta()
    """How far the server's clock is ahead: certificates expire without waiting."""
    delay: float = 0.0
    """Seconds before each answer."""
    date: str = ""
    """The header that says the server's time; none is sent if it is empty."""
    address: str = "127.0.0.1"
    """Where it listens; the certificate in `pki` has to name it."""
    log: list[Request] = field(default_factory=list)
    cluster: Cluster = field(init=False)

    def __post_init__(self) -> None:
        self.cluster = Cluster(now=self._stamp)
        self._failures: list[_Failure] = []
        self._lock = threading.RLock()
        self._http: _Server | None = None

    def __enter__(self) -> "ApiServer":  # noqa: PYI034  typing.Self came with Python 3.11
        self.accept_connections()
        return self

    def __exit__(self, *_: object) -> None:
        self.refuse_connections()
        sent = [f"{one.method} {one.path}" for one in self.writes if "/pods" in one.path]
        assert not sent, f"trialboot only reads pods, but has sent {sent}"

    @property
    def url(self) -> str:
        return f"https://{self.address}:{self.port}"

    @property
    def nodes(self) -> dict[str, Body]:
        return self.cluster.nodes

    @property
    def events(self) -> list[Body]:
        return list(self.cluster.events.values())

    @property
    def writes(self) -> list[Request]:
        """Every request that could have changed something."""
        reviews = "/selfsubjectreviews"
        return [one for one in self.log if one.method != "GET" and reviews not in one.path]

    def accept_connections(self) -> None:
        """Listen; on the same port as before, if there was one."""
        if self._http is None:
            self._http = _Server(self, (self.address, self.port), self._tls())
            self.port = self._http.server_address[1]
            threading.Thread(target=self._http.serve_forever, args=(0.02,), daemon=True).start()

    def refuse_connections(self) -> None:
        """Close the listening socket and every open connection."""
        if self._http is not None:
            self._http.shutdown()
            self._http.server_close()
            self._http.hang_up()
            self._http = None

    def fail_next(
        self,
        status: int,
        *,
        method: str | None = None,
        applied: bool = False,
        times: int = 1,
        answer: Refused | None = None,
        path: str = "",
    ) -> None:
        """Answer the next requests so: of this method, with this text in path or query.

        `applied`: but do what they ask. An `answer` is sent as it is, as another server under the
        same address would.
        """
        self._failures.append(_Failure(status, method, applied, times, answer, path))

    def add_node(self, name: str) -> None:
        self.cluster.add_node(name)

    def add_board(self, data: Mapping[str, str] | None = None) -> None:
        """Apply the fleet's manifest; the board has these settings and entries already."""
        self.cluster.add_board(data or {})

    def remove_board(self) -> None:
        """Delete the board, and leave the Role."""
        self.cluster.board = None

    @property
    def board(self) -> dict[str, str]:
        """The settings and entries of the fleet, as text."""
        assert self.cluster.board is not None
        return dict(self.cluster.board.get("data", {}))

    def change_board(self, data: Mapping[str, str | None]) -> None:
        """Write settings and entries as an administrator does; None removes one."""
        with self._lock:
            self.cluster.change_board(data)

    def cordon_as(self, manager: str, node: str = "node-a") -> None:
        """Cordon as somebody else does: kubectl sends nothing if it is cordoned already."""
        self.change(node, {"spec": {"unschedulable": True}}, manager)

    def uncordon_as(self, manager: str, node: str = "node-a") -> None:
        self.change(node, {"spec": {"unschedulable": None}}, manager)

    def change(self, node: str, patch: Body, manager: str) -> None:
        """Patch a Node as somebody does who may do all."""
        with self._lock:
            self.cluster.change_node(node, patch, manager)

    def serve(self, asked: Asked, peer: dict[str, Any], authorization: str) -> Success | Refused:
        """Answer one request and write it down."""
        time.sleep(self.delay)
        with self._lock:
            user, answer = self._answer(asked, peer, authorization)
            self._note(asked, user, answer.status)
        return answer

    def _answer(
        self, asked: Asked, peer: dict[str, Any], authorization: str
    ) -> tuple[str, Success | Refused]:
        user = self._authenticate(peer, authorization)
        if not user:
            return user, failure(401, "Unauthorized")
        try:
            planned = self._planned_failure(asked)
            if planned is None:
                return user, self.cluster.answer(user, asked)
            if planned.applied:
                self.cluster.answer(user, asked)
            known = {429: too_many_requests(), 504: timed_out()}.get(planned.status)
            why = f"the test asked for {planned.status}"
            return user, planned.answer or known or failure(planned.status, why)
        except Refused as refused:
            return user, refused

    def _authenticate(self, peer: dict[str, Any], authorization: str) -> str:
        """Return the name of who asks; empty if nobody is known by this credential."""
        if authorization or not peer:
            return self.tokens.get(authorization.removeprefix("Bearer "), "")
        now = self._now().timestamp()
        begins, ends = (ssl.cert_time_to_seconds(peer[key]) for key in ("notBefore", "notAfter"))
        words = dict(word for part in peer["subject"] for word in part)
        return str(words["commonName"]) if begins <= now <= ends else ""

    def _planned_failure(self, asked: Asked) -> _Failure | None:
        for planned in self._failures:
            if planned.method in {None, asked.method} and planned.path in asked.target:
                planned.times -= 1
                if planned.times == 0:
                    self._failures.remove(planned)
                return planned
        return None

    def _note(self, asked: Asked, user: str, status: int) -> None:
        request = Request(
            asked.method, asked.path, user, asked.content_type, asked.body, status, self._stamp()
        )
        self.log.append(request)
        if self.log_file is not None:
            with self.log_file.open("a", encoding="utf-8") as file:
                file.write(json.dumps(asdict(request)) + "\n")

    def _tls(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*self.pki.server)
        context.verify_mode = ssl.CERT_OPTIONAL
        context.load_verify_locations(self.pki.ca)
        context.verify_flags = ssl.VerifyFlags(context.verify_flags | _NO_CHECK_TIME)
        return context

    def _now(self) -> datetime:
        return datetime.now(timezone.utc) + self.skew

    def _stamp(self) -> str:
        return self._now().strftime("%Y-%m-%dT%H:%M:%SZ")


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 1024  # a whole fleet connects at once

    def __init__(self, api: ApiServer, place: tuple[str, int], tls: ssl.SSLContext) -> None:
        self.api = api
        self._tls = tls
        self._open: set[socket.socket] = set()
        super().__init__(place, _Handler)

    def get_request(self) -> tuple[socket.socket, Any]:
        plain, address = super().get_request()
        # The handshake happens in the connection's own thread, not in the accepting one.
        line = self._tls.wrap_socket(plain, server_side=True, do_handshake_on_connect=False)
        self._open.add(line)
        return line, address

    def shutdown_request(self, request: Any) -> None:
        self._open.discard(request)
        super().shutdown_request(request)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """A client that hangs up, or does not trust us, is no news."""

    def hang_up(self) -> None:
        for line in list(self._open):
            with contextlib.suppress(OSError):
                line.shutdown(socket.SHUT_RDWR)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # headers and body in one packet
    server: _Server

    def log_message(self, format: str, *args: Any) -> None:  # noqa: A002  the base class's name
        """Say nothing: the server keeps a log of its own."""

    def _serve(self) -> None:
        raw = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        parts = urlsplit(self.path)
        asked = Asked(
            method=self.command,
            path=parts.path,
            query=dict(parse_qsl(parts.query, keep_blank_values=True)),
            content_type=self.headers.get("Content-Type") or "",
            body=json.loads(raw) if raw else None,
            accept=self.headers.get("Accept") or "",
        )
        line: Any = self.connection
        peer = line.getpeercert() or {}
        authorization = self.headers.get("Authorization") or ""
        self._send(self.server.api.serve(asked, peer, authorization))

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = _serve  # noqa: N815  names of http.server

    def _send(self, answer: Success | Refused) -> None:
        text = answer.body if isinstance(answer.body, str) else json.dumps(answer.body)
        kind = "text/plain" if isinstance(answer.body, str) else "application/json"
        headers = {"Cache-Control": "no-cache, private", "Content-Type": kind, **answer.headers}
        if self.server.api.date:
            headers["Date"] = self.server.api.date
        raw = text.encode()
        if len(raw) > GZIP_ABOVE and self.headers.get("Accept-Encoding") == "gzip":
            raw, headers["Content-Encoding"] = gzip.compress(raw, 1), "gzip"
        self.send_response_only(answer.status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(raw)))
        self.end_headers()
        self.wfile.write(raw)


def main() -> None:
    parser = argparse.ArgumentParser(description="fake API server for tests")
    parser.add_argument("--pki", type=Path, required=True)
    parser.add_argument("--port", type=int, default=0)
    parser.add_argument("--log", type=Path)
    options = parser.parse_args()
    server = ApiServer(PKI(options.pki), options.port, options.log)
    server.add_node("node-a")
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGINT})
    with server:
        print(server.url, flush=True)
        signal.sigwait({signal.SIGTERM, signal.SIGINT})


if __name__ == "__main__":
    main()
