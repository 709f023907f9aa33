"""The boot of a drill fails once, on a host in a folder; any other boot does not."""

import errno
import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.loaders.host_folder import SIMPLE, refused_below
from tests.unit.workers.drill_host import AT, GROUPS, make
from tests.unit.workers.standstill_systemd import line_of
from trialboot.core.errors import HostError, StoreError
from trialboot.core.trial.state_types import DrillFault
from trialboot.records import pending_drill as order
from trialboot.workers import drill
from trialboot.writers import drill_faults


def test_panic_drill_is_recorded_before_it_is_triggered_and_runs_only_once(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    made = make(tmp_path, DrillFault.PANIC)
    with pytest.raises(HostError, match="the kernel did not panic"):  # that of a folder
        drill.work(made.host)
    assert made.text("proc/sysrq-trigger") == "c"
    assert made.failed_at() == "2026-01-01T12:00:00Z"
    assert "this is a drill: a panic on purpose" in capsys.readouterr().out
    made.node.write("/proc/sysrq-trigger", "")
    drill.work(made.host)
    assert made.text("proc/sysrq-trigger") == ""
    assert "makes nothing fail: a boot was made to fail already" in capsys.readouterr().out


def test_panic_is_not_triggered_if_drill_cannot_be_recorded(tmp_path: Path) -> None:
    made = make(tmp_path, DrillFault.PANIC)
    with (
        refused_below(tmp_path / "var", errno.ENOSPC),
        pytest.raises(StoreError, match="No space"),
    ):
        drill.work(made.host)
    assert made.text("proc/sysrq-trigger") == ""
    assert made.failed_at() == ""


def test_hang_drill_freezes_all_top_level_cgroups(tmp_path: Path) -> None:
    made = make(tmp_path, DrillFault.HANG)
    drill.work(made.host)
    assert {made.text(f"sys/fs/cgroup/{name}/cgroup.freeze") for name in GROUPS} == {"1"}
    assert made.failed_at()


def test_hang_drill_freezes_nothing_if_systemd_cannot_be_frozen(tmp_path: Path) -> None:
    made = make(tmp_path, DrillFault.HANG)
    made.node.write("/sys/fs/cgroup/init.scope/cgroup.events", "populated 1\nfrozen 0\n")
    with pytest.raises(HostError, match="systemd did not stop"):
        drill_faults.freeze_all_processes(made.host)
    assert {made.text(f"sys/fs/cgroup/{name}/cgroup.freeze") for name in GROUPS} == {"0"}
    (tmp_path / "sys/fs/cgroup/init.scope/cgroup.freeze").unlink()
    with pytest.raises(HostError, match="cannot freeze"):
        drill_faults.freeze_all_processes(made.host)


def test_network_drill_unbinds_drivers_of_all_physical_nics(tmp_path: Path) -> None:
    made = make(tmp_path, DrillFault.NETWORK)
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
    found = order.read_drill_order(made.host, made.trial)
    assert found is not None
    assert found.failed == "now"


def test_network_drill_is_skipped_without_physical_nic(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    made = make(tmp_path, DrillFault.NETWORK)
    made.node.write("/proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n")
    made.node.write("/sys/dev/block/8:1/partition", "1\n")
    drill.work(made.host)
    assert "there is no NIC whose driver could" in capsys.readouterr().out
    assert made.failed_at() == ""


def test_hang_drill_is_skipped_without_active_systemd_watchdog(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    made = make(tmp_path, DrillFault.HANG)
    made.node.write("/sys/class/watchdog/watchdog0/state", "inactive\n")
    drill.work(made.host)
    assert "systemd has started no watchdog in this boot" in capsys.readouterr().out
    made.watchdog = 0
    drill.work(made.host)
    assert "RuntimeWatchdogSec of systemd is off" in capsys.readouterr().out
    assert made.failed_at() == ""


@pytest.mark.parametrize("damage", ["another entry", "the known-good", "its files", "the record"])
def test_drill_is_skipped_if_wrong_entry_booted_or_boot_store_or_decision_is_damaged(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], damage: str
) -> None:
    made = make(tmp_path, DrillFault.PANIC)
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


def test_drill_request_file_exists_only_while_drill_is_pending(tmp_path: Path) -> None:
    made = make(tmp_path, DrillFault.PANIC)
    path = tmp_path / order.ORDER.lstrip("/")
    failed = json.loads(path.read_text())
    failed["value"]["failed_at"] = AT
    path.write_text(json.dumps(failed))
    order.save_drill_order(made.host, made.trial)
    assert made.failed_at() == AT, "the same drill is not ordered again"
    assert made.trial.drill
    another = flat_replace(made.trial, drill=replace(made.trial.drill, at="later"))
    assert order.read_drill_order(made.host, another) is None
    order.save_drill_order(made.host, another)
    new = order.read_drill_order(made.host, another)
    assert new is not None
    assert new.failed_at == ""
    for _ in range(2):
        order.save_drill_order(made.host, flat_replace(made.trial, drill=None))
        assert not path.exists()
    assert order.read_drill_order(made.host, flat_replace(made.trial, drill=None)) is None
