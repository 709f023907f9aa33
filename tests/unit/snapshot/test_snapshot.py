"""What the next boot will change, read from hosts that are folders."""

import json
import os
import shlex
import shutil
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

import pytest

from tests.unit.core.checks.samples import baseline
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.loaders.host_folder import UUID
from tests.unit.snapshot.snapshots import (
    ENTRY_OF_OLD,
    boot_after_all,
    boot_kept,
    boot_known_good,
    keep,
    look,
    pinned,
    rows,
    set_of,
    upgrade,
    why,
)
from tests.unit.workers.debian_host import (
    ARGUMENTS,
    FIRMWARE,
    NEW,
    NEXT_BOOT,
    OLD,
    Debian,
    debian,
    menu_of,
)
from trialboot.config import PATH as CONFIG
from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.boot_set import UNREAD, Fingerprint
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.errors import HostError, LoaderError, StoreError
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.grub_lexer import quote_command_line
from trialboot.core.menus.menu import BOOT_WORD, INSTEAD_WORD, KEXEC_WORD, KNOWN_GOOD
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import ChangeArea, Phase
from trialboot.core.trial.events import SnapshotTaken
from trialboot.core.trial.queries.boot_marker_evidence import PredictedBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry, UpdateWithoutSpace
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.core.update.running_kernel import Kernel
from trialboot.features.rehearsal.snapshot_with_rehearsal import read_next_boot
from trialboot.host import records
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.loaders import host_menu_backup
from trialboot.loaders.one_shots.kexec import KNOWN_BY
from trialboot.records import verdict_records
from trialboot.records.baseline_records import BASELINES
from trialboot.snapshot import read_errors, snapshot
from trialboot.snapshot.boot_marker_files import save_predicted_boot_entry
from trialboot.writers.boot_store import boot_sets, initrd_hard_links, kept_parts

NOTHING: Final = "The next boot changes nothing that could be seen."
"""The folder shows neither devices nor routes, and has no configuration of its kernels."""
TOP: Final = f"gnulinux-simple-{UUID}"


@pytest.fixture
def host(tmp_path: Path) -> Debian:
    return debian(tmp_path)


def wanted_by(host: Debian, trial: Trial | None = None) -> BootSetWithEntry:
    wanted = look(host, trial).wanted
    assert isinstance(wanted, BootSetWithEntry), wanted
    return wanted


@pytest.fixture
def upgraded(host: Debian) -> Debian:
    """The host with another kernel than in the first snapshot."""
    look(host)
    upgrade(host)
    return host


# --- what runs, what would boot -----------------------------------------------------------------


def test_unchanged_unpinned_host_reports_no_changes(host: Debian) -> None:
    next_boot = look(host)
    assert rows(next_boot) == []
    assert next_boot.sentence == NOTHING
    assert set_of(next_boot.running) == set_of(next_boot.wanted)
    assert (next_boot.next_entry, next_boot.once_pending) == (TOP, False)
    assert next_boot.taken_at == "2026-01-02T12:30:15Z"


def test_boot_set_is_identified_by_file_hashes_and_command_line(host: Debian) -> None:
    found = set_of(look(host).running)
    assert found.release == OLD
    assert found.kernel == file_sha256(host.root / f"boot/vmlinuz-{OLD}")
    assert found.initrd == file_sha256(host.root / f"boot/initrd.img-{OLD}")
    assert found.command_line == ARGUMENTS


def test_kernel_upgrade_is_reported_with_old_and_new_release(upgraded: Debian) -> None:
    next_boot = look(upgraded)
    assert next_boot.sentence == f"The next boot switches the kernel {OLD} → {NEW}."
    assert rows(next_boot) == [(ChangeArea.KERNEL, "release", OLD, NEW)]
    assert (set_of(next_boot.running).release, set_of(next_boot.wanted).release) == (OLD, NEW)
    assert isinstance(next_boot.wanted, BootSetWithEntry)
    assert next_boot.wanted.summary == next_boot.sentence


def test_running_boot_set_is_remembered_after_its_files_are_deleted(
    host: Debian,
) -> None:
    first = look(host).running
    shutil.rmtree(host.root / "boot")
    assert look(host).running == first


def test_running_boot_set_is_determined_again_after_reboot(host: Debian) -> None:
    look(host)
    host.write(f"/boot/initrd.img-{OLD}", "rebuilt")
    host.boots(OLD, boot=NEXT_BOOT)
    next_boot = look(host)
    assert next_boot.boot == NEXT_BOOT
    assert set_of(next_boot.running).initrd == file_sha256(host.root / f"boot/initrd.img-{OLD}")
    assert next_boot.sentence == NOTHING


def test_manually_booted_older_kernel_is_matched_to_its_menu_entry(host: Debian) -> None:
    upgrade(host)
    next_boot = look(host)
    assert isinstance(next_boot.running, BootSetWithEntry)
    assert next_boot.running.entry == ENTRY_OF_OLD
    assert rows(next_boot) == [(ChangeArea.KERNEL, "release", OLD, NEW)]


def test_pending_one_shot_is_reported_and_does_not_change_wanted_boot_set(host: Debian) -> None:
    upgrade(host)
    host.write("/boot/grub/grubenv", format_environment({"next_entry": ENTRY_OF_OLD}))
    next_boot = look(host)
    assert next_boot.once_pending
    assert next_boot.next_entry == ENTRY_OF_OLD
    assert set_of(next_boot.wanted).release == NEW


def test_one_shot_entry_is_resolved_to_its_boot_set(host: Debian) -> None:
    first = look(host)
    assert first.once is None
    wanted = first.wanted
    assert isinstance(wanted, BootSetWithEntry)
    for once, entry in ((TOP, TOP), (ENTRY_OF_OLD, ENTRY_OF_OLD)):
        host.write("/boot/grub/grubenv", format_environment({"next_entry": once}))
        found = look(host)
        assert isinstance(found.once, BootSetWithEntry)
        assert (found.once.entry, found.once.boot_set) == (entry, wanted.boot_set)
    (host.root / "boot/grub/grub.cfg").unlink()
    assert "grub.cfg" in why(look(host).once)


NO_LINUX = """
menuentry 'Memory test' --id memtest { linux /memtest86+x64.bin }
menuentry 'Windows' --id windows { chainloader /EFI/Microsoft/Boot/bootmgfw.efi }
fwsetup --is-supported
if [ "$?" = 0 ]; then
  menuentry 'UEFI Firmware Settings' $menuentry_id_option 'uefi-firmware' { fwsetup }
fi
"""


@pytest.mark.parametrize("once", ["memtest", "windows", "uefi-firmware", "1st", ENTRY_OF_OLD])
def test_foreign_one_shot_is_not_replaced_even_if_its_entry_is_unreadable(
    host: Debian, once: str
) -> None:
    _, trial = boot_kept(host)
    upgrade(host)
    (host.root / f"boot/vmlinuz-{OLD}").unlink()
    menu = host.root / "boot/grub/grub.cfg"
    menu.write_text(menu.read_text() + NO_LINUX)
    host.write("/boot/grub/grubenv", format_environment({"next_entry": once}))
    found = look(host, trial)
    assert found.once == BootSetWithEntry(entry=EntryId(once), boot_set=UNREAD)
    learned = replace(
        trial, running=BootSetWithEntry(entry=KNOWN_GOOD, boot_set=set_of(found.wanted))
    )
    seen = SnapshotTaken(at=found.taken_at, wanted=found.wanted, once=found.once)
    decision = step(learned, seen, TrialSettings(armed=True))
    assert (decision.trial.phase, decision.todo) == (Phase.STEADY, ())
    assert f"somebody has set «{once}» to boot once" in decision.trial.story[-1].text


def test_change_in_any_of_several_initrds_is_detected(host: Debian) -> None:
    host.write("/boot/microcode.img", "microcode 1")
    menu = menu_of(OLD).replace("initrd\t/initrd", "initrd\t/microcode.img /initrd")
    host.write("/boot/grub/grub.cfg", menu)
    look(host)
    host.write("/boot/microcode.img", "microcode 2")
    assert rows(look(host)) == [(ChangeArea.INITRD, f"initrd of {OLD}", "as before", "rebuilt")]


# --- what changed before anybody looked ---------------------------------------------------------


@pytest.mark.parametrize(
    ("path", "told"),
    [
        (f"/boot/initrd.img-{OLD}", f"/boot/initrd.img-{OLD} has changed since this boot"),
        (f"/lib/firmware/{FIRMWARE}", "the firmware tree has changed since this boot"),
    ],
)
def test_file_changed_since_boot_makes_running_boot_set_provisional(
    host: Debian, path: str, told: str
) -> None:
    boot_after_all(host)
    host.write(path, "rebuilt")
    next_boot = look(host)
    assert next_boot.provisional.endswith(f"has never booted with its present files: {told}")
    assert set_of(next_boot.running) == set_of(next_boot.wanted)


def test_initrd_emptied_since_boot_is_no_provisional_boot_set(host: Debian) -> None:
    boot_after_all(host)
    host.write(f"/boot/initrd.img-{OLD}", "")
    assert why(look(host).running).startswith(f"/boot/initrd.img-{OLD} has changed since")


def test_running_boot_set_stays_known_after_trialboot_is_purged_and_reinstalled(
    host: Debian,
) -> None:
    """The boot store's hard links have changed the ctime of all files by then."""
    boot_after_all(host)
    before = look(host).running
    kept = host.root / "kept"
    kept.hardlink_to(host.root / f"boot/vmlinuz-{OLD}")
    kept.unlink()
    shutil.rmtree(host.root / "var/lib/trialboot")
    assert isinstance(before, BootSetWithEntry)
    assert look(host).running == before


def test_running_boot_set_is_unknown_if_its_entry_holds_another_release(host: Debian) -> None:
    host.boots(NEW, command_line=f"BOOT_IMAGE=/vmlinuz-{OLD} {ARGUMENTS}")
    assert f"/vmlinuz-{OLD} is {OLD}, but {NEW} runs" in why(look(host).running)


def test_arguments_typed_for_this_boot_are_not_kept(host: Debian) -> None:
    host.boots(OLD, command_line=f"BOOT_IMAGE=/vmlinuz-{OLD} typed by hand")
    found = look(host)
    assert found.provisional.endswith("the menu gives it other arguments than this boot has")
    assert set_of(found.running) == set_of(found.wanted)


def test_missing_firmware_directory_is_treated_as_empty_tree(host: Debian) -> None:
    shutil.rmtree(host.root / "lib/firmware")
    boot_after_all(host)
    assert set_of(look(host).running).firmware == hash_file_tree(
        HashedFileTree(files=(), newest_change=0)
    )


def test_dangling_firmware_symlink_makes_firmware_unknown(host: Debian) -> None:
    shutil.rmtree(host.root / "lib/firmware")
    (host.root / "lib/firmware").symlink_to("/mnt/not-mounted")
    assert "/lib/firmware: No such file" in why(snapshot.take_snapshot(host.host, {}).firmware)


def test_firmware_deleted_since_boot_makes_running_boot_set_provisional(host: Debian) -> None:
    boot_after_all(host)
    shutil.rmtree(host.root / "lib/firmware")
    assert look(host).provisional.endswith("the firmware tree has changed since this boot")


# --- what cannot be read ------------------------------------------------------------------------


def spoil_kernel(host: Debian) -> None:
    host.write(f"/boot/vmlinuz-{OLD}", b"\0" * 0x600)


def elsewhere(host: Debian) -> None:
    host.write("/boot/grub/grub.cfg", menu_of(OLD) + "\nconfigfile /other.cfg\n")
    host.write("/other.cfg", "set default=1\n")


def gone(path: str) -> Callable[[Debian], None]:
    def remove(host: Debian) -> None:
        place = host.root / path.lstrip("/")
        shutil.rmtree(place) if place.is_dir() else place.unlink()

    return remove


@pytest.mark.parametrize(
    ("spoil", "told"),
    [
        (gone("/boot/grub/grub.cfg"), "/boot/grub/grub.cfg: No such file"),
        (elsewhere, "unevaluable /boot/grub/grub.cfg, line 201"),
        (spoil_kernel, "not a kernel image in a known format"),
        (gone(f"/boot/vmlinuz-{OLD}"), f"/vmlinuz-{OLD} is neither below /boot nor below /"),
        (gone(f"/lib/modules/{OLD}/modules.builtin"), "modules.builtin: No such file"),
        (gone(f"/lib/modules/{OLD}"), f"/lib/modules/{OLD}: No such file"),
    ],
)
def test_unreadable_boot_file_makes_next_boot_unknown_with_reason(
    host: Debian, spoil: Callable[[Debian], None], told: str
) -> None:
    spoil(host)
    next_boot = look(host)
    assert told in why(next_boot.running)
    assert told in why(next_boot.wanted)
    assert told in why(next_boot.changes)
    assert told in next_boot.sentence
    assert not (host.root / "var/lib/trialboot/ran.json").exists()


def test_missing_initrd_of_next_kernel_is_an_objection(upgraded: Debian) -> None:
    """update-initramfs was interrupted after update-grub, or somebody made room in /boot."""
    gone(f"/boot/initrd.img-{NEW}")(upgraded)
    next_boot = look(upgraded)
    assert (ChangeArea.INITRD, f"initrd of {NEW}", "there", "missing") in rows(next_boot)
    assert isinstance(next_boot.wanted, BootSetWithEntry)
    assert f"the initrd of {NEW} is missing" in next_boot.wanted.objections[0]


def test_one_empty_initrd_among_several_is_an_objection(host: Debian) -> None:
    """Microcode in a file of its own comes first, the files of tuned last."""
    look(host)
    host.install_kernel(NEW)
    for name in ("first", "last"):
        host.write(f"/boot/{name}.img", "whole")
    menu = (
        menu_of(NEW)
        .replace("initrd\t/", "initrd\t/first.img /")
        .replace(NEW + "\n", f"{NEW} /last.img\n")
    )
    host.write("/boot/grub/grub.cfg", menu)
    assert set_of(look(host).wanted).release == NEW
    assert not any("initrd" in why for why in wanted_by(host).objections)
    host.write(f"/boot/initrd.img-{NEW}", "")
    assert f"the initrd of {NEW} is empty" in wanted_by(host).objections[0]


def test_running_boot_set_is_unknown_if_its_initrd_is_missing(host: Debian) -> None:
    gone(f"/boot/initrd.img-{OLD}")(host)
    assert why(look(host).running) == f"/initrd.img-{OLD} is neither below /boot nor below /"


def test_initrd_in_missing_directory_makes_wanted_boot_set_unknown(host: Debian) -> None:
    menu = menu_of(OLD).replace("initrd\t/initrd", "initrd\t/elsewhere/initrd")
    host.write("/boot/grub/grub.cfg", menu)
    assert "/elsewhere/initrd" in why(look(host).wanted)


def test_next_entry_is_known_without_grubenv_but_not_without_grub_cfg(
    host: Debian,
) -> None:
    """To GRUB a missing environment block is one without keys."""
    block = host.root / "boot/grub/grubenv"
    assert not block.exists()
    assert look(host).next_entry == TOP
    block.mkdir()
    assert "/boot/grub/grubenv: Is a directory" in why(look(host).next_entry)
    (host.root / "boot/grub/grub.cfg").unlink()
    next_boot = look(host)
    assert "/boot/grub/grub.cfg" in why(next_boot.next_entry)
    assert next_boot.once_pending is False


def test_next_boot_fails_if_proc_version_is_missing(host: Debian) -> None:
    (host.root / "proc/version").unlink()
    with pytest.raises(HostError, match="running kernel cannot be read: /proc/version: No such"):
        look(host)


def test_next_boot_includes_protection_level(host: Debian) -> None:
    protection = look(host).protection
    assert isinstance(protection, Protection)
    assert protection.level == "panic-only"


# --- what this host cannot try ------------------------------------------------------------------

BTRFS: Final = "29 1 0:25 / / rw - btrfs /dev/sda2 rw\n"


LOW: Final = "protection panic-only is below boot.least_protection «full»: there is no hardware"


@pytest.mark.parametrize(
    ("path", "text", "told"),
    [
        (CONFIG, "", ""),
        (CONFIG, '[boot]\nleast_protection = "panic-only"\n', ""),
        (CONFIG, '[boot]\nleast_protection = "full"\n', LOW),
        (CONFIG, "[boot]\nleast = 1\n", "the least protection is not known: "),
        ("/proc/self/mountinfo", BTRFS, "GRUB cannot write its environment block on btrfs"),
    ],
    ids=["by default", "as low as here", "higher", "not readable", "no one-shot"],
)
def test_protection_below_configured_minimum_is_an_obstacle(
    upgraded: Debian, path: str, text: str, told: str
) -> None:
    upgraded.write(path, text)
    against = wanted_by(upgraded).obstacles
    assert bool(against) is bool(told)
    assert "; ".join(against).startswith(told)


def test_try_read_converts_loader_error_to_unknown() -> None:
    def ask() -> str:
        raise LoaderError("no menu")

    assert read_errors.try_read(ask) == Unknown("no menu")


def test_lack_of_boot_store_space_is_an_obstacle_until_space_is_freed(
    upgraded: Debian, monkeypatch: pytest.MonkeyPatch
) -> None:
    wanted = wanted_by(upgraded)
    free = [9]
    monkeypatch.setattr(
        os, "statvfs", lambda _: os.statvfs_result((1, 1, 99, 99, free[0], 0, 0, 0, 0, 255))
    )
    lack = UpdateWithoutSpace(
        fingerprint=wanted.boot_set.fingerprint, why="full", place="/boot/trialboot", enough=10
    )

    def against(lack: UpdateWithoutSpace) -> tuple[str, ...]:
        return wanted_by(upgraded, Trial(lack=lack)).obstacles

    assert against(lack) == ("full",)
    assert against(replace(lack, fingerprint=Fingerprint("another"))) == ()
    free[0] = 10
    assert against(lack) == ()


def test_missing_baseline_is_an_obstacle_on_node_with_cni(upgraded: Debian) -> None:
    upgraded.write("/etc/cni/net.d/05-cilium.conflist", '{"plugins": [{"type": "cilium-cni"}]}')
    records.save(
        upgraded.host, verdict_records.UNLEARNED, NoBaselineReason(why="cilium-agent is too young")
    )
    (why,) = wanted_by(upgraded).obstacles
    assert why.endswith("there is none yet: cilium-agent is too young")
    here = BaselineCni(plugins=("cilium-cni",))
    records.save(upgraded.host, BASELINES, (replace(baseline(), cni=here),))
    assert wanted_by(upgraded).obstacles == ()


def test_unchanged_boot_set_has_no_obstacles(host: Debian) -> None:
    host.write("/proc/self/mountinfo", BTRFS)
    host.write("/etc/cni/net.d/05-cilium.conflist", '{"plugins": [{"type": "cilium-cni"}]}')
    assert wanted_by(host).obstacles == ()


# --- the known-good -----------------------------------------------------------------------------


NO_ENTRY: Final = "the boot menu has no entry for the known-good any more"


@pytest.mark.parametrize(
    ("more", "told"),
    [
        ("", ""),
        (f" {INSTEAD_WORD}=picked", "picked"),
        (f" {INSTEAD_WORD}=fallback", "fallback"),
        (f" {INSTEAD_WORD}=other", ""),
    ],
)
def test_booted_known_good_is_recognized_with_or_without_fallback_argument(
    host: Debian, more: str, told: str
) -> None:
    good, trial = boot_kept(host, more)
    next_boot = look(host, trial)
    assert (next_boot.running, next_boot.instead) == (
        BootSetWithEntry(entry=KNOWN_GOOD, boot_set=good),
        told,
    )
    assert next_boot.sentence == NOTHING


@pytest.mark.parametrize(
    ("release", "build", "told"),
    [
        (NEW, "#1 SMP", f"{NEW} runs with the command line of the kept {OLD}"),
        (OLD, "#2 SMP", f"another build of {OLD} runs than the kept one"),
    ],
)
def test_running_boot_set_is_unknown_if_kernel_differs_from_known_good(
    host: Debian, release: str, build: str, told: str
) -> None:
    _, trial = boot_kept(host)
    host.write("/proc/version", f"Linux version {release} (debian-kernel@x) (gcc) {build}\n")
    assert why(look(host, trial).running) == told


def test_next_boot_is_compared_with_known_good_not_with_running_kernel(host: Debian) -> None:
    good, trial = pinned(host)
    upgrade(host)
    host.boots(NEW, boot=NEXT_BOOT)
    next_boot = look(host, trial)
    assert set_of(next_boot.running).release == NEW
    assert rows(next_boot) == [(ChangeArea.KERNEL, "release", good.release, NEW)]
    assert look(host, flat_replace(trial, pinned=False)).sentence == NOTHING


def test_kernel_argument_lost_by_regenerating_menu_is_an_objection(host: Debian) -> None:
    """Its menu was edited by hand, and one of ours has taken its place."""
    word = "mitigations=off"
    edited = ARGUMENTS.replace(" ro ", f" ro {word} ")
    host.boots(OLD, command_line=f"BOOT_IMAGE=/vmlinuz-{OLD} {edited}")
    host.write("/boot/grub/grub.cfg", menu_of(OLD).replace(" ro ", f" ro {word} "))
    good, trial = pinned(host)
    host.menu(OLD)
    lost = (f"/vmlinuz-{OLD}", word)
    host_menu_backup.save_host_menu_backup(host.host, "made", good.fingerprint, lost)

    (why,) = wanted_by(host, trial).objections
    assert f"«{word}»; write it to GRUB_CMDLINE_LINUX" in why
    assert wanted_by(host, flat_replace(trial, pinned=False)).objections == ()
    host_menu_backup.save_host_menu_backup(host.host, "made", Fingerprint("another"), lost)
    assert wanted_by(host, trial).objections == (), "another boot set has proven itself since"


def test_running_known_good_is_recognized_after_host_files_are_replaced(
    host: Debian,
) -> None:
    good, trial = boot_kept(host)
    host.write(f"/boot/initrd.img-{OLD}", "rebuilt")
    host.write(f"/lib/firmware/{FIRMWARE}", "firmware 2")
    next_boot = look(host, trial)
    assert set_of(next_boot.running) == good
    assert [row[0] for row in rows(next_boot)] == [ChangeArea.FIRMWARE, ChangeArea.INITRD]


def test_running_known_good_is_unknown_if_boot_store_is_deleted(host: Debian) -> None:
    good, trial = boot_kept(host)
    shutil.rmtree(host.root / "boot/trialboot")
    next_boot = look(host, trial)
    assert why(next_boot.running) == (
        f"the boot set {good.fingerprint[:12]} is not kept: No such file or directory"
    )


def test_boot_of_known_good_entry_is_remembered_across_reboots(host: Debian) -> None:
    good, trial = pinned(host)
    assert look(host, trial).kept_boots == ()
    boot_known_good(host, good)
    assert look(host, trial).kept_boots == (good.fingerprint,)
    host.boots(OLD, boot=BootId("3" * 32))
    later = look(host, trial)
    assert isinstance(later.running, BootSetWithEntry)
    assert (later.running.entry != KNOWN_GOOD, later.kept_boots) == (True, (good.fingerprint,))


def test_kept_kernel_without_hmac_is_reported_as_damage_in_fips_mode(host: Debian) -> None:
    good = replace(set_of(look(host).running), command_line="ro fips=1")
    keep(host, good)
    trial = flat_trial(known_good=good, pinned=True)
    assert "FIPS" not in " ".join(look(host, trial).damage)
    host.write(f"/boot/.vmlinuz-{OLD}.hmac", f"{'a' * 128}  vmlinuz-{OLD}\n")
    assert "would halt in FIPS mode" in " ".join(look(host, trial).damage)


def test_next_boot_warns_if_known_good_booted_without_running_our_initrd_hook(
    host: Debian,
) -> None:
    good, trial = pinned(host)
    words = kept_parts.boot_files(host.host, good.fingerprint).command_line
    host.boots(OLD, boot=NEXT_BOOT, command_line=words)
    assert look(host, trial).not_seen[0].startswith("firmware and modules of the known-good that")
    host.write("/run/trialboot/second-initrd-ran", "")
    assert "known-good" not in " ".join(look(host, trial).not_seen)
    host.write("/run/trialboot/kept-modules-left", "")
    told = look(host, trial).not_seen[0]
    assert told.startswith("modules of the known-good that runs: some may be the packages'")


def test_rebuilt_initrd_is_a_new_boot_set_and_leaves_boot_store_intact(
    host: Debian,
) -> None:
    good, trial = boot_kept(host)
    host.write(f"/boot/initrd.img-{OLD}", "rebuilt by update-initramfs")
    next_boot = look(host, trial)
    assert rows(next_boot) == [(ChangeArea.INITRD, f"initrd of {OLD}", "as before", "rebuilt")]
    assert set_of(next_boot.wanted).fingerprint != good.fingerprint
    assert next_boot.damage == (NO_ENTRY,)  # in this folder nobody made one
    boot_sets.verify_kept_boot_set(host.host, good.fingerprint)


def test_kept_module_modified_in_place_is_reported_as_damage(host: Debian) -> None:
    _, trial = boot_kept(host, modules=f"/lib/modules/{OLD}")
    assert look(host, trial).damage == (NO_ENTRY,)
    with (host.root / f"lib/modules/{OLD}/kernel/bnx2.ko").open("ab") as file:
        file.write(b"in place")
    assert look(host, trial).damage[0] == "the kept modules have changed since they were kept"


@pytest.mark.parametrize(
    ("free", "names", "told"),
    [
        (6, 1, "the next kernel update may lack 1 MiB, and it holds 2 MiB"),
        (7, 1, ""),
        (7, 2, "the next kernel update may lack 2 MiB, and it holds 2 MiB"),
    ],
    ids=["short", "room", "short once its linked initrd is rebuilt"],
)
def test_previous_boot_set_is_flagged_for_deletion_if_space_is_needed(
    host: Debian, monkeypatch: pytest.MonkeyPatch, free: int, names: int, told: str
) -> None:
    host.write(f"/boot/initrd.img-{OLD}", "initrd 1" * (1 << 18))
    before, _ = pinned(host)
    if names > 1:
        os.link(
            kept_parts.kept_boot_files_folder(host.host, before.fingerprint) / "initrd.img",
            host.root / "it",
        )
    host.write(f"/boot/initrd.img-{OLD}", "initrd 2" * (1 << 18))
    good = set_of(look(host).wanted)
    keep(host, good)
    trial = flat_trial(known_good=good, pinned=True)
    status = os.statvfs_result((1 << 20, 1 << 20, free, free, free, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: status)
    found = look(host, flat_replace(trial, previous=before)).crowded
    assert (found.why if found else "") == told
    assert found is None or found.fingerprint == before.fingerprint
    assert look(host, trial).crowded is None
    assert bool(look(host, trial).boot_shortfall) == bool(told)
    assert look(host, flat_replace(trial, previous=before)).boot_shortfall == 0


def test_previous_boot_set_deleted_from_boot_store_is_flagged_as_gone(
    host: Debian,
) -> None:
    before, _ = pinned(host)
    host.write(f"/boot/initrd.img-{OLD}", "initrd 2")
    good = set_of(look(host).wanted)
    trial = flat_trial(known_good=good, pinned=True, previous=before)
    keep(host, good)
    assert look(host, trial).crowded is None
    boot_sets.delete_boot_set(host.host, before.fingerprint)
    found = look(host, trial).crowded
    assert found is not None
    assert (found.fingerprint, found.why) == (
        before.fingerprint,
        "its kept files are gone",
    )
    boot_sets.delete_boot_set(host.host, good.fingerprint)
    assert look(host, trial).crowded is None  # its partition may not be mounted


def test_kept_initrd_hard_linked_to_dracut_output_is_reported_as_damage(
    host: Debian,
) -> None:
    good, trial = boot_kept(host)
    host.write("/usr/bin/dracut", "")
    shared = "the kept initrd.img is hard-linked to a file that dracut overwrites"
    assert look(host, trial).damage == (shared, NO_ENTRY)
    initrd_hard_links.break_hard_links_of_initrds(host.host, good.fingerprint)
    assert look(host, trial).damage == (NO_ENTRY,)


def test_argument_added_to_known_good_entry_is_reported_as_damage(host: Debian) -> None:
    good, trial = pinned(host)
    kept = kept_parts.boot_files(host.host, good.fingerprint)
    files = " ".join(path.removeprefix("/boot") for path in kept.initrds)
    entry = (
        "menuentry 'ours' $menuentry_id_option 'trialboot-known-good' {\n"
        f"\tlinux {kept.kernel.removeprefix('/boot')} {kept.command_line}\n\tinitrd {files}\n}}\n"
    )
    cfg = menu_of(OLD).replace("menuentry '", f"{entry}menuentry '", 1)
    host.write("/boot/grub/grub.cfg", cfg)
    script = {
        "KERNEL": kept.kernel,
        "INITRDS": " ".join(kept.initrds),
        "COMMAND_LINE": quote_command_line(kept.command_line),
    }
    lines = (f"{name}={shlex.quote(str(value))}\n" for name, value in script.items())
    host.write("/boot/trialboot/known-good.sh", "".join(lines))
    assert not [told for told in look(host, trial).damage if "boot entry" in told]
    host.write("/boot/grub/grub.cfg", cfg.replace(" panic=10", " panic=10 mem=64M"))
    assert "its boot entry now adds «mem=64M»" in look(host, trial).damage
    host.write("/boot/grub/grub.cfg", cfg.replace(f" {BOOT_WORD}=", " other="))
    (told,) = look(host, trial).damage
    assert told == "its boot entry no longer names its boot set"


# --- the cache ----------------------------------------------------------------------------------

CACHE: Final = "var/lib/trialboot/content-cache.json"


def test_unchanged_file_hash_comes_from_cache(host: Debian) -> None:
    look(host)
    cache = json.loads((host.root / CACHE).read_text())
    (host.root / CACHE).write_text(json.dumps(dict.fromkeys(cache, "remembered")))
    assert set_of(look(host).wanted).kernel == "remembered"


def test_replaced_file_is_hashed_again(host: Debian) -> None:
    look(host)
    host.write(f"/boot/initrd.img-{OLD}", f"INITRD of {OLD}")
    initrd = file_sha256(host.root / f"boot/initrd.img-{OLD}")
    assert set_of(look(host).wanted).initrd == initrd


@pytest.mark.parametrize("content", ["", "{", "[]", '"x"', "\x00"])
def test_corrupt_hash_cache_is_rebuilt_with_same_result(host: Debian, content: str) -> None:
    first = look(host)
    (host.root / CACHE).write_text(content)
    assert look(host) == first
    assert json.loads((host.root / CACHE).read_text())


def test_unwritable_hash_cache_raises_error_with_its_path(host: Debian) -> None:
    (host.root / CACHE).mkdir(parents=True)
    with pytest.raises(StoreError, match=r"content-cache\.json: Is a directory"):
        look(host)


def test_next_boot_writes_no_state_if_remember_is_false(host: Debian) -> None:
    taken = snapshot.take_snapshot(host.host, {})
    first = read_next_boot(host.host, Trial(), taken, {}, remember=False)
    assert not (host.root / "var/lib/trialboot").exists()
    assert look(host) == first


@pytest.mark.parametrize("line", ["", f"BOOT_IMAGE=/vmlinuz-{OLD} {ARGUMENTS} {BOOT_WORD}=0123"])
def test_running_boot_set_is_unknown_after_foreign_kexec(host: Debian, line: str) -> None:
    host.boots(OLD, command_line=line)
    host.write("/proc/sys/kernel/bootloader_type", "208\n")
    next_boot = look(host)
    assert "started by kexec" in why(next_boot.running)
    assert not (host.root / "var/lib/trialboot/ran.json").exists()


def armed_and_booted(host: Debian) -> Trial:
    """Arm the new kernel and boot it, with all of its files as they were armed."""
    good, trial = pinned(host)
    upgrade(host)
    candidate = wanted_by(host, trial)
    keep(host, candidate.boot_set, NEW)
    host.boots(NEW, boot=NEXT_BOOT)
    return flat_trial(known_good=good, pinned=True, phase=Phase.ARMED, candidate=candidate)


def changed_early(host: Debian) -> None:
    """As dkms or depmod do it before the first snapshot."""
    host.boots(NEW, boot=NEXT_BOOT, started=time.time() - 3600)


def built_anew(host: Debian) -> None:
    host.boots(NEW, boot=NEXT_BOOT, started=time.time() - 3600)
    host.write(f"/boot/initrd.img-{NEW}", "another initrd")


@pytest.mark.parametrize("change", [lambda _: None, changed_early, built_anew])
def test_booted_candidate_is_recognized_even_if_its_files_changed(
    host: Debian, change: Callable[[Debian], None]
) -> None:
    trial = armed_and_booted(host)
    assert trial.candidate is not None
    change(host)
    assert set_of(look(host, trial).running) == trial.candidate.boot_set


def test_candidate_is_not_blamed_if_another_entry_was_due_to_boot(
    host: Debian,
) -> None:
    trial = armed_and_booted(host)
    assert trial.known_good is not None
    assert trial.candidate is not None
    boot_known_good(host, trial.known_good)
    for entry, told in ((trial.candidate.entry, ""), (EntryId("other"), "next boot was «other»")):
        save_predicted_boot_entry(
            host.host, PredictedBoot(boot=BootId("before"), entry=entry, once=True)
        )
        unproven = look(host, trial).unproven
        assert (told in unproven, bool(unproven)) == (True, bool(told))


def test_boot_is_not_taken_for_trial_unless_it_matches_armed_candidate(host: Debian) -> None:
    trial = armed_and_booted(host)
    assert trial.candidate is not None
    changed_early(host)
    told = "has changed since this boot"
    for other in (
        flat_replace(trial, phase=Phase.STEADY),
        flat_replace(trial, candidate=None),
        flat_replace(trial, candidate=replace(trial.candidate, entry=EntryId(ENTRY_OF_OLD))),
    ):
        assert told in why(look(host, other).running)
    host.boots(OLD, boot=NEXT_BOOT, command_line=f"BOOT_IMAGE=/vmlinuz-{NEW} {ARGUMENTS}")
    assert f"but {OLD} runs" in why(look(host, trial).running)
    changed_early(host)
    boot_sets.delete_boot_set(host.host, trial.candidate.boot_set.fingerprint, {})
    assert told in why(look(host, trial).running)


def by_our_kexec(host: Debian, word: str = "00ff") -> None:
    host.write("/boot/grub/trialboot/trial.env", format_environment({KNOWN_BY: "00ff"}))
    line = f"BOOT_IMAGE=/vmlinuz-{NEW} {ARGUMENTS} {KEXEC_WORD}={word}"
    host.boots(NEW, boot=NEXT_BOOT, command_line=line)
    host.write("/proc/sys/kernel/bootloader_type", "208\n")


def test_kexec_trial_is_recognized_by_its_token(host: Debian) -> None:
    trial = armed_and_booted(host)
    assert trial.candidate is not None
    by_our_kexec(host, "another")
    assert "started by kexec" in why(look(host, trial).running)
    by_our_kexec(host)
    running = look(host, trial).running
    assert isinstance(running, BootSetWithEntry)
    assert (running.entry, running.boot_set) == (TOP, trial.candidate.boot_set)


def test_unreadable_kexec_token_file_makes_running_boot_set_unknown(host: Debian) -> None:
    trial = armed_and_booted(host)
    by_our_kexec(host)
    (host.root / "boot/grub/trialboot/trial.env").unlink()
    (host.root / "boot/grub/trialboot/trial.env").mkdir()
    assert "not a file of 1024 bytes" in why(look(host, trial).running)


def test_ubuntu_vt_handoff_argument_is_ignored_when_matching_entry(host: Debian) -> None:
    host.boots(OLD, command_line=f"BOOT_IMAGE=/vmlinuz-{OLD} {ARGUMENTS} vt.handoff=7")
    assert set_of(look(host).running).release == OLD


# --- the whole snapshot -------------------------------------------------------------------------


def test_snapshot_has_kernel_modules_firmware_and_packages(host: Debian) -> None:
    taken = snapshot.take_snapshot(host.host, {})
    assert taken.taken_at == "2026-01-02T12:30:15Z"
    assert isinstance(taken.kernel, Kernel)
    assert taken.kernel.release == OLD
    assert not isinstance(taken.modules, Unknown)
    assert [m.name for m in taken.modules if m.firmware == (FIRMWARE,)] == ["bnx2"]
    assert not isinstance(taken.firmware, Unknown)
    assert [path for path, _ in taken.firmware.files] == [FIRMWARE, "other/unused.bin"]
    assert not isinstance(taken.packages, Unknown)
    assert [package.name for package in taken.packages] == ["a"]


@pytest.mark.parametrize(
    ("path", "unknown"),
    [
        ("/proc/stat", {"kernel", "modules"}),
        ("/proc/modules", {"modules"}),
        ("/var/lib/dpkg/status", {"packages"}),
    ],
)
def test_unreadable_snapshot_part_is_unknown_without_affecting_others(
    host: Debian, path: str, unknown: set[str]
) -> None:
    gone(path)(host)
    taken = snapshot.take_snapshot(host.host, {})
    parts = ("kernel", "modules", "firmware", "packages")
    told = {name: getattr(taken, name) for name in parts}
    assert {name for name, part in told.items() if isinstance(part, Unknown)} == unknown
    assert all(path in told[name].why for name in unknown)
