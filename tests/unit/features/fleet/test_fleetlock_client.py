"""The FleetLock client: only 200 is a yes, and everything else says why."""

import socket
from pathlib import Path

import pytest

from tests.fakes import pki
from tests.fakes.folder import write
from tests.fakes.lockserver import LockServer
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterAwayError
from trialboot.core.rollout.board import Permission
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.fleetlock_client import (
    read_fleetlock_node_id,
    release_slot,
    request_pre_reboot_slot,
)
from trialboot.host.host import Host


@pytest.fixture
def server():
    with LockServer({"default": 1, "workers": 2}) as running:
        yield running


def test_slot_blocks_other_nodes_until_released(server):
    yes = Permission(answer=BoardAnswer.GO, why="the FleetLock server gave this node a slot")
    no = Permission(
        answer=BoardAnswer.WAIT,
        why="the FleetLock server gives no slot: all 1 semaphore slots currently locked",
    )
    assert request_pre_reboot_slot(server.url, "default", "a") == yes
    assert request_pre_reboot_slot(server.url, "default", "a") == yes
    assert request_pre_reboot_slot(server.url, "default", "b") == no
    release_slot(server.url, "default", "b")
    assert request_pre_reboot_slot(server.url, "default", "b") == no
    release_slot(server.url, "default", "a")
    assert request_pre_reboot_slot(server.url, "default", "b") == yes
    assert server.holders == {"default": {"b"}, "workers": set()}


def test_unknown_group_error_from_server_is_reported(server):
    permission = request_pre_reboot_slot(server.url, "others", "a")
    assert permission.answer is BoardAnswer.WAIT
    assert permission.why == 'the FleetLock server gives no slot: unknown group "others"'
    with pytest.raises(ClusterAwayError, match='not take the slot back: unknown group "others"'):
        release_slot(server.url, "others", "a")


def test_path_of_base_url_is_used_in_request(server):
    permission = request_pre_reboot_slot(f"{server.url}/base/", "default", "a")
    assert permission == Permission(
        answer=BoardAnswer.AWAY, why="no FleetLock server: it answers 404"
    )


@pytest.mark.parametrize(
    ("instead", "why"),
    [
        (b"HTTP/1.0 204 No Content\r\n\r\n", "no FleetLock server: it answers 204"),
        (
            b"HTTP/1.0 307 Elsewhere\r\nLocation: URL/v1/pre-reboot\r\n\r\n",
            "no FleetLock server: it answers 307, go elsewhere",
        ),
        (
            b'HTTP/1.0 500 No\r\n\r\n{"kind": "a", "value": "' + b"a" * 5000 + b'"}',
            "no FleetLock server: it answers 500",
        ),
        (b"SSH-2.0-OpenSSH\r\n", "URL did not answer: SSH-2.0-OpenSSH"),
        (b"token=a\r\n", "URL did not answer: token=***"),
        (b"", "URL did not answer: Remote end closed connection without response"),
    ],
)
def test_unexpected_server_response_denies_permission(server, instead, why):
    server.instead = instead.replace(b"URL", server.url.encode())
    permission = request_pre_reboot_slot(server.url, "default", "a")
    assert permission.answer is BoardAnswer.AWAY
    assert permission.why.strip() == why.replace("URL", server.url)
    assert server.holders["default"] == set()


def test_refused_connection_denies_permission():
    with socket.create_server(("127.0.0.1", 0)) as free:
        url = f"http://127.0.0.1:{free.getsockname()[1]}"
    permission = request_pre_reboot_slot(url, "default", "a")
    assert (permission.answer, permission.is_granted) == (BoardAnswer.AWAY, False)
    assert permission.why == f"{url} did not answer: [Errno 111] Connection refused"
    with pytest.raises(ClusterAwayError, match="Connection refused"):
        release_slot(url, "default", "a")


def test_tls_requires_system_ca_and_matching_hostname(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    keys = pki.make(tmp_path)
    with LockServer(pair=keys.server) as server:
        permission = request_pre_reboot_slot(server.url, "default", "a")
        assert permission.answer is BoardAnswer.AWAY
        assert permission.why.startswith(
            f"{server.url} has a certificate that this host does not trust"
        )
        monkeypatch.setenv("SSL_CERT_FILE", str(keys.ca))  # OpenSSL's own name for the system's
        assert request_pre_reboot_slot(server.url, "default", "a").answer is BoardAnswer.GO
        other = server.url.replace("127.0.0.1", "localhost")
        permission = request_pre_reboot_slot(other, "default", "a")
        assert "Hostname mismatch" in permission.why


def test_node_id_is_derived_from_machine_id(tmp_path: Path):
    host = Host(root=tmp_path)
    assert read_fleetlock_node_id(host) == Unknown("/etc/machine-id: No such file or directory")
    write(tmp_path, "/etc/machine-id", "0123456789abcdef0123456789abcdef\n")
    assert read_fleetlock_node_id(host) == "583627a932274834a8ebd99f4ed41c0d"
