"""The FleetLock client: only 200 is a yes, and everything else says why."""

import socket
from pathlib import Path

import pytest

from tests.fakes import pki
from tests.fakes.folder import write
from tests.fakes.lockserver import LockServer
from trialboot.core.errors import ClusterAwayError
from trialboot.core.facts import Unknown
from trialboot.core.gate.board import Permission
from trialboot.core.words import Answer
from trialboot.features.fleet.fleetlock_client import before_reboot, read_node_id, steady_state
from trialboot.host.door import Host


@pytest.fixture
def server():
    with LockServer({"default": 1, "workers": 2}) as running:
        yield running


def test_a_slot_is_held_until_it_is_given_back(server):
    yes = Permission(answer=Answer.GO, why="the FleetLock server gave this node a slot")
    no = Permission(
        answer=Answer.WAIT,
        why="the FleetLock server gives no slot: all 1 semaphore slots currently locked",
    )
    assert before_reboot(server.url, "default", "a") == yes
    assert before_reboot(server.url, "default", "a") == yes
    assert before_reboot(server.url, "default", "b") == no
    steady_state(server.url, "default", "b")
    assert before_reboot(server.url, "default", "b") == no
    steady_state(server.url, "default", "a")
    assert before_reboot(server.url, "default", "b") == yes
    assert server.holders == {"default": {"b"}, "workers": set()}


def test_a_group_that_the_server_does_not_know_is_named(server):
    permission = before_reboot(server.url, "others", "a")
    assert permission.answer is Answer.WAIT
    assert permission.why == 'the FleetLock server gives no slot: unknown group "others"'
    with pytest.raises(ClusterAwayError, match='not take the slot back: unknown group "others"'):
        steady_state(server.url, "others", "a")


def test_the_base_url_may_have_a_path(server):
    permission = before_reboot(f"{server.url}/base/", "default", "a")
    assert permission == Permission(answer=Answer.AWAY, why="no FleetLock server: it answers 404")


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
        (b"", "URL did not answer: Remote end closed connection without response"),
    ],
)
def test_another_answer_is_no_permission(server, instead, why):
    server.instead = instead.replace(b"URL", server.url.encode())
    permission = before_reboot(server.url, "default", "a")
    assert permission.answer is Answer.AWAY
    assert permission.why.strip() == why.replace("URL", server.url)
    assert server.holders["default"] == set()


def test_a_server_that_is_not_there_is_no_permission():
    with socket.create_server(("127.0.0.1", 0)) as free:
        url = f"http://127.0.0.1:{free.getsockname()[1]}"
    permission = before_reboot(url, "default", "a")
    assert (permission.answer, permission.is_given) == (Answer.AWAY, False)
    assert permission.why == f"{url} did not answer: [Errno 111] Connection refused"
    with pytest.raises(ClusterAwayError, match="Connection refused"):
        steady_state(url, "default", "a")


def test_only_an_authority_of_the_system_is_trusted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    keys = pki.make(tmp_path)
    with LockServer(pair=keys.server) as server:
        permission = before_reboot(server.url, "default", "a")
        assert permission.answer is Answer.AWAY
        assert permission.why.startswith(
            f"{server.url} has a certificate that this host does not trust"
        )
        monkeypatch.setenv("SSL_CERT_FILE", str(keys.ca))  # OpenSSL's own name for the system's
        assert before_reboot(server.url, "default", "a").answer is Answer.GO
        other = server.url.replace("127.0.0.1", "localhost")
        permission = before_reboot(other, "default", "a")
        assert "Hostname mismatch" in permission.why


def test_the_id_of_a_node_is_made_from_its_machine_id(tmp_path: Path):
    host = Host(root=tmp_path)
    assert read_node_id(host) == Unknown("/etc/machine-id: No such file or directory")
    write(tmp_path, "/etc/machine-id", "0123456789abcdef0123456789abcdef\n")
    assert read_node_id(host) == "583627a932274834a8ebd99f4ed41c0d"
