"""An armed node with the real unattended-upgrades leaves out a stopped version, or skips.

Only the API server is a stand-in, and the night's wait is cut to 40 seconds. On a busy machine
the first question alone takes 15.
"""

import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.system import toys
from tests.system.cluster_node import CONFIGURATION, Node, furnished, running
from tests.system.conftest import Lend
from tests.system.packages import Installed
from tests.system.polling import attempts
from tests.system.switch import SERVER, Switch
from tests.unit.features.fleet.kubectl.laptop import Laptop
from trialboot.core.daemon_paths import APT_CONFIG
from trialboot.core.rollout.board_entries import PACKAGES_FAILED, PackagesFailed
from trialboot.features.fleet.rules.board.board_format import serialize_entry

SERVICE: Final = "apt-daily-upgrade.service"
UNRELATED: Final = "toy-load-0"
METRICS: Final = ("cat", "/run/trialboot/metrics.prom")
TYPO: Final = "/etc/trialboot/trialboot.d/typo.toml"
_DROP_IN: Final = f"/etc/systemd/system/{SERVICE}.d/50-trialboot-take-turns.conf"
_QUESTION: Final = "/usr/lib/python3/dist-packages/trialboot/cli/upgrade_question.py"
_UNATTENDED: Final = f"""\
APT::Periodic::Unattended-Upgrade "always";
Unattended-Upgrade::Origins-Pattern {{ "o={toys.ORIGIN}"; }};
Unattended-Upgrade::Package-Blacklist {{ "linux-"; "trialboot"; }};
Unattended-Upgrade::OnlyOnACPower "false";
Unattended-Upgrade::Skip-Updates-On-Metered-Connections "false";
"""
_FILL: Final = """
mkdir /run/small && mount -t tmpfs -o size=32m,mode=700 none /run/small
cp -a /var/lib/trialboot/. /run/small && mount --bind /run/small /var/lib/trialboot
cat /dev/zero >/var/lib/trialboot/filler || true
"""
"""Only trialboot's folder is full, so that apt itself could install."""


class Night:
    """The node, its board, and apt's service."""

    def __init__(self, node: Node, api: ApiServer) -> None:
        self.node, self.api, self.root = node, api, Installed(node.place)

    def run(self, line: str) -> str:
        return self.node.machine.run(("sh", "-ec", line), timeout=240)

    def stop_version(self, version: str, *, complete: bool = False) -> None:
        failure = PackagesFailed(
            node="b",
            at="2026-01-01T00:00:00Z",
            update=PACKAGES_FAILED,
            why="no routes",
            suspects=(version,),
            complete=complete,
        )
        self.api.change_board({"node.b": serialize_entry(failure)})

    def begin(self) -> None:
        self.run(f"systemctl reset-failed; systemctl start --no-block {SERVICE}")
        state = ("systemctl", "show", "--property=SubState", SERVICE)
        self.node.machine.wait_for(state, "=condition")
        self._run_id = self.run(f"systemctl show --value --property=InvocationID {SERVICE}")

    def wait_for_journal(self, text: str) -> None:
        journal = ("journalctl", f"_SYSTEMD_INVOCATION_ID={self._run_id.strip()}")
        self.node.machine.wait_for(journal, text, timeout=240)

    def end(self) -> str:
        """Wait for the end of the service, and return the package's version."""
        states = (self.run(f"systemctl is-active {SERVICE} || :") for _ in attempts(240))
        assert any(state in {"inactive\n", "failed\n"} for state in states), "it does not end"
        return self.root.read("/usr/share/toy-a/version").strip()

    def list_upgraded(self) -> set[str]:
        """Return the toys that have their second version."""
        return set(re.findall(r"(?m)^(\S+)\t2\.0$", self.run("dpkg-query --show 'toy-*'")))

    def ask_plugin(self, text: str) -> str:
        """Return the plugin's status as soon as it has this text."""
        laptop, end = Laptop("steady"), time.monotonic() + 90
        while text not in laptop.text:
            assert time.monotonic() < end, laptop.text
            time.sleep(0.5)
            laptop.nodes, laptop.board = list(self.api.nodes.values()), dict(self.api.board)
            laptop.type("status")
        print(laptop.text)
        return laptop.text

    def assert_skipped(self, why: str) -> None:
        assert (self.end(), self.list_upgraded()) == ("1.0", set())
        self.wait_for_journal(why)
        row = "trialboot status --verbose | grep 'the automatic upgrade, at'"
        self.node.machine.wait_for(("sh", "-c", row), why, timeout=90)
        print(self.node.ask("status")[1])


@pytest.fixture
def night(installed: Lend, tmp_path: Path) -> Iterator[Night]:
    api = ApiServer(pki.make(tmp_path / "pki"), address=SERVER)
    for name in ("node-a", "b"):
        api.add_node(name)
    api.add_board({"budget": "10%", "soak": "5s"})
    with furnished(installed("bookworm"), tmp_path) as place, Switch() as switch:
        switch.do(api.accept_connections)
        kubelet.install(place, api.pki, api.url)
        root = Installed(place)
        root.apt("install", "toy-a=1.0", "toy-b=1.0", f"{UNRELATED}=1.0")
        root.write("/etc/trialboot/trialboot.toml", CONFIGURATION)
        root.write("/etc/trialboot/trialboot.d/empty.toml", "")
        root.write("/etc/apt/apt.conf.d/99test", _UNATTENDED)
        root.run("systemctl", "disable", "apt-daily.timer", "apt-daily-upgrade.timer")
        root.run("trialboot", "doctor", "--set", "upgrades")
        for old, new, file in (("690m", "40s", _DROP_IN), ("= 90.0", "= 20.0", _QUESTION)):
            assert root.run("sed", "-i", f"s/{old}/{new}/w /dev/stdout", file)
        for rule in ("baseline", "agents"):
            root.hasten(rule, 5.0)
        with api, running(place, tmp_path, "node-a", switch, 11) as node:
            api.cluster.report_boot(
                "node-a", node.machine.run(("cat", "/run/played/boot_id")).strip()
            )
            node.machine.wait_for(("trialboot", "status"), "verdict     sound", timeout=240)
            node.machine.wait_for(("cat", "/var/lib/trialboot/fleet.json"), '"seen": true', 120)
            yield Night(node, api)


def test_stopped_version_stays_out_after_accidents_and_then_arrives(night: Night) -> None:
    night.stop_version("toy-a@2.0")
    waits = "waiting: toy-a@2.0 has failed on b"

    night.begin()
    night.wait_for_journal(waits)
    night.run(f"systemctl kill {SERVICE}")
    night.assert_skipped("its service was stopped")

    night.begin()
    night.wait_for_journal(waits)
    night.root.write(TYPO, 'verify.unit = ["k3s"]\n')
    night.assert_skipped("verify.unit")
    night.run(f"rm {TYPO}")

    night.begin()
    night.wait_for_journal(waits)
    night.run(_FILL)
    night.assert_skipped("No space left")
    night.run("umount /var/lib/trialboot /run/small")

    night.run("systemctl stop trialbootd")
    night.begin()
    night.assert_skipped("trialbootd does not run")
    night.run("systemctl start trialbootd")
    night.node.machine.wait_for(METRICS, "trialboot_upgrade_skipped 1", timeout=90)

    check_that_only_suspects_stay_out_and_then_arrive(night)


def check_that_only_suspects_stay_out_and_then_arrive(night: Night) -> None:
    """Go on with a complete list of suspects, on the same node, to save a boot."""
    night.stop_version("toy-a@2.0", complete=True)
    night.node.machine.wait_for(("trialboot", "status"), "verdict     sound", timeout=240)
    night.begin()
    assert (night.end(), night.list_upgraded()) == ("1.0", {UNRELATED})
    night.wait_for_journal("yes: it is this node's turn; left out: toy-a@2.0, toy-b@2.0")
    assert night.node.machine.try_run(("test", "-e", APT_CONFIG))[0]
    page = night.node.machine.wait_for(METRICS, "trialboot_upgrade_skipped 0", timeout=90)
    assert 'package="toy-b",reason="kept_back",what="upgrade"' in page
    for screen in (night.node.ask("status")[1], night.ask_plugin("lack them")):
        assert re.search(r"left out +toy-a@2.0, since .*\n +kept back +toy-b@2.0, since", screen)

    night.api.change_board({"node.b": None})
    night.node.machine.wait_for(("trialboot", "status"), "verdict     sound", timeout=240)
    night.begin()
    assert night.end() == "2.0"
    night.wait_for_journal("yes: it is this node's turn")
    assert not night.root.exists("/var/lib/trialboot/upgrade-left-out.json")


@pytest.mark.long
def test_whole_upgrade_waits_where_the_blacklist_would_not_hold(night: Night) -> None:
    night.stop_version("toy-a@2.0", complete=True)
    later = f"/etc/systemd/system/{SERVICE}.d/later.conf"
    for file, text in (
        ("/etc/apt/apt.conf.d/99zz", "#clear Unattended-Upgrade::Package-Blacklist;\n"),
        (later, "[Service]\nEnvironmentFile=\n"),
        (later, "[Service]\nRuntimeDirectory=\n"),
        (later, "[Service]\nEnvironment=APT_CONFIG=/etc/apt/apt.conf.d/99test\n"),
    ):
        night.root.write(file, text)
        night.run("systemctl daemon-reload")
        night.begin()
        night.assert_skipped("toy-a@2.0 has failed on b")
        night.run(f"rm {file}")

    (hold,) = re.findall("apt-mark hold .*", night.ask_plugin("apt-mark hold"))
    night.run(hold)
    night.begin()
    assert (night.end(), night.list_upgraded()) == ("1.0", {UNRELATED})


@pytest.mark.long
def test_dead_daemon_keeps_out_only_what_the_node_has_heard_of(night: Night) -> None:
    night.stop_version("something-else@2.0")
    night.api.change_board({"gate": "closed"})
    night.run("trialboot fleet; systemctl stop trialbootd")
    night.begin()
    night.assert_skipped("the rollout is paused")

    night.api.change_board({"gate": None})
    night.run("systemctl start trialbootd")
    heard = "trialboot fleet; cat /var/lib/trialboot/upgrade-stops.json"
    night.node.machine.wait_for(("sh", "-c", heard), '"pause": ""', timeout=120)
    night.run("systemctl stop trialbootd")
    night.begin()
    assert night.end() == "2.0"
