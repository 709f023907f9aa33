"""A candidate whose kernel cannot mount the partition with the boot loader's files."""

import shutil
from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.boot_hosts import EFIVARS
from tests.unit.core.trial.flat import flat_replace
from tests.unit.loaders import machines
from tests.unit.loaders.efi_host import Firmware
from tests.unit.workers.pinned_node import Node
from tests.unit.workers.standstill_systemd import REBOOT, Systemd
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.errors import BootStoreError, HostError, LoaderError
from trialboot.core.menus.efi import encode_boot_number
from trialboot.core.status_enums import Phase
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision
from trialboot.host import records
from trialboot.loaders.one_shots.efi_variable import set_systemd_boot_variable
from trialboot.records import next_and_past_boot_records, trial_records
from trialboot.snapshot.boot_marker_files import MARKS, read_predicted_boot_entry
from trialboot.snapshot.rollback_safety import (
    find_unmounted_boot_partition,
    list_boot_partition_mount_points,
)
from trialboot.workers import snapshot, standstill, take_turn
from trialboot.writers.boot_store import kept_parts

MOUNTS = "/proc/self/mountinfo"
BOOT = "23 22 8:3 / /boot rw - ext4 /dev/sda3 rw\n"
PLACES = {machines.debian: "boot", machines.fedora: "boot", machines.systemd_boot: "boot/efi"}


@pytest.fixture(params=PLACES, ids=lambda make: make.__name__)
def node(request, tmp_path):
    """Make a host that has come up on its candidate, and cannot see its boot partition."""
    node = armed(request.param, tmp_path)
    take_turn.work(node.host)
    start(node, PLACES[request.param])
    return node


def armed(make, root):
    node = Node(make, root)
    if make is machines.debian:
        (root / "sys/dev/block/8:3").symlink_to(root / "sys/dev/block/8:2")
        write(root, MOUNTS, f"{(root / MOUNTS[1:]).read_text()}{BOOT}")
    for name in ("modules.dep", "modules.builtin"):
        write(root, f"lib/modules/{node.new.boot_set.release}/{name}")
    node.do("pin")
    node.do("arm")
    return node


def start(node, place):
    """Start the candidate as its boot loader does, without the partition."""
    root, new = node.root, node.new.boot_set
    node.machine.loader.clear_one_shot()
    image = "" if "efi" in place else f"BOOT_IMAGE=/vmlinuz-{new.release} "
    write(root, "proc/version", f"Linux version {new.release} (x) (gcc) #1 SMP\n")
    write(root, "proc/cmdline", f"{image}{new.command_line}\n")
    write(root, "proc/stat", "btime 1\n")
    write(root, "proc/uptime", "100.00 1.00\n")
    write(root, "proc/sys/kernel/tainted", "0\n")
    restart(node, "c")
    (root / place).rename(root / "away")
    (root / place).mkdir()
    mounts = (root / MOUNTS[1:]).read_text().splitlines(keepends=True)
    write(root, MOUNTS, "".join(line for line in mounts if f" /{place} " not in line))


def restart(node, boot):
    write(node.root, "proc/sys/kernel/random/boot_id", f"{boot}\n")
    write(node.root, f"{MARKS}/{boot}.mark", "end\n")


def test_running_candidate_is_identified_without_boot_partition(node):
    snapshot.work(node.host)
    next_boot = records.load(node.host, next_and_past_boot_records.NEXT_BOOT, NextBoot)
    assert next_boot.running == node.new
    assert next_boot.damage == (), "what cannot be seen may be whole"
    write(node.root, "proc/cmdline", "BOOT_IMAGE=/vmlinuz ro nomodeset\n")
    (node.root / "var/lib/trialboot/ran.json").unlink()
    (node.root / "run/trialboot/ran.json").unlink()
    snapshot.work(node.host)
    assert isinstance(
        records.load(node.host, next_and_past_boot_records.NEXT_BOOT, NextBoot).running, Unknown
    )


def test_rollback_without_boot_partition_trusts_default_seen_at_last_shutdown(node, capsys):
    for _ in range(2):
        node.do("secure")
        assert "a restart ends on the known-good, as the last" in capsys.readouterr().err


def test_stalled_candidate_without_boot_partition_is_rebooted_only_once(node, capsys):
    systemd = Systemd(node.host.run)
    trial = trial_records.read_trial(node.host)
    trial_records.save_decision(node.host, Decision(trial=flat_replace(trial, phase=Phase.ARMED)))
    standstill.work(replace(node.host, run=systemd))
    assert systemd.done == [REBOOT]
    restart(node, "d")
    standstill.work(replace(node.host, run=systemd))
    assert systemd.done == [REBOOT], "and not twice"
    assert "this may not be the first boot since" in capsys.readouterr().out


def test_shutdown_without_boot_partition_preserves_earlier_boot_prediction(node, capsys):
    node.decide("secure")
    before = read_predicted_boot_entry(node.host, BootId("next"))
    take_turn.work(node.host)
    assert capsys.readouterr().out == ""
    assert read_predicted_boot_entry(node.host, BootId("next")) == before


def test_pin_and_repair_fail_while_boot_partition_is_unmounted(node):
    with pytest.raises(BootStoreError, match="is not mounted in this boot: nothing can be kept"):
        node.do("pin")
    with pytest.raises(LoaderError, match="is not mounted in this boot: the boot loader's"):
        node.do("repair")
    node.do("take back")  # of the one-shot that has booted nothing is left


# --- the rollback is not certain ----------------------------------------------------------------


def has_come_back(node):
    restart(node, "d")


def left_no_mark(node):
    (node.root / MARKS[1:] / "c.mark").unlink()


def is_for_the_firmware(node):
    Firmware(node.root).put("BootNext", encode_boot_number(7))


def is_at_work(node):
    write(node.root, "proc/77/comm", "e2fsck\n")
    write(node.root, "proc/77/status", "Name:\te2fsck\nState:\tR (running)\nNSpid:\t77\n")


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (has_come_back, "this may not be the first boot since"),
        (left_no_mark, "this may not be the first boot since"),
        (is_for_the_firmware, "BootNext names Boot0007"),
        (is_at_work, r"a file system check \(e2fsck\) must not be cut off"),
    ],
)
def test_rollback_is_refused_if_next_boot_is_uncertain_or_fsck_runs(node, change, why):
    change(node)
    with pytest.raises((HostError, LoaderError), match=why):
        node.do("secure")


NOT_SEEN = "the last shutdown has not seen that the known-good is the default"
NOT_THERE = "is its partition mounted|No such file"


def has_lost_its_kernel(node):
    kept = kept_parts.boot_files(node.host, node.good.boot_set.fingerprint)
    write(node.root, kept.kernel, "damaged")


def has_an_edited_entry(node):
    entry = node.machine.entry
    entry.write_text(entry.read_text().replace(" ro ", " ro splash "))


@pytest.mark.parametrize("change", [has_lost_its_kernel, has_an_edited_entry, None])
@pytest.mark.parametrize("make", PLACES)
def test_rollback_is_refused_unless_known_good_was_seen_intact_at_last_shutdown(
    tmp_path, make, change
):
    """Without a change the power went, and nobody looked."""
    node = armed(make, tmp_path)
    if change:
        change(node)
        take_turn.work(node.host)
    start(node, PLACES[make])
    with pytest.raises(LoaderError, match=NOT_SEEN if change else NOT_THERE):
        node.do("secure")


@pytest.mark.parametrize(
    ("name", "value"),
    [("LoaderEntryOneShot", "x.conf"), ("LoaderEntryDefault", "x.conf")],
)
def test_rollback_is_refused_if_efi_variable_selects_another_entry(tmp_path, name, value):
    node = armed(machines.systemd_boot, tmp_path)
    take_turn.work(node.host)
    start(node, "boot/efi")
    set_systemd_boot_variable(node.host, name, value)
    with pytest.raises(LoaderError, match=f"{name} is «x.conf»"):
        node.do("secure")


def test_rollback_proceeds_if_efivarfs_is_unavailable(tmp_path):
    """A kernel without its modules has no efivarfs either."""
    node = armed(machines.systemd_boot, tmp_path)
    take_turn.work(node.host)
    start(node, "boot/efi")
    shutil.rmtree(tmp_path / EFIVARS[1:])
    node.do("secure")


def test_boot_partition_list_includes_esp_if_grub_menu_is_on_it(tmp_path):
    """With UEFI, RHEL 8 has it on the ESP."""
    node = armed(machines.fedora, tmp_path)
    assert list_boot_partition_mount_points(node.host) == ("/boot",)
    (tmp_path / "boot/efi/EFI/redhat").mkdir(parents=True)
    (tmp_path / "boot/grub2/grub.cfg").rename(tmp_path / "boot/efi/EFI/redhat/grub.cfg")
    (tmp_path / "etc/grub2-efi.cfg").symlink_to("../boot/efi/EFI/redhat/grub.cfg")
    assert list_boot_partition_mount_points(node.host) == ("/boot", "/boot/efi")


def test_partition_is_reported_as_unmounted_if_its_automount_fails(tmp_path):
    node = armed(machines.systemd_boot, tmp_path)
    take_turn.work(node.host)
    start(node, "boot/efi")
    mounts = (tmp_path / MOUNTS[1:]).read_text()
    write(tmp_path, MOUNTS, f"{mounts}30 22 0:30 / /boot/efi rw - autofs systemd-1 rw\n")
    assert find_unmounted_boot_partition(node.host) == "/boot/efi"
    write(tmp_path, MOUNTS, "")
    assert find_unmounted_boot_partition(node.host) == "", (
        "where no mounts can be read nothing is known"
    )
