"""The HTTPS client: whom it trusts, when it reads the credential anew, which error says what."""

import ssl
import time
from dataclasses import replace
from datetime import timedelta
from pathlib import Path, PurePosixPath
from typing import Any

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import NOON, folder_host
from tests.fakes.kube_answers import Refused
from tests.fakes.pki import PKI
from trialboot.cluster.api import (
    MERGE,
    ApiClient,
    ApiResponse,
    ConflictError,
    create_tls_context,
    parse_body,
    raise_for_status,
)
from trialboot.cluster.kubelet_credential import read_credential
from trialboot.core.errors import ClusterAwayError, ClusterError, RefusedError
from trialboot.host.host import Host

NODE = "/api/v1/nodes/node-a"
CA = "/var/lib/kubelet/pki/ca.crt"
CORDON = {"spec": {"unschedulable": True}}


def test_client_reads_its_own_node_object(api: ApiClient) -> None:
    assert api.get(NODE)["metadata"]["name"] == "node-a"


def test_patch_uses_trialboot_field_manager_and_given_content_type(
    api: ApiClient, server: ApiServer
) -> None:
    api.patch(NODE, CORDON, MERGE)
    entry = server.nodes["node-a"]["metadata"]["managedFields"][-1]
    assert (entry["manager"], entry["operation"]) == ("trialboot", "Update")
    assert server.log[-1].content_type == MERGE


def test_kubeconfig_with_inline_certificates_authenticates(
    host: Host, keys: PKI, server: ApiServer
) -> None:
    certificate, key = keys.client
    inline = {
        "client-certificate-data": kubelet.inline(certificate),
        "client-key-data": kubelet.inline(key),
    }
    cluster = {"server": server.url, "certificate-authority-data": kubelet.inline(keys.ca)}
    kubelet.write(host, cluster=cluster, user=inline)
    with ApiClient(host) as api:
        assert api.get(NODE)["kind"] == "Node"
        assert api.read_client_common_name() == "system:node:node-a"


def test_token_file_is_reread_for_each_request(host: Host, server: ApiServer) -> None:
    server.tokens = dict.fromkeys(("first", "second"), "system:node:node-a")
    token = host.path("/etc/kubernetes/token")
    token.write_text("first\n")
    cluster = {"server": server.url, "certificate-authority": CA}
    kubelet.write(host, cluster=cluster, user={"tokenFile": "token"})
    with ApiClient(host) as api:
        api.get(NODE)
        del server.tokens["first"]
        token.write_text("second\n")
        assert api.get(NODE)["kind"] == "Node"
        assert api.read_client_common_name() is None


def test_token_with_header_injection_is_rejected(host: Host, server: ApiServer) -> None:
    cluster = {"server": server.url, "certificate-authority": CA}
    kubelet.write(host, cluster=cluster, user={"token": "a\r\nX-Evil: 1"})
    with pytest.raises(ClusterError, match="token holds characters"), ApiClient(host) as api:
        api.get(NODE)


def test_server_certificate_from_other_ca_is_rejected(
    host: Host, stranger: PKI, server: ApiServer
) -> None:
    host.path(CA).write_bytes(stranger.ca.read_bytes())
    with ApiClient(host) as api, pytest.raises(ClusterAwayError, match="is not the server of"):
        api.get(NODE)
    assert server.log == []


def test_empty_ca_file_is_an_error(host: Host) -> None:
    host.path(CA).write_text("")
    with ApiClient(host) as api, pytest.raises(ClusterError, match="certificates cannot be used"):
        api.get(NODE)


def test_certificate_is_verified_against_tls_server_name(host: Host, server: ApiServer) -> None:
    address = server.url.replace("127.0.0.1", "localhost")
    cluster = {"server": address, "certificate-authority": CA}
    kubelet.write(host, cluster=cluster | {"tls-server-name": "kubernetes"})
    with ApiClient(host) as api:
        assert api.get(NODE)["kind"] == "Node"
    for name in ({}, {"tls-server-name": "other"}):
        kubelet.write(host, cluster=cluster | name)
        with (
            ApiClient(host) as api,
            pytest.raises(ClusterAwayError, match=r"is not valid for|mismatch"),
        ):
            api.get(NODE)


def test_ca_without_key_identifier_is_accepted(tmp_path: Path) -> None:
    old = pki.authority(tmp_path / "eks", "old authority", identified=False)
    old.issue("server", "/CN=kubernetes", section="server")
    old.issue_node("node-a")
    with ApiServer(old) as server:
        server.add_node("node-a")
        host = kubelet.install(tmp_path / "root", old, server.url)
        with ApiClient(host) as api:
            assert api.get(NODE)["kind"] == "Node"


def test_tls_context_verifies_certificate_and_hostname_without_strict_flag(host: Host) -> None:
    credential = read_credential(host, PurePosixPath(kubelet.KUBECONFIG))
    context = create_tls_context(host, credential.kubeconfig)
    assert context.verify_mode is ssl.CERT_REQUIRED
    assert context.check_hostname
    assert context.minimum_version is ssl.TLSVersion.TLSv1_2
    assert not context.verify_flags & ssl.VERIFY_X509_STRICT


@pytest.mark.parametrize(
    ("date", "moment"),
    [
        ("Sun, 01 Mar 2026 12:30:05 GMT", "2026-03-01T12:30:05Z"),
        ("", "2026-01-01T12:00:00Z"),
        ("soon", "2026-01-01T12:00:00Z"),
    ],
)
def test_server_time_uses_date_header_and_falls_back_to_host_clock(
    host: Host, server: ApiServer, date: str, moment: str
) -> None:
    server.date = date
    with ApiClient(replace(host, now=lambda: NOON)) as api:
        assert api.server_time() == "2026-01-01T12:00:00Z"
        api.get("/api/v1/nodes/node-a")
        assert api.server_time() == moment


def test_connection_is_reused_across_requests(api: ApiClient) -> None:
    api.get(NODE)
    line = api._connection
    api.get(NODE)
    assert line is not None
    assert api._connection is line


def test_rotated_certificate_is_loaded_before_server_returns_401(
    api: ApiClient, host: Host, keys: PKI, server: ApiServer
) -> None:
    kubelet.rotate(host, keys, name="brief")
    api.get(NODE)
    kubelet.rotate(host, keys, name="client")
    server.skew = timedelta(days=2)
    api.get(NODE)
    assert [request.status for request in server.log] == [200, 200]


def test_client_certificate_is_reloaded_if_it_expires_while_connected(
    host: Host, keys: PKI, server: ApiServer
) -> None:
    kubelet.rotate(host, keys, name="brief")
    with ApiClient(host) as api:
        api.get(NODE)
        server.skew = timedelta(days=2)
        with pytest.raises(ClusterAwayError, match=r"401: Unauthorized.*was reloaded"):
            api.get(NODE)
        kubelet.rotate(host, keys, name="client")
        assert api.get(NODE)["kind"] == "Node"
    assert [request.status for request in server.log] == [200, 401, 401, 200]


def test_first_http_401_triggers_reconnect_and_one_retry(
    api: ApiClient, server: ApiServer
) -> None:
    api.get(NODE)
    line = api._connection
    server.fail_next(401)
    assert api.get(NODE)["kind"] == "Node"
    assert api._connection is not line
    assert [request.status for request in server.log] == [200, 401, 200]


def test_http_429_is_retried_after_the_requested_delay(host: Host, server: ApiServer) -> None:
    patient = folder_host(host.root)
    server.fail_next(429, times=3)
    with ApiClient(patient, timeout=5) as api:
        assert api.get(NODE)["kind"] == "Node"
    assert patient.monotonic() == 3
    assert [request.status for request in server.log] == [429, 429, 429, 200]


@pytest.mark.parametrize(("again", "requests"), [("1", 21), ("15", 2), ("21", 1), ("soon", 1)])
def test_persistent_http_429_gives_up_within_20_seconds(
    host: Host, server: ApiServer, again: str, requests: int
) -> None:
    text = "Too many requests, please try again later.\n"
    page = Refused(429, text, {"Content-Type": "text/plain", "Retry-After": again})
    server.fail_next(429, times=99, answer=page)
    patient = folder_host(host.root)
    with (
        ApiClient(patient, timeout=5) as api,
        pytest.raises(ClusterAwayError, match="429: Too many"),
    ):
        api.get(NODE)
    assert patient.monotonic() <= 20
    assert len(server.log) == requests


@pytest.mark.parametrize(
    ("error", "status"),
    [*((ClusterAwayError, s) for s in (500, 503, 504)), *((RefusedError, s) for s in (403, 422))],
)
def test_http_5xx_counts_as_server_unavailable_and_4xx_as_refusal(
    api: ApiClient, server: ApiServer, error: type[ClusterError], status: int
) -> None:
    server.fail_next(status)
    with pytest.raises(error, match=f"answered {status}"):
        api.get(NODE)
    assert len(server.log) == 1


def test_stale_resource_version_raises_conflict_error(api: ApiClient) -> None:
    stale = CORDON | {"metadata": {"resourceVersion": "1"}}
    with pytest.raises(ConflictError, match="the object has been modified"):
        api.patch(NODE, stale, MERGE)


def test_request_for_unregistered_node_raises_retryable_error(host: Host, keys: PKI) -> None:
    kubelet.rotate(host, keys, name="ghost")
    with ApiClient(host) as api, pytest.raises(ClusterAwayError, match="not registered yet"):
        api.get("/api/v1/nodes/node-ghost")


def test_refused_connection_raises_and_next_request_reconnects(
    api: ApiClient, server: ApiServer
) -> None:
    api.get(NODE)
    port = server.port
    server.refuse_connections()
    for _ in range(2):
        with pytest.raises(ClusterAwayError, match="did not answer"):
            api.get(NODE)
    server.accept_connections()
    assert api.get(NODE)["kind"] == "Node"
    assert server.port == port


def test_unresponsive_server_times_out(host: Host, server: ApiServer) -> None:
    server.delay = 20.0
    begin = time.monotonic()
    with ApiClient(host, timeout=0.2) as api, pytest.raises(ClusterAwayError, match="timed out"):
        api.get(NODE)
    assert time.monotonic() - begin < 10


def test_mismatched_client_certificate_and_key_are_rejected(host: Host, keys: PKI) -> None:
    host.path("/var/lib/kubelet/pki/client.key").write_bytes(keys.server[1].read_bytes())
    with ApiClient(host) as api, pytest.raises(ClusterError, match="certificates cannot be used"):
        api.get(NODE)


@pytest.mark.parametrize(
    ("raw", "body"),
    [
        (b'{"message": "m"}', {"message": "m"}),
        (b"<html>no</html>\n", {"message": "<html>no</html>"}),
        (b"[1]", {"message": "[1]"}),
        (b"[" * (4 << 20), {"message": "[" * 300}),
        (b"\xff\xfe", {"message": "\ufffd\ufffd"}),
        (b"", {"message": ""}),
        (b"x" * 900, {"message": "x" * 300}),
    ],
)
def test_any_response_body_is_parsed_without_error(raw: bytes, body: dict[str, Any]) -> None:
    assert parse_body(raw) == body


def test_http_redirect_raises_cluster_error() -> None:
    with pytest.raises(ClusterError, match="answered 302"):
        raise_for_status(ApiResponse(302, {}))
