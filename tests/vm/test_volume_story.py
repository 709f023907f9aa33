"""A kernel argument breaks only the whole node's iSCSI volume, and the soak rolls it back.

The trial cannot see the fault, because a drained node has no volume. The test does what kured
would: it drains and reboots the node when the sentinel says so, and uncordons it afterwards.
"""

import json
import shlex
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes import kured
from tests.system import roots
from tests.system.cluster.running import is_ready
from tests.vm import command, stories
from tests.vm.node import Say
from tests.vm.whole_node import iscsi
from tests.vm.whole_node.cluster import whole_node
from tests.vm.whole_node.node import NAME, WholeNode
from trialboot.core.checks.application_health import START_SECONDS

pytestmark = [pytest.mark.vm, pytest.mark.long]

ARGUMENT = "initcall_blacklist=iscsi_sw_tcp_init"
"""Turns off iSCSI over TCP. Its module is still installed."""
DATABASE = Path(iscsi.__file__).with_name("database.yaml")
BOARD = ("--namespace=trialboot-system", "configmap/trialboot-fleet")


@pytest.fixture
def node(package: Path, tmp_path: Path, say: Say) -> Iterator[WholeNode]:
    """An armed node in its first boot, whose cluster has the database and a short soak."""
    roots.require()
    roots.make_mounts_private()
    with whole_node(package, tmp_path, say) as made, iscsi.target(tmp_path / "tgt", made.server):
        made.server.kubectl("apply", "--filename", DATABASE)
        made.server.kubectl("patch", *BOARD, "--patch", json.dumps({"data": {"soak": "2m"}}))
        yield made


def test_change_that_breaks_only_a_volume_is_rolled_back_after_soak(node: WholeNode) -> None:
    node.wait("the database has written its data", lambda: _read_data(node))
    data, since = _read_data(node), time.monotonic()
    stories.wait_accepted(node, node.good)
    known_good = node.trial()["known_good"]
    node.add_argument(ARGUMENT)
    node.wait("the database has run for a while", lambda: time.monotonic() > since + START_SECONDS)
    # Instead of waiting ten minutes for the next verification:
    node.exec("systemctl start trialboot-verify.service", timeout=600)

    _reboot_as_kured(node)
    assert ARGUMENT in node.command_line()
    assert node.trial()["known_good"] != known_good, "the trial has not passed"
    node.wait("the pods' network works", lambda: not node.broken_for_pods())
    node.wait("the soak has failed", lambda: node.trial()["known_good"] == known_good, 600)
    assert not _read_data(node)
    assert "default/database" in node.show("why")

    _reboot_as_kured(node)
    assert ARGUMENT not in node.command_line()
    node.wait("the database reads its data again", lambda: _read_data(node) == data)
    assert node.starts_of(node.good) == 3


def _reboot_as_kured(node: WholeNode) -> None:
    sentinel = shlex.join(kured.sentinel())
    node.wait("the node wants a reboot", lambda: node.exec(sentinel, check=False).code == 0)
    command.output(*node.server.kubectl_words(), "drain", "--ignore-daemonsets", NAME, timeout=600)
    node.exec("trialboot kured reserve", timeout=300)
    node.reboot()
    node.say("the node is drained and rebooted")
    node.wait_sound()
    node.exec("trialboot kured wait", timeout=600)
    node.server.kubectl("uncordon", NAME)


def _read_data(node: WholeNode) -> str:
    """Return what the database's pod has found on its volume; empty unless it is ready."""
    pods = node.get("/api/v1/namespaces/default/pods?labelSelector=app=database")["items"]
    ready = (pod["metadata"]["name"] for pod in pods if is_ready(pod))
    return "".join(node.server.kubectl("logs", name) for name in ready)
