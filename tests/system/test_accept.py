"""A card is removed in a kernel's reboot, and one line from the screen brings the kernel back."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import write
from tests.system.cluster_node import CONFIGURATION, MAY_REBOOT, Node, bootable, furnished, running
from tests.system.conftest import Lend
from tests.system.packages import Installed
from tests.system.polling import attempts
from tests.system.switch import SERVER, Switch
from tests.system.toys import KERNELS

pytestmark = pytest.mark.long

OLD, NEW = KERNELS
NAME = "node-a"
SETTINGS = CONFIGURATION.replace("deadline_seconds = 90", "deadline_seconds = 50")
CARD = "etc/systemd/system/uplink.service.d/second-card.conf"
PLUGGED_IN = """\
[Service]
ExecStart=/usr/sbin/ip link add eth1 type vxlan id 7 dstport 4789
ExecStart=/usr/sbin/ip address add 10.7.0.11/24 dev eth1
ExecStart=/usr/sbin/ip link set eth1 up
"""
"""A tunnel stands in for the card. Unlike a real card, it can become a known loss."""
SLOW_CHECK = "required.d/slow"
BACKUP = f"""\
[Service]
ExecStart=/bin/sh -c 'grep -q {OLD} /srv/boot/osrelease && exec sleep infinity'
[Install]
WantedBy=multi-user.target
"""


def wait(what: str, holds: Callable[[], object]) -> None:
    assert any(holds() for _ in attempts(240)), f"never: {what}"


def show(node: Node, command: str, text: str) -> str:
    """Return a screen once it has a text, and print it for `pytest -s`."""
    screen = node.machine.wait_for(("trialboot", command), text, timeout=240)
    print(f"$ trialboot {command}\n{screen}")
    return screen


def shut_down_for_update(node: Node) -> None:
    node.machine.wait_for(("trialboot", "status"), f"known-good  {OLD}", timeout=240)
    node.install(f"linux-image-{NEW}")
    shut_down_once_armed(node)


def shut_down_once_armed(node: Node) -> None:
    wait("it is armed", lambda: node.state().get("phase") == "armed")
    node.machine.wait_for(MAY_REBOOT, "code=0", timeout=240)
    node.shut_down()


def begin_slow_verification(node: Node) -> None:
    """Begin a verification that would outlast its deadline, so that `accept` must restart it."""
    Installed(node.place).add_check(SLOW_CHECK, "exec sleep 1000")
    manager = ("org.trialboot1", "/org/trialboot1", "org.trialboot1.Manager")
    node.machine.run(("busctl", "call", *manager, "Verify"))
    node.machine.wait_for(("systemctl", "status", "--full"), "sleep 1000")
    (node.place / "etc/trialboot/checks.d" / SLOW_CHECK).unlink()


@pytest.fixture
def cluster(installed: Lend, tmp_path: Path) -> Iterator[tuple[Node, ApiServer]]:
    """An armed node with the test CNI and two cards, and a fake API server with a board."""
    api = ApiServer(pki.make(tmp_path / "pki"), address=SERVER)
    api.add_node(NAME)
    api.add_board()
    with furnished(installed("bookworm"), tmp_path) as place, Switch() as switch:
        switch.do(api.accept_connections)
        kubelet.install(place, api.pki, api.url)
        write(place, "etc/trialboot/trialboot.toml", SETTINGS)
        write(place, CARD, PLUGGED_IN)
        for rule in ("baseline", "agents"):
            Installed(place).hasten(rule, 5.0)
        with api, running(place, tmp_path, NAME, switch, 11) as node:
            yield node, api


def test_pasted_command_puts_node_in_service_on_the_new_kernel(cluster) -> None:
    node, api = cluster

    def is_cordoned() -> bool:
        return bool(api.nodes[NAME]["spec"].get("unschedulable"))

    def on_board() -> str:
        return api.board.get(f"node.{NAME}", "{}")

    shut_down_for_update(node)
    (node.place / CARD).unlink()
    node.boot()
    assert node.booted.release == NEW
    wait("the trial has failed", node.machine.asks_for_reboot)
    node.boot()
    wait("it has rolled back", lambda: node.state().get("phase") == "recovered")
    wait("the board knows why", lambda: "eth1" in on_board())
    wait("it works without the card", lambda: not is_cordoned())
    assert node.booted.release == OLD

    status, why = (show(node, command, "trialboot accept") for command in ("status", "why"))
    line = why[why.index("trialboot accept") :].partition("\n")[0]
    assert line in status
    begin_slow_verification(node)
    _, said = node.machine.try_run(("sh", "-c", line), timeout=300)
    print(f"$ {line}\n{said}")
    assert f"the next reboot tries {NEW}" in said

    shut_down_once_armed(node)
    assert "eth1" not in on_board()
    node.boot()
    show(node, "why", f"{NEW} passed its trial")
    wait("it is in service", lambda: not is_cordoned())
    wait("the board has its success", lambda: json.loads(on_board()).get("soaking"))
    show(node, "status", "not cordoned")
    assert (node.booted.release, node.boots, node.state()["losses"]) == (NEW, 4, None)
    baseline = node.ask("contract")[1]
    assert ("link: eth0" in baseline, "eth1" in baseline) == (True, False)


def test_host_without_kubernetes_accepts_beforehand_and_names_a_failed_service(
    installed: Lend, tmp_path: Path
) -> None:
    files = tmp_path / "files"
    write(files, "etc/systemd/system/backup.service", BACKUP)
    write(files, CARD, PLUGGED_IN)
    write(files, "etc/trialboot/trialboot.toml", SETTINGS)
    with (
        bootable(installed("bookworm"), tmp_path, files) as place,
        Switch() as switch,
        running(place, tmp_path, NAME, switch, 11) as node,
    ):
        show(node, "status", "OK: ")
        print(node.machine.run(("trialboot", "accept", "link: eth1")))
        node.machine.run(("journalctl", "--sync"))
        logged = node.machine.run(("journalctl", "--identifier=trialboot"))
        assert "root accepted the loss of: link: eth1" in logged
        shut_down_for_update(node)
        (place / CARD).unlink()
        node.boot()
        assert "backup.service has failed" in show(node, "status", f"OK: {NEW} is sound")
        state = node.state()
        assert (state["trouble"], state["cluster"]["waiting"]) == ([], False)
        assert "trialboot" not in node.machine.run(("systemctl", "--failed"))
