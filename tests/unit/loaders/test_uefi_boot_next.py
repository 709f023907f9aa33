"""The one-shot through BootNext, on a folder that looks like a UEFI host with /boot on btrfs."""

import errno
import os
import re
from contextlib import suppress

import pytest

from tests.unit.answers import why_not
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.boot_next_host import FOLDER, OURS, block, grub_takes
from tests.unit.loaders.efi_host import MOUNTS, arm, boot_next_node
from tests.unit.loaders.host_folder import (
    OLD,
    SIMPLE,
    PowerCutError,
    power_for,
    reached,
    refused_below,
)
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.efi import (
    LoadOption,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
)
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.status_enums import Outcome, Phase, ProtectionLevel
from trialboot.core.trial.actions import PIN_ACTIONS, ForgetOnce, SecureRollback
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict
from trialboot.host.boot import efi_variables
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.one_shots.carriers import (
    choose_carrier,
    find_installed_alternative_carriers,
)
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.loaders.one_shots.uefi_boot_next import BootNext
from trialboot.readers.uefi_boot_next import describe_efi_boot_next
from trialboot.workers import pin


def armed(root):
    """Make the old kernel the known-good, and boot the newest one once."""
    node, firmware = boot_next_node(root)
    return node, firmware, arm(node)


def test_candidate_is_booted_once_through_second_copy_of_grub(tmp_path):
    node, firmware, _ = armed(tmp_path)
    names = sorted(path.name for path in (tmp_path / FOLDER).iterdir())
    assert names == ["grubx64.efi", "mmx64.efi", "shimx64.efi", "trial.env"]
    assert (tmp_path / FOLDER / "grubx64.efi").read_text() == "grubx64 1"
    assert block(node) == {"trialboot_once": SIMPLE, "trialboot_source": "EFI/debian"}
    assert firmware.next_entry() == OURS
    assert firmware.order() == (0, 1, 2, 1)
    # 2 is in the order though nothing has it: an entry of that number would stand in the order.
    assert firmware.entries()["Boot0003"] == OURS
    assert reached(node) == SIMPLE
    assert describe_efi_boot_next(node.host) == ""


def test_candidate_boots_only_once_even_if_firmware_keeps_bootnext(tmp_path):
    node, firmware, _ = armed(tmp_path)
    grub_takes(node)
    assert firmware.next_entry() == OURS
    assert reached(node) == KNOWN_GOOD


def test_one_shot_is_unknown_but_can_be_cleared_while_esp_is_unmounted(tmp_path):
    """The variable is the firmware's: what it would start lies on a partition out of reach."""
    node, firmware, grub = armed(tmp_path)
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/efi", "/srv"))
    (tmp_path / "boot/efi/EFI").rename(tmp_path / "EFI")
    assert "/boot/efi, which is not mounted: mount it" in grub.state().once_uncertainty
    grub.clear_one_shot()
    assert firmware.get("BootNext") is None
    assert reached(node) == KNOWN_GOOD


def test_unreadable_bootnext_with_unmounted_esp_makes_menu_unknown(tmp_path):
    node, firmware, grub = armed(tmp_path)
    firmware.file("BootNext").unlink()
    firmware.file("BootNext").mkdir()
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/efi", "/srv"))
    assert "not mounted" in BootNext(node.host, "/boot/efi").why_one_shot_uncertain()
    assert isinstance(read_menu(node.host), Unknown)
    with pytest.raises(LoaderError, match="BootNext"):
        grub.clear_one_shot()


@pytest.mark.parametrize(
    ("value", "told"),
    [
        (
            encode_boot_number(1),
            r"starts «Windows Boot Manager» \(Boot0001\) next; «efibootmgr -N»",
        ),
        (encode_boot_number(0x1A), "starts Boot001A next"),
        (b"odd", r"starts something that is not understood \(not two bytes"),
    ],
)
def test_foreign_bootnext_is_neither_cleared_nor_replaced(tmp_path, value, told):
    _, firmware, grub = armed(tmp_path)
    firmware.put("BootNext", value)
    (taken,) = against(grub, OLD)  # nothing is armed until the next boot has used it up
    assert re.match(f"BootNext is taken: the firmware {told}", taken)
    grub.clear_one_shot()
    with pytest.raises(LoaderError, match=f"BootNext is taken: the firmware {told}"):
        grub.boot_once(OLD)
    assert firmware.get("BootNext") == value


def test_trial_entry_added_to_bootorder_by_firmware_is_removed(tmp_path):
    _, firmware, grub = armed(tmp_path)
    firmware.put("BootOrder", encode_boot_order([3, 0, 1, 2, 1]))
    grub.clear_one_shot()
    assert firmware.order() == (0, 1, 2, 1)


def after_a_sound_trial(node):
    """Return the pin worker's request after the newest kernel has proven itself."""
    new = BootSetWithEntry(entry=SIMPLE, boot_set=node.boot_set("6.12.117-amd64"))
    boot, at = BootId("here"), "2026-01-01T00:00:00Z"
    trial = flat_trial(
        phase=Phase.TRIAL,
        known_good=node.boot_set(),
        pinned=True,
        candidate=new,
        running=new,
        boot=boot,
    )
    event = Judgement(at=at, boot=boot, verdict=Verdict(outcome=Outcome.SOUND, reasons=("sound",)))
    todo = step(trial, event, TrialSettings(armed=True)).todo
    return [action for action in todo if isinstance(action, PIN_ACTIONS)]


def test_sound_trial_cleans_up_leftover_bootnext_and_bootorder_entry(tmp_path):
    node, firmware, grub = armed(tmp_path)
    grub_takes(node)
    firmware.put("BootOrder", encode_boot_order([3, 0, 1, 2, 1]))
    assert firmware.next_entry() == OURS
    for action in after_a_sound_trial(node):
        pin.perform_action(node.host, grub, action, {})
        assert reached(node) == KNOWN_GOOD
    assert firmware.get("BootNext") is None
    assert firmware.order() == (0, 1, 2, 1)
    assert not (tmp_path / FOLDER / "trial.env").exists()
    assert grub.state().known_good == node.boot_set("6.12.117-amd64").fingerprint


@pytest.mark.parametrize("cut", range(8))
def test_known_good_boots_after_power_cut_during_cleanup(tmp_path, cut):
    node, firmware, grub = armed(tmp_path)
    grub_takes(node)
    firmware.put("BootOrder", encode_boot_order([3, 0, 1, 2, 1]))
    with suppress(PowerCutError), power_for(cut, tmp_path):
        pin.perform_action(node.host, grub, ForgetOnce(spent=True), {})
    assert reached(node) == KNOWN_GOOD
    assert firmware.next_entry() in {None, OURS}
    pin.perform_action(node.host, grub, ForgetOnce(spent=True), {})
    assert firmware.get("BootNext") is None
    assert firmware.order() == (0, 1, 2, 1)


def test_one_shot_in_grubenv_is_ignored_if_grub_cannot_write_that_file(tmp_path):
    node, _, grub = armed(tmp_path)
    EnvironmentBlock(node.host).set(OLD)
    assert reached(node) == SIMPLE
    for carrier in find_installed_alternative_carriers(node.host, grub.state()):
        carrier.clear_one_shot()
    assert grub.state().once == ""
    assert reached(node) == KNOWN_GOOD


def test_grub_update_invalidates_one_shot_until_grub_copy_is_refreshed(tmp_path):
    node, _, grub = armed(tmp_path)
    (tmp_path / "boot/efi/EFI/debian/grubx64.efi").write_text("grubx64 2")
    assert reached(node) == KNOWN_GOOD
    grub.boot_once(SIMPLE)
    assert (tmp_path / FOLDER / "grubx64.efi").read_text() == "grubx64 2"
    assert reached(node) == SIMPLE


def test_grub_copy_is_replaced_when_host_boots_from_other_efi_path(tmp_path):
    node, firmware, grub = armed(tmp_path)
    node.write("/boot/efi/EFI/BOOT/BOOTX64.EFI", "unsigned grub")
    firmware.put("Boot0001", encode_load_option(LoadOption(description="UEFI Disk")))
    firmware.put("BootCurrent", encode_boot_number(1))
    grub.boot_once(SIMPLE)
    names = sorted(path.name for path in (tmp_path / FOLDER).iterdir())
    assert names == ["BOOTX64.EFI", "trial.env"]
    ours = [o for o in firmware.entries().values() if isinstance(o, LoadOption)]
    assert "/EFI/trialboot/BOOTX64.EFI" in {option.file for option in ours}
    assert reached(node) == SIMPLE


def test_grub_is_copied_from_original_folder_even_during_trial_boot(tmp_path):
    node, firmware, grub = armed(tmp_path)
    firmware.put("BootCurrent", encode_boot_number(3))
    grub.boot_once(OLD)
    assert block(node) == {"trialboot_once": OLD, "trialboot_source": "EFI/debian"}


def test_protection_notes_say_that_bootnext_carries_the_one_shot(tmp_path):
    _, _, grub = armed(tmp_path)
    found = protection_of(grub)
    assert found.level is not ProtectionLevel.NONE
    told = "UEFI's BootNext and a second copy of GRUB on /boot/efi"
    assert f"a candidate is booted once through {told}" in found.notes
    assert against(grub, SIMPLE) == ()


def test_grubenv_is_carrier_when_grub_can_write_it(tmp_path):
    node, _ = boot_next_node(tmp_path)
    node.write("/proc/self/mountinfo", MOUNTS.replace("0:25", "8:1").replace("btrfs", "ext4"))
    carrier = choose_carrier(node.host)
    assert isinstance(carrier, EnvironmentBlock)
    carrier.set(OLD)
    assert (carrier.read_variables(), carrier.menu_script_variables()) == ({"next_entry": OLD}, {})
    carrier.clear_one_shot()
    assert carrier.read_variables() == {}


def drop(path):
    return lambda node, _: (node.root / path).unlink()


def mounts(before, after):
    def harm(node, _):
        assert before in MOUNTS
        node.write("/proc/self/mountinfo", MOUNTS.replace(before, after))

    return harm


def variables_gone(_, firmware):
    for file in firmware.file("x").parent.iterdir():
        file.unlink()


@pytest.mark.parametrize(
    ("harm", "why"),
    [
        (variables_gone, "not started by UEFI"),
        (mounts("/boot/efi rw - vfat", "/boot/other rw - vfat"), "no ESP is mounted"),
        (mounts("vfat /dev/sda1 rw", "vfat /dev/sda1 ro"), "/boot/efi is mounted read-only"),
        (mounts("vfat /dev/sda1 rw", "ext4 /dev/sda1 rw"), "/boot/efi is not an ESP: ext4"),
        (mounts("24 22 8:1", "24 22 9:0"), "/sys/dev/block/9:0 is not there"),
        (drop("run/udev/data/b8:1"), "/run/udev/data/b8:1"),
        (lambda n, _: n.write("/run/udev/data/b8:1", "E:A=b\n"), "udev does not report"),
        (drop("boot/efi/EFI/debian/shimx64.efi"), "no EFI/debian/shimx64.efi"),
        (
            lambda n, _: n.write("/sys/devices/sda/sda1/md/level", "raid1"),
            "neither a plain partition",
        ),
        (lambda _, f: f.put("BootOrder", b"odd"), "BootOrder is not made of pairs"),
    ],
)
def test_unusable_bootnext_gives_reason_and_writes_nothing(tmp_path, harm, why):
    node, firmware = boot_next_node(tmp_path)
    carrier = BootNext(node.host, "/boot/efi")
    assert carrier.why_unusable() == ()
    harm(node, firmware)
    assert why in "; ".join(carrier.why_unusable())
    before = {p: p.read_bytes() for p in tmp_path.rglob("*") if p.is_file()}
    with pytest.raises(LoaderError):
        carrier.set(OLD)
    assert {p: p.read_bytes() for p in tmp_path.rglob("*") if p.is_file()} == before


def test_unreadable_efi_variables_raise_loader_error(tmp_path):
    node, firmware = boot_next_node(tmp_path)
    firmware.file("BootNext").mkdir()
    firmware.file("BootCurrent").unlink()
    firmware.file("BootCurrent").mkdir()
    carrier = BootNext(node.host, "/boot/efi")
    for act in (carrier.clear_one_shot, carrier.remove, lambda: carrier.set(OLD)):
        with pytest.raises(LoaderError, match="Is a directory"):
            act()
    with pytest.raises(LoaderError, match="Is a directory"):
        carrier.read_one_shot_entry_or_raise()


def test_esp_without_space_for_grub_copy_is_rejected(tmp_path):
    node, _ = boot_next_node(tmp_path)
    os.truncate(tmp_path / "boot/efi/EFI/debian/mmx64.efi", 1 << 50 >> 10)
    (why,) = BootNext(node.host, "/boot/efi").why_unusable()
    assert "no room for a copy of GRUB" in why


def test_environment_block_of_wrong_size_is_rejected(tmp_path):
    node, firmware = boot_next_node(tmp_path)
    node.write(f"/{FOLDER}/trial.env", "x" * 1025)
    carrier = BootNext(node.host, "/boot/efi")
    with pytest.raises(LoaderError, match="not a file of 1024 bytes"):
        carrier.set(OLD)
    assert firmware.get("BootNext") is None
    firmware.put("Boot0003", encode_load_option(OURS))
    firmware.put("BootNext", encode_boot_number(3))
    with pytest.raises(LoaderError, match="not a file of 1024 bytes"):
        carrier.read_one_shot_entry_or_raise()


def test_corrupt_environment_block_is_treated_as_empty_and_overwritten(tmp_path):
    node, _, grub = armed(tmp_path)
    node.write(f"/{FOLDER}/trial.env", "garbage")
    assert reached(node) == KNOWN_GOOD
    grub.boot_once(SIMPLE)
    assert reached(node) == SIMPLE


def test_menu_is_unknown_if_environment_block_is_a_symlink(tmp_path):
    node, _, _ = armed(tmp_path)
    (tmp_path / FOLDER / "trial.env").unlink()
    (tmp_path / FOLDER / "trial.env").symlink_to("/etc/passwd")
    assert "trial.env" in why_not(read_menu(node.host))


def test_error_is_raised_if_firmware_silently_ignores_write_to_efi_variable(tmp_path, monkeypatch):
    node, _ = boot_next_node(tmp_path)
    monkeypatch.setattr(os, "write", lambda _, content: len(content))
    with pytest.raises(OSError, match="did not accept"):
        efi_variables.write(node.host, "BootNext", b"12")


@pytest.mark.parametrize("code", [errno.EROFS, errno.ENOSPC, errno.EIO])
@pytest.mark.parametrize("esp", [True, False], ids=["esp", "no-esp"])
def test_unwritable_disk_does_not_block_rollback(tmp_path, code, *, esp):
    """A bad candidate's root went read-only, or it has no vfat: its disk has the fallback."""
    node, firmware, grub = armed(tmp_path)
    grub_takes(node)
    firmware.start()
    mounts = MOUNTS if esp else "".join(MOUNTS.splitlines(keepends=True)[:2])
    state = "ro" if code == errno.EROFS else "rw"
    node.write("/proc/self/mountinfo", mounts.replace("/dev/sda2 rw", f"/dev/sda2 {state}"))
    before = (tmp_path / "boot/trialboot/known-good.sh").read_bytes()
    with refused_below(tmp_path / "boot", code, elsewhere="efi"):
        pin.perform_action(node.host, grub, SecureRollback(node.boot_set()), {})
    assert reached(node) == KNOWN_GOOD
    assert (tmp_path / "boot/trialboot/known-good.sh").read_bytes() == before
