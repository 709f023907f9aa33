"""Arming and disarming a host, with each loader: nothing of ours is left, not even a folder."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.unit.boot_hosts import block, controlled_fedora, controlled_systemd_boot
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.efi_host import boot_next_node
from tests.unit.loaders.host_folder import Node, every_cut, make_node
from tests.unit.loaders.kexec_host import ALL_ON_RAID, ALLOWED
from tests.unit.loaders.own_block_host import raid_node
from tests.unit.workers.standing import menu_of, older_and_own
from trialboot.config import PATH as CONFIG
from trialboot.core.menus.menu import KNOWN_GOOD, ResolvedEntry, resolve_next_boot_entry
from trialboot.core.trial.actions import BootOnce, ForgetOnce, Keep, PinKnownGood, Unpin
from trialboot.core.trial.state import Decision, Trial
from trialboot.host.host import Host
from trialboot.records import trial_records
from trialboot.workers import pin


def with_block(node: Node) -> Host:
    node.write("/boot/grub/grubenv", block())
    return node.host


def grub(root: Path) -> Host:
    return with_block(make_node(root))


def grub_with_a_partition(root: Path) -> Host:
    return with_block(raid_node(root))


def grub_with_boot_next(root: Path) -> Host:
    return with_block(boot_next_node(root)[0])


def grub_with_kexec(root: Path) -> Host:
    node = raid_node(root, ALL_ON_RAID)
    node.write(CONFIG, ALLOWED)
    node.write("/proc/sys/kernel/bootloader_type", "114\n")
    node.write("/proc/sys/kernel/kexec_load_disabled", "0\n")
    node.write("/sys/kernel/kexec_loaded", "0\n")
    return with_block(node)


def boot_entries(root: Path) -> Host:
    return controlled_fedora(root).host


def systemd_boot(root: Path) -> Host:
    return controlled_systemd_boot(root).host


def systemd_boot_in_boot(root: Path) -> Host:
    return controlled_systemd_boot(root, "/boot").host


HOSTS = (
    grub,
    grub_with_a_partition,
    grub_with_boot_next,
    grub_with_kexec,
    boot_entries,
    systemd_boot,
    systemd_boot_in_boot,
)
each_host = pytest.mark.parametrize("make", HOSTS)


def arm(host: Host) -> None:
    """Keep and pin the older kernel, and boot the host's own default once."""
    older, own = older_and_own(host)
    good = older.boot_set
    todo = (Keep(good, older.entry), PinKnownGood(good), BootOnce(own))
    trial_records.save_decision(host, Decision(trial=flat_trial(known_good=good), todo=todo))
    pin.work(host)


def disarm(host: Host) -> None:
    """Give the loader back; the record names no boot set any more, so none stays kept."""
    trial_records.save_decision(host, Decision(trial=Trial(), todo=(ForgetOnce(), Unpin())))
    pin.work(host)


def everything(host: Host) -> dict[str, bytes | None]:
    """Return all files and folders but those of the daemon itself."""
    root = host.path("/")
    own = tuple(f"{root}/{name}/trialboot" for name in ("run", "var/lib"))
    paths = (path for path in root.rglob("*") if not str(path).startswith(own))
    found = {str(p.relative_to(root)): None if p.is_dir() else p.read_bytes() for p in paths}
    return {name: found[name] for name in found.keys() - {"run", "var", "var/lib"}}


@each_host
def test_disarm_leaves_no_trialboot_files_or_directories(
    tmp_path: Path, make: Callable[[Path], Host]
) -> None:
    host = make(tmp_path)
    before = everything(host)
    for _ in range(2):
        arm(host)
        reached = resolve_next_boot_entry(menu_of(host))
        assert isinstance(reached, ResolvedEntry)
        assert reached.entry.id != KNOWN_GOOD
        assert menu_of(host).known_good
        disarm(host)
        assert everything(host) == before


@pytest.mark.deep
@pytest.mark.parametrize("work", [arm, disarm])
@pytest.mark.parametrize(
    "make", [grub, pytest.param(boot_entries, marks=pytest.mark.long), systemd_boot]
)
def test_disarm_after_power_cut_leaves_no_trialboot_files(
    tmp_path: Path, make: Callable[[Path], Host], work: Callable[[Host], None]
) -> None:
    for cut in every_cut(tmp_path):
        host = make(cut.root)
        before = everything(host)
        if work is disarm:
            arm(host)
        with cut.power():
            work(host)
        if cut.happened:
            disarm(host)
            assert everything(host) == before, f"after {cut.effects} effects"
    assert cut.effects > 10


@each_host
def test_disarm_keeps_directories_containing_foreign_files(
    tmp_path: Path, make: Callable[[Path], Host]
) -> None:
    host = make(tmp_path)
    before = everything(host)
    arm(host)
    new = everything(host).keys() - before.keys()
    # Of the folder with the copy of GRUB all is ours, whatever GRUB's files are called.
    names = [name for name in new if name.endswith(("/trialboot", "/kept")) and "EFI" not in name]
    folders = [host.path(f"/{name}") for name in names]
    assert len(folders) > 1
    for folder in folders:
        (folder / "of-the-operator").write_text("x")
    disarm(host)
    for folder in folders:
        assert [path.name for path in folder.iterdir()] == ["of-the-operator"]
