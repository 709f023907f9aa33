"""One sentence for a tired admin."""

from dataclasses import replace

import pytest

from trialboot.core.update.change import Change, Kind
from trialboot.core.update.change_summary import NOTHING, summarize_changes


def row(kind: Kind, subject: str = "x", before: str = "a", after: str = "b") -> Change:
    """Make a row of which only the kind says what happened."""
    return Change(
        kind=kind, area=kind.area, subject=subject, before=before, after=after, module=subject
    )


def rows(kind: Kind, *subjects: str) -> list[Change]:
    return [row(kind, subject) for subject in subjects]


SWITCH = row(Kind.KERNEL_SWITCHED, "release", "6.1", "6.2")
REBUILT = row(Kind.INITRD_REBUILT)
LINE = row(Kind.COMMAND_LINE)
SENTENCES = {
    "kernel": ([SWITCH], "switches the kernel 6.1 → 6.2."),
    "image": (
        [row(Kind.KERNEL_REBUILT, "image of 6.1")],
        "loads a rebuilt image of 6.1.",
    ),
    "device tree": ([row(Kind.DEVICE_TREE)], "loads another device tree."),
    "a module": (
        [SWITCH, row(Kind.MODULE_MISSING, "vxlan")],
        "switches the kernel 6.1 → 6.2; 1 loaded module is missing from it: vxlan.",
    ),
    "modules": (
        [SWITCH, *rows(Kind.MODULE_MISSING, "ice", "vrf", "c", "d")],
        "switches the kernel 6.1 → 6.2; 4 loaded modules are missing from it: ice, vrf, c, …",
    ),
    "modules alone": (
        rows(Kind.MODULE_MISSING, "a", "b", "c"),
        "changes what is listed below; 3 loaded modules are missing from it: a, b, c.",
    ),
    "module tree": (
        [row(Kind.MODULE_FILES)],
        "loads other module files.",
    ),
    "a module with another name": (
        [SWITCH, row(Kind.MODULE_RENAMED)],
        "switches the kernel 6.1 → 6.2.",
    ),
    "unread modules": (
        [row(Kind.MODULES_NOT_KNOWN)],
        "may lack modules that are loaded now (not known).",
    ),
    "a driver": ([row(Kind.DRIVER_SWITCHED)], "switches the driver of 1 device."),
    "no driver": (
        [row(Kind.DRIVER_SWITCHED), row(Kind.DRIVER_MISSING)],
        "has no driver for 1 device.",
    ),
    "unused firmware": (
        [row(Kind.FIRMWARE_UNUSED)],
        "changes 1 firmware file (none that a loaded module names).",
    ),
    "used firmware": (
        [row(Kind.FIRMWARE_USED, "mellanox/a.bin")],
        "changes 1 firmware file (mellanox/a.bin) that this host uses.",
    ),
    "some used firmware": (
        [row(Kind.FIRMWARE_USED, "mellanox/a.bin"), row(Kind.FIRMWARE_UNUSED)],
        "changes 2 firmware files, of which this host uses 1 file (mellanox/a.bin).",
    ),
    "much used firmware": (
        rows(Kind.FIRMWARE_USED, *"abcd"),
        "changes 4 firmware files (a, b, c, …) that this host uses.",
    ),
    "firmware, not known whether used": (
        rows(Kind.FIRMWARE_NOT_KNOWN, "a", "b"),
        "changes 2 firmware files (which of them this host uses is not known).",
    ),
    "initrd": ([REBUILT], "loads a changed initrd."),
    "a stale initrd": (
        [row(Kind.INITRD_STALE)],
        "loads an initrd that is older than its parts.",
    ),
    "no initrd": ([row(Kind.INITRD_MISSING)], "has no initrd."),
    "left out": ([row(Kind.INITRD_LEFT_OUT)], "is started without its initrd."),
    "a damaged initrd": (
        [replace(row(Kind.INITRD_DAMAGED), after="empty")],
        "loads an initrd that is empty.",
    ),
    "firmware that is asked for": (
        [SWITCH, row(Kind.FIRMWARE_MISSING, "a.bin")],
        "switches the kernel 6.1 → 6.2; firmware that it asks for is missing: a.bin.",
    ),
    "microcode": ([row(Kind.MICROCODE)], "loads other CPU microcode."),
    "command line": ([LINE], "changes the kernel command line."),
    "an option": ([row(Kind.OPTION_CHANGED)], "changes what is listed below."),
    "options that are lost": (
        [*rows(Kind.OPTION_LOST, "BPF", "VXLAN"), row(Kind.OPTION_CHANGED)],
        "lacks 2 kernel options that a CNI may need (BPF, VXLAN).",
    ),
    "another version of a module": (
        [row(Kind.MODULE_VERSION, "zfs")],
        "loads another version of zfs.",
    ),
    "modules that are not signed": (
        [SWITCH, row(Kind.MODULE_REJECTED, "zfs"), row(Kind.MODULE_UNSIGNED)],
        "switches the kernel 6.1 → 6.2; 1 loaded module is not signed as it demands: zfs.",
    ),
    "two modules that are not signed": (
        rows(Kind.MODULE_REJECTED, "a", "b"),
        "changes what is listed below; 2 loaded modules are not signed as it demands: a, b.",
    ),
    "devices": (
        rows(Kind.DEVICE_FIRMWARE, "a", "b"),
        "activates firmware that waits in 2 devices.",
    ),
    "settings": (
        rows(Kind.SETTING, "a", "b"),
        "changes 2 settings.",
    ),
    "dkms": (
        [SWITCH, row(Kind.DKMS_NOT_BUILT, "zfs")],
        "switches the kernel 6.1 → 6.2; dkms has not built zfs for it.",
    ),
    "a newer dkms": ([row(Kind.DKMS_VERSION)], "changes what is listed below."),
    "kexec": (
        [row(Kind.KEXEC_STAGED)],
        ("changes nothing; but a kernel is staged for kexec, and a reboot may start that one."),
    ),
    "a one-shot": (
        [SWITCH, row(Kind.ONE_SHOT, after="«Linux 6.0»")],
        "switches the kernel 6.1 → 6.2; but «Linux 6.0» boots once before that.",
    ),
    "another loader": (
        [SWITCH, row(Kind.BOOT_NEXT, after="Boot0003 «Windows»")],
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
    for kind in Kind:
        if kind is not Kind.NOT_RECORDED:
            assert str(kind).startswith(f"{kind.area}.")
