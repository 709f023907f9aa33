"""The boot of a drill fails once, on a host in a folder; any other boot does not."""

import json
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.loaders.host_folder import OLD, SIMPLE, Node, make_node
from tests.unit.workers.standstill_systemd import line_of
from trialboot.core.command_line import plain_command_line
from trialboot.core.errors import HostError
from trialboot.core.facts import BootId, EntryId
from trialboot.core.trial.actions import BootOnce, Keep, PinKnownGood
from trialboot.core.trial.values import Decision, Drill, Failure, Trial
from trialboot.host.door import Host
from trialboot.loaders.grub import Grub
from trialboot.nextboot import drill as order
from trialboot.workers import drill, pin
from trialboot.writers import failing, store

AT = "2026-01-01T00:00:00Z"
GROUPS = ("init.scope", "kubepods.slice", "system.slice", "user.slice")


@dataclass
class Drilled:
    """A host that has booted by its own entry, after a drill was asked for."""

    node: Node
    trial: Trial
    watchdog: int = 60_000_000

    @property
    def host(self) -> Host:
        return replace(self.node.host, call=self._call)

    def _call(self, *_words: Any, **_options: Any) -> int:
        return self.watchdog

    def text(self, path: str) -> str:
        return (self.node.root / path).read_text()

    def failed_at(self) -> str | None:
        found = order.read_order(self.host, self.trial)
        return found.failed_at if found else None


def make(root: Path, failure: Failure) -> Drilled:
    node = make_node(root)
    good = replace(node.boot_set(), command_line=plain_command_line(line_of(node, OLD)))
    once = EntryId(OLD)
    trial = Trial(
        known_good=good,
        pinned=True,
        drill=Drill(failure=failure, at=AT, boot=BootId("before"), entry=once),
    )
    todo = (Keep(good, once), PinKnownGood(good), BootOnce(once))
    store.save_decision(node.host, Decision(trial=trial, todo=todo))
    pin.work(node.host)
    assert Grub(node.host).state().once == OLD
    Grub(node.host).forget_once()  # as GRUB does
    store.save_decision(node.host, Decision(trial=trial))
    order.store_order(node.host, trial)
    for path, text in {
        "/etc/trialboot/trialboot.toml": 'mode = "armed"\n',
        "/proc/version": "Linux version 6.1.0-56-amd64 (x) (gcc) #1 SMP\n",
        "/proc/cmdline": f"{line_of(node, OLD)}\n",
        "/proc/stat": "btime 1\n",
        "/proc/sys/kernel/random/boot_id": "now\n",
        "/proc/sys/kernel/tainted": "0\n",
        "/proc/sysrq-trigger": "",
        "/proc/self/cgroup": "0::/system.slice/trialboot-drill.service\n",
        "/sys/class/watchdog/watchdog0/identity": "i6300ESB timer\n",
        "/sys/class/watchdog/watchdog0/state": "active\n",
        "/sys/fs/cgroup/init.scope/cgroup.events": "populated 1\nfrozen 1\n",
        **{f"/sys/fs/cgroup/{name}/cgroup.freeze": "0" for name in GROUPS},
    }.items():
        node.write(path, text)
    return Drilled(node, trial)


def test_a_panic_is_written_down_first_and_caused_once(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    made = make(tmp_path, Failure.PANIC)
    with pytest.raises(HostError, match="the kernel did not panic"):  # that of a folder
        drill.work(made.host)
    assert made.text("proc/sysrq-trigger") == "c"
    assert made.failed_at() == "2026-01-01T12:00:00Z"
    assert "this is a drill: a panic on purpose" in capsys.readouterr().out
    made.node.write("/proc/sysrq-trigger", "")
    drill.work(made.host)
    assert made.text("proc/sysrq-trigger") == ""
    assert "makes nothing fail: a boot was made to fail already" in capsys.readouterr().out


def test_a_hang_stops_systemd_first_and_then_all_others(tmp_path: Path) -> None:
    made = make(tmp_path, Failure.HANG)
    drill.work(made.host)
    assert {made.text(f"sys/fs/cgroup/{name}/cgroup.freeze") for name in GROUPS} == {"1"}
    assert made.failed_at()


def test_where_systemd_does_not_stop_nothing_else_is_stopped(tmp_path: Path) -> None:
    made = make(tmp_path, Failure.HANG)
    made.node.write("/sys/fs/cgroup/init.scope/cgroup.events", "populated 1\nfrozen 0\n")
    with pytest.raises(HostError, match="systemd did not stop"):
        failing.hang(made.host)
    assert {made.text(f"sys/fs/cgroup/{name}/cgroup.freeze") for name in GROUPS} == {"0"}
    (tmp_path / "sys/fs/cgroup/init.scope/cgroup.freeze").unlink()
    with pytest.raises(HostError, match="cannot freeze"):
        failing.hang(made.host)


def test_all_cards_lose_their_drivers_and_nothing_else_does(tmp_path: Path) -> None:
    made = make(tmp_path, Failure.NETWORK)
    unbind = {"virtio0": "bus/virtio/drivers/virtio_net", "0000:02:00.0": "bus/pci/drivers/igb"}
    for number, (name, driver) in enumerate(unbind.items()):
        made.node.write(f"/sys/{driver}/unbind", "")
        device = tmp_path / "sys/devices" / name
        device.mkdir(parents=True)
        (device / "driver").symlink_to(tmp_path / "sys" / driver)
        link = tmp_path / f"sys/class/net/eth{number}"
        link.mkdir(parents=True)
        (link / "device").symlink_to(device)
    made.node.write("/sys/class/net/cni0/flags", "0x1003\n")
    made.node.write("/proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n")
    made.node.write("/sys/dev/block/8:1/partition", "1\n")
    drill.work(made.host)
    assert {name: made.text(f"sys/{driver}/unbind") for name, driver in unbind.items()} == {
        name: name for name in unbind
    }
    found = order.read_order(made.host, made.trial)
    assert found is not None
    assert found.failed == "now"


def test_a_host_without_a_card_is_left_alone(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    made = make(tmp_path, Failure.NETWORK)
    made.node.write("/proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n")
    made.node.write("/sys/dev/block/8:1/partition", "1\n")
    drill.work(made.host)
    assert "there is no network card whose driver could" in capsys.readouterr().out
    assert made.failed_at() == ""


def test_a_watchdog_that_systemd_does_not_feed_leaves_the_host_alone(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    made = make(tmp_path, Failure.HANG)
    made.node.write("/sys/class/watchdog/watchdog0/state", "inactive\n")
    drill.work(made.host)
    assert "systemd has started no watchdog in this boot" in capsys.readouterr().out
    made.watchdog = 0
    drill.work(made.host)
    assert "RuntimeWatchdogSec of systemd is off" in capsys.readouterr().out
    assert made.failed_at() == ""


@pytest.mark.parametrize("damage", ["another entry", "the known-good", "its files", "the record"])
def test_any_other_boot_goes_on(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], damage: str
) -> None:
    made = make(tmp_path, Failure.PANIC)
    node = made.node
    if damage == "another entry":
        node.write("/proc/version", "Linux version 6.12.117-amd64 (x) (gcc) #1 SMP\n")
        node.write("/proc/cmdline", f"{line_of(node, SIMPLE)}\n")
    elif damage == "the known-good":
        node.write("/proc/cmdline", f"{line_of(node, 'trialboot-known-good')}\n")
    elif damage == "its files":
        (kept,) = (tmp_path / "boot/trialboot").glob("*/vmlinuz*")
        kept.unlink()
        kept.write_text("another")
    else:
        node.write("/var/lib/trialboot/decision.json", "{")
    drill.work(made.host)
    assert "trialboot: the drill makes nothing fail: " in capsys.readouterr().out
    assert made.text("proc/sysrq-trigger") == ""
    assert made.failed_at() == ""


def test_the_order_is_there_as_long_as_the_drill_waits(tmp_path: Path) -> None:
    made = make(tmp_path, Failure.PANIC)
    path = tmp_path / order.ORDER.lstrip("/")
    failed = json.loads(path.read_text())
    failed["value"]["failed_at"] = AT
    path.write_text(json.dumps(failed))
    order.store_order(made.host, made.trial)
    assert made.failed_at() == AT, "the same drill is not ordered again"
    assert made.trial.drill
    another = replace(made.trial, drill=replace(made.trial.drill, at="later"))
    assert order.read_order(made.host, another) is None
    order.store_order(made.host, another)
    new = order.read_order(made.host, another)
    assert new is not None
    assert new.failed_at == ""
    for _ in range(2):
        order.store_order(made.host, replace(made.trial, drill=None))
        assert not path.exists()
    assert order.read_order(made.host, replace(made.trial, drill=None)) is None
