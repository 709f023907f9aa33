"""What answers under the API server's address may be damaged, or something else altogether."""

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes import kubelet
from tests.fakes.lockserver import LockServer
from tests.fakes.pki import PKI
from trialboot.cluster.api import ApiClient
from trialboot.core.errors import ClusterAwayError, ClusterError
from trialboot.host.host import Host

MAX_SECONDS = 10


@pytest.fixture
def stranger(keys: PKI) -> Iterator[LockServer]:
    """Another server under the API server's address."""
    with LockServer(pair=keys.server) as server:
        yield server


@pytest.fixture
def host(tmp_path: Path, keys: PKI, stranger: LockServer) -> Host:
    return kubelet.install(tmp_path, keys, stranger.url)


def http(body: bytes, status: str = "200 OK", *headers: str) -> bytes:
    head = (f"HTTP/1.1 {status}", f"Content-Length: {len(body)}", *headers)
    return "\r\n".join((*head, "", "")).encode() + body


@pytest.mark.parametrize(
    ("answer", "error", "told"),
    [
        (b"", ClusterAwayError, "did not answer"),
        (b"SSH-2.0-OpenSSH_9.2\r\n", ClusterAwayError, "did not answer"),
        (b"HTTP/1.1 two hundred\r\n\r\n", ClusterAwayError, "did not answer"),
        (b"HTTP/1.1 200 OK\r\n" + b"A: b\r\n" * 500 + b"\r\n", ClusterAwayError, "did not answer"),
        (b"HTTP/1.1 200 OK\r\nA: " + b"b" * 100_000, ClusterAwayError, "did not answer"),
        (http(b"{}").replace(b": 2", b": 20"), ClusterAwayError, "did not answer"),
        (
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
            ClusterAwayError,
            "did not answer",
        ),
        (http(b"x" * (17 << 20)), ClusterError, "larger than"),
        (http(b"<html>Sign in</html>", "302 Found"), ClusterError, "answered 302: <html>Sign in"),
        (http(b"", "407 Proxy"), ClusterError, "answered 407"),
        (http(json.dumps({"message": ["a"]}).encode(), "403 No"), ClusterError, r"403: \['a'\]"),
    ],
)
def test_malformed_http_response_raises_cluster_error_promptly(
    host: Host, stranger: LockServer, answer: bytes, error: type[ClusterError], told: str
) -> None:
    stranger.instead = answer
    began = time.monotonic()
    with ApiClient(host, timeout=MAX_SECONDS) as api, pytest.raises(error, match=told):
        api.get("/api/v1/nodes/node-a")
    assert time.monotonic() - began < MAX_SECONDS
