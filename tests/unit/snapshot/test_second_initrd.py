"""The second initrd of older versions, which the kernel did not find behind systemd-boot."""

import gzip
import json
from pathlib import Path

import pytest

from tests.unit.boot_hosts import OLD, BootHost, controlled_fedora, controlled_systemd_boot
from tests.unit.core.trial.flat import flat_trial
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import BootStoreError
from trialboot.core.menus.menu import Menu
from trialboot.core.trial.actions import Keep, PinKnownGood, Repair
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.features.rehearsal.snapshot_with_rehearsal import read_next_boot
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu
from trialboot.records import trial_records
from trialboot.snapshot import snapshot
from trialboot.workers import pin
from trialboot.writers.boot_store import boot_sets, kept_parts

RUNNING = {
    "/proc/version": f"Linux version {OLD} (a@b) #1 SMP\n",
    "/proc/cmdline": "ro\n",
    "/proc/stat": "btime 1\n",
    "/proc/modules": "",
    f"/lib/modules/{OLD}/modules.dep": "nic.ko:\n",
    f"/lib/modules/{OLD}/nic.ko": "module",
    "/proc/sys/kernel/random/boot_id": "1\n",
    "/proc/sys/kernel/tainted": "0\n",
}
NOT_FOUND = "the kernel does not find the kept firmware.cpio"


def kept_by_an_older_version(host: BootHost, size: int) -> tuple[Trial, Path]:
    """Pin what the host has, behind an initrd of this size, with a plain second initrd."""
    for path, text in RUNNING.items():
        host.write(path, text)
    menu = read_menu(host.host)
    assert isinstance(menu, Menu)
    entry = next(known for known in menu.entries if known.kernel and known.initrds)
    places = [menu_path_to_host_path(host.host, path) for path in (entry.kernel, *entry.initrds)]
    kernel, initrd = (host.host.path(place) for place in places if not isinstance(place, Unknown))
    initrd.write_bytes(b"i" * size)
    good = BootSet(
        release=OLD,
        kernel=file_sha256(kernel),
        initrd=file_sha256(initrd),
        modules=hash_file_tree(
            hash_tree(host.root / f"lib/modules/{OLD}", endings=MODULE_ENDINGS)
        ),
        firmware=hash_file_tree(hash_tree(host.root / "lib/firmware")),
        command_line=entry.arguments,
    )
    trial = flat_trial(known_good=good, pinned=True)
    todo = (Keep(good, EntryId(entry.id)), PinKnownGood(good))
    trial_records.save_decision(host.host, Decision(trial=trial, todo=todo))
    pin.work(host.host)
    folder = kept_parts.kept_boot_files_folder(host.host, good.fingerprint)
    second, manifest = folder / "firmware.cpio", folder / "manifest.json"
    second.write_bytes(gzip.decompress(second.read_bytes()))
    values = json.loads(manifest.read_text())
    manifest.write_text(json.dumps(values | {"second_initrd": file_sha256(second)}))
    return trial, second


def damage(host: BootHost, trial: Trial) -> tuple[str, ...]:
    found = read_next_boot(host.host, trial, snapshot.take_snapshot(host.host, {}), {}).damage
    return tuple(told for told in found if told == NOT_FOUND)


@pytest.mark.parametrize("power_cut", [False, True])
def test_repair_compresses_firmware_cpio_if_systemd_boot_would_misalign_it(
    tmp_path: Path, power_cut
) -> None:
    host = controlled_systemd_boot(tmp_path)
    trial, second = kept_by_an_older_version(host, 4097)
    plain = second.read_bytes()
    assert damage(host, trial) == (NOT_FOUND,)
    if power_cut:  # between the two files
        second.write_bytes(gzip.compress(plain, mtime=0))
        with pytest.raises(BootStoreError, match="it changed"):
            boot_sets.verify_kept_boot_set(host.host, trial.known_good.fingerprint)
    trial_records.save_decision(host.host, Decision(trial=trial, todo=(Repair(trial.known_good),)))
    pin.work(host.host)
    assert gzip.decompress(second.read_bytes()) == plain
    boot_sets.verify_kept_boot_set(host.host, trial.known_good.fingerprint)
    assert damage(host, trial) == ()


@pytest.mark.parametrize(
    ("make", "size"), [(controlled_systemd_boot, 4096), (controlled_fedora, 4097)]
)
def test_uncompressed_firmware_cpio_is_accepted_if_aligned_or_loaded_by_grub(
    tmp_path: Path, make, size
) -> None:
    host = make(tmp_path)
    trial, _ = kept_by_an_older_version(host, size)
    assert damage(host, trial) == ()


def test_repair_leaves_an_aligned_firmware_cpio_as_it_is(tmp_path: Path) -> None:
    host = controlled_systemd_boot(tmp_path)
    trial, second = kept_by_an_older_version(host, 4096)
    plain = second.read_bytes()
    trial_records.save_decision(host.host, Decision(trial=trial, todo=(Repair(trial.known_good),)))
    pin.work(host.host)
    assert second.read_bytes() == plain
