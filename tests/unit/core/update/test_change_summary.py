"""One sentence for a tired admin."""

from dataclasses import replace

import pytest

from trialboot.core.update.change_summary import NOTHING, summarize_changes
from trialboot.core.update.next_boot_change import Change, ChangeKind


def row(kind: ChangeKind, subject: str = "x", before: str = "a", after: str = "b") -> Change:
    """Make a row of which only the kind says what happened."""
    return Change(
        kind=kind, area=kind.area, subject=subject, before=before, after=after, module=subject
    )


def rows(kind: ChangeKind, *subjects: str) -> list[Change]:
    return [row(kind, subject) for subject in subjects]


SWITCH = row(ChangeKind.KERNEL_SWITCHED, "release", "6.1", "6.2")
REBUILT = row(ChangeKind.INITRD_REBUILT)
LINE = row(ChangeKind.COMMAND_LINE)
SENTENCES = {
    "kernel": ([SWITCH], "switches the kernel 6.1 → 6.2."),
    "image": (
        [row(ChangeKind.KERNEL_REBUILT, "image of 6.1")],
        "loads a rebuilt image of 6.1.",
    ),
    "device tree": ([row(ChangeKind.DEVICE_TREE)], "loads another device tree."),
    "a module": (
        [SWITCH, row(ChangeKind.MODULE_MISSING, "vxlan")],
        "switches the kernel 6.1 → 6.2; 1 loaded module is missing from it: vxlan.",
    ),
    "modules": (
        [SWITCH, *rows(ChangeKind.MODULE_MISSING, "ice", "vrf", "c", "d")],
        "switches the kernel 6.1 → 6.2; 4 loaded modules are missing from it: ice, vrf, c, …",
    ),
    "modules alone": (
        rows(ChangeKind.MODULE_MISSING, "a", "b", "c"),
        "changes what is listed below; 3 loaded modules are missing from it: a, b, c.",
    ),
    "module tree": (
        [row(ChangeKind.MODULE_FILES)],
        "loads other module files.",
    ),
    "a module with another name": (
        [SWITCH, row(ChangeKind.MODULE_RENAMED)],
        "switches the kernel 6.1 → 6.2.",
    ),
    "unread modules": (
        [row(ChangeKind.MODULES_NOT_KNOWN)],
        "may lack modules that are loaded now (not known).",
    ),
    "a driver": ([row(ChangeKind.DRIVER_SWITCHED)], "switches the driver of 1 device."),
    "no driver": (
        [row(ChangeKind.DRIVER_SWITCHED), row(ChangeKind.DRIVER_MISSING)],
        "has no driver for 1 device.",
    ),
    "unused firmware": (
        [row(ChangeKind.FIRMWARE_UNUSED)],
        "changes 1 firmware file (none that a loaded module names).",
    ),
    "used firmware": (
        [row(ChangeKind.FIRMWARE_USED, "mellanox/a.bin")],
        "changes 1 firmware file (mellanox/a.bin) that this host uses.",
    ),
    "some used firmware": (
        [row(ChangeKind.FIRMWARE_USED, "mellanox/a.bin"), row(ChangeKind.FIRMWARE_UNUSED)],
        "changes 2 firmware files, of which this host uses 1 file (mellanox/a.bin).",
    ),
    "much used firmware": (
        rows(ChangeKind.FIRMWARE_USED, *"abcd"),
        "changes 4 firmware files (a, b, c, …) that this host uses.",
    ),
    "firmware, not known whether used": (
        rows(ChangeKind.FIRMWARE_NOT_KNOWN, "a", "b"),
        "changes 2 firmware files (which of them this host uses is not known).",
    ),
    "initrd": ([REBUILT], "loads a changed initrd."),
    "a stale initrd": (
        [row(ChangeKind.INITRD_STALE)],
        "loads an initrd that is older than its parts.",
    ),
    "no initrd": ([row(ChangeKind.INITRD_MISSING)], "has no initrd."),
    "left out": ([row(ChangeKind.INITRD_LEFT_OUT)], "is started without its initrd."),
    "a damaged initrd": (
        [replace(row(ChangeKind.INITRD_DAMAGED), after="empty")],
        "loads an initrd that is empty.",
    ),
    "firmware that is asked for": (
        [SWITCH, row(ChangeKind.FIRMWARE_MISSING, "a.bin")],
        "switches the kernel 6.1 → 6.2; firmware that it asks for is missing: a.bin.",
    ),
    "microcode": ([row(ChangeKind.MICROCODE)], "loads other CPU microcode."),
    "command line": ([LINE], "changes the kernel command line."),
    "an option": ([row(ChangeKind.OPTION_CHANGED)], "changes what is listed below."),
    "options that are lost": (
        [*rows(ChangeKind.OPTION_LOST, "BPF", "VXLAN"), row(ChangeKind.OPTION_CHANGED)],
        "lacks 2 kernel options that a CNI may need (BPF, VXLAN).",
    ),
    "another version of a module": (
        [row(ChangeKind.MODULE_VERSION, "zfs")],
        "loads another version of zfs.",
    ),
    "modules that are not signed": (
        [SWITCH, row(ChangeKind.MODULE_REJECTED, "zfs"), row(ChangeKind.MODULE_UNSIGNED)],
        "switches the kernel 6.1 → 6.2; 1 loaded module is not signed as it demands: zfs.",
    ),
    "two modules that are not signed": (
        rows(ChangeKind.MODULE_REJECTED, "a", "b"),
        "changes what is listed below; 2 loaded modules are not signed as it demands: a, b.",
    ),
    "devices": (
        rows(ChangeKind.DEVICE_FIRMWARE, "a", "b"),
        "activates firmware that waits in 2 devices.",
    ),
    "settings": (
        rows(ChangeKind.SETTING, "a", "b"),
        "changes 2 settings.",
    ),
    "dkms": (
        [SWITCH, row(ChangeKind.DKMS_NOT_BUILT, "zfs")],
        "switches the kernel 6.1 → 6.2; dkms has not built zfs for it.",
    ),
    "a newer dkms": ([row(ChangeKind.DKMS_VERSION)], "changes what is listed below."),
    "kexec": (
        [row(ChangeKind.KEXEC_STAGED)],
        ("changes nothing; but a kernel is staged for kexec, and a reboot may start that one."),
    ),
    "a one-shot": (
        [SWITCH, row(ChangeKind.ONE_SHOT, after="«Linux 6.0»")],
        "switches the kernel 6.1 → 6.2; but «Linux 6.0» boots once before that.",
    ),
    "another loader": (
        [SWITCH, row(ChangeKind.BOOT_NEXT, after="Boot0003 «Windows»")],
        (
            "switches the kernel 6.1 → 6.2; "
            "but UEFI starts Boot0003 «Windows» first, not this loader."
        ),
    ),
    "three things": (
        [SWITCH, REBUILT, LINE],
        (
            "switches the kernel 6.1 → 6.2, loads a changed initrd "
            "and changes the kernel command line."
        ),
    ),
}


@pytest.mark.parametrize(("changes", "words"), SENTENCES.values(), ids=SENTENCES)
def test_changes_are_summarized_in_one_sentence(changes: list[Change], words: str) -> None:
    assert summarize_changes(changes) == f"The next boot {words}"


def test_empty_change_list_is_summarized_as_no_change() -> None:
    assert summarize_changes([]) == NOTHING == "The next boot changes nothing."


def test_name_of_each_change_kind_starts_with_its_area() -> None:
    for kind in ChangeKind:
        if kind is not ChangeKind.NOT_RECORDED:
            assert str(kind).startswith(f"{kind.area}.")
