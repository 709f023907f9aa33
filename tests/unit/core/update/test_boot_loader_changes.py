"""What the next boot changes before any kernel runs: boot loaders, their modules, signatures."""

from dataclasses import replace

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.boot_loader_changes import (
    boot_program_changes,
    changes_for_unsigned_kernel,
)
from trialboot.core.update.boot_loader_programs import (
    BootProgram,
    BootPrograms,
    GrubModules,
    SignedKernels,
)
from trialboot.core.update.compare_boots import list_failed_pre_checks
from trialboot.core.update.next_boot_change import ChangeKind

BLIND = Unknown("no permission")
MODULES = GrubModules(folder="/boot/grub/i386-pc", content="normal 1", build="build 1")
NEW_MODULES = replace(MODULES, content="normal 2", build="build 2")
SDA = BootProgram(place="/dev/sda", content="image 1", build="build 1")
NEW_SDA = replace(SDA, content="image 2", build="build 2")
SDB = replace(SDA, place="/dev/sdb")
BIOS = BootPrograms(programs=(SDA,), modules=MODULES)

ESP = "/boot/efi/EFI/debian"
LEVEL = "sbat,1,2024010900\nshim,4\ngrub,3\n"
STRICTER = "sbat,1,2025021800\nshim,4\ngrub,5\n"
SHIM = BootProgram(
    place=f"{ESP}/shimx64.efi",
    content="shim 1",
    version="15.8",
    generations=(("shim", 4),),
    revokes=LEVEL,
)
NEW_SHIM = replace(SHIM, content="shim 2", version="16.1", revokes=STRICTER)
GRUB = BootProgram(
    place=f"{ESP}/grubx64.efi", content="grub 1", version="2.06-3", generations=(("grub", 4),)
)
NEW_GRUB = replace(GRUB, content="grub 2", version="2.06-13", generations=(("grub", 5),))
SIGNED = BootPrograms(programs=(SHIM, GRUB), is_verified=True, revoked=LEVEL)


MISFIT = ("of the build of its modules", "of another build than its modules")
ODD = replace(BIOS, modules=replace(MODULES, build="build 0"))
RAID = replace(BIOS, programs=(SDA, SDB))
REPLACED_SHIM = (f"{ESP}/shimx64.efi", "15.8", "16.1", "caution")
REPLACED_GRUB = (f"{ESP}/grubx64.efi", "2.06-3", "2.06-13", "caution")
CHANGES = {
    "what this boot started with": (ODD, ODD, []),
    "what this boot started with, by UEFI": (SIGNED, SIGNED, []),
    "what is there cannot be read": (BIOS, BLIND, []),
    "what started cannot be read": (BLIND, BIOS, []),
    "nobody saw a misfit start": (
        *(BLIND, replace(BIOS, modules=NEW_MODULES)),
        [("GRUB on /dev/sda", *MISFIT, "danger")],
    ),
    "GRUB and its modules were installed together": (
        *(BIOS, BootPrograms(programs=(NEW_SDA,), modules=NEW_MODULES)),
        [("GRUB on /dev/sda", "as before", "replaced", "caution")],
    ),
    "an odd pair has started this boot, and another disk got a new GRUB": (
        *(ODD, replace(ODD, programs=(SDA, replace(NEW_SDA, place="/dev/sdb")))),
        [("GRUB on /dev/sdb", *MISFIT, "caution")],
    ),
    "the host has given up GRUB": (BIOS, BootPrograms(), []),
    "a disk of a RAID was replaced, and nobody has installed GRUB on it": (
        *(RAID, BIOS),
        [("GRUB on /dev/sdb", "there", "gone", "caution")],
    ),
    "a new shim revokes GRUB where nobody verifies": (
        *(SIGNED, replace(SIGNED, programs=(NEW_SHIM, GRUB), is_verified=False)),
        [REPLACED_SHIM],
    ),
    "a new shim came with its GRUB": (
        *(SIGNED, replace(SIGNED, programs=(NEW_SHIM, NEW_GRUB))),
        [REPLACED_SHIM, REPLACED_GRUB],
    ),
    "a shim sets no level that revokes itself": (
        SIGNED,
        replace(
            SIGNED, programs=(replace(NEW_SHIM, generations=(("shim", 3),)), GRUB), revoked=""
        ),
        [REPLACED_SHIM],
    ),
    "shim is without the GRUB beside it": (
        *(SIGNED, replace(SIGNED, programs=(SHIM,))),
        [(f"{ESP}/grubx64.efi", "there", "gone", "danger")],
    ),
    "the ESP is not mounted any more": (SIGNED, replace(SIGNED, programs=()), []),
    "nobody starts shim any more": (SIGNED, replace(SIGNED, programs=(GRUB,)), []),
}


@pytest.mark.parametrize(("then", "now", "told"), CHANGES.values(), ids=CHANGES)
def test_boot_loader_binaries_changed_since_boot_are_reported(
    then: BootPrograms | Unknown,
    now: BootPrograms | Unknown,
    told: list[tuple[str, str, str, str]],
) -> None:
    found = boot_program_changes(then, now)
    assert [(r.subject, r.before, r.after, str(r.risk)) for r in found] == told


# --- GRUB and its modules -----------------------------------------------------------------------


def test_mismatch_of_grub_image_and_modules_raises_objection_with_remedy() -> None:
    now = replace(BIOS, modules=NEW_MODULES)
    (row,) = boot_program_changes(BIOS, now)
    assert (row.subject, row.before, row.after) == ("GRUB on /dev/sda", *MISFIT)
    (why,) = list_failed_pre_checks([row])
    assert why.startswith("GRUB on /dev/sda is of another build than its modules: ")
    assert "«grub-install /dev/sda»" in why


def test_outdated_grub_on_one_raid_disk_is_rated_caution() -> None:
    """grub-install reached one disk of a RAID1."""
    then = replace(BIOS, programs=(SDA, SDB))
    now = BootPrograms(programs=(NEW_SDA, SDB), modules=NEW_MODULES)
    found = list(boot_program_changes(then, now))
    assert [(row.subject, str(row.risk)) for row in found] == [
        ("GRUB on /dev/sdb", "caution"),
        ("GRUB on /dev/sda", "caution"),
    ]
    assert list_failed_pre_checks(found) == ()


WITHOUT_IMAGE = {
    "both stay": (SDA, "normal 1", False),
    "only the modules were replaced": (SDA, "normal 2", True),
    "both were replaced": (NEW_SDA, "normal 2", False),
}


@pytest.mark.parametrize(
    ("program", "content", "is_misfit"), WITHOUT_IMAGE.values(), ids=WITHOUT_IMAGE
)
def test_without_core_img_mismatch_is_inferred_from_changed_grub_modules(
    program: BootProgram,
    content: str,
    is_misfit: bool,
) -> None:
    then = replace(BIOS, modules=replace(MODULES, build=""))
    now = BootPrograms(programs=(program,), modules=GrubModules(folder="/x", content=content))
    found = [row.kind for row in boot_program_changes(then, now)]
    assert (ChangeKind.GRUB_MISFIT in found) is is_misfit
    assert list(boot_program_changes(BLIND, now)) == []


@pytest.mark.parametrize(
    ("folder", "place", "command"),
    [
        ("/boot/grub2/i386-pc", "/dev/sda", "grub2-install /dev/sda"),
        ("/boot/grub/x86_64-efi", f"{ESP}/grubx64.efi", "grub-install"),
    ],
)
def test_advised_grub_install_command_matches_distribution_and_platform(
    folder: str, place: str, command: str
) -> None:
    now = BootPrograms(
        programs=(replace(SDA, place=place),), modules=replace(NEW_MODULES, folder=folder)
    )
    (row,) = boot_program_changes(BLIND, now)
    assert f"run «{command}»" in row.why
    damaged = replace(now, programs=(replace(SDA, place=place, damage="cut short"),))
    assert all(f"run «{command}»" in row.why for row in boot_program_changes(BLIND, damaged))


def test_overwritten_boot_sector_is_rated_danger() -> None:
    (row,) = boot_program_changes(BIOS, replace(BIOS, programs=()))
    assert (row.subject, row.after, str(row.risk)) == ("GRUB on /dev/sda", "gone", "danger")
    assert "«grub-install /dev/sda»" in row.why


# --- programs on the ESP ------------------------------------------------------------------------


def test_replaced_shim_is_reported_with_both_versions() -> None:
    newer = replace(NEW_SHIM, revokes=LEVEL)
    (row,) = boot_program_changes(SIGNED, replace(SIGNED, programs=(newer, GRUB)))
    assert (row.kind, row.subject, row.before, row.after, str(row.risk)) == (
        *(ChangeKind.LOADER_REPLACED, f"{ESP}/shimx64.efi", "15.8", "16.1"),
        "caution",
    )
    assert "trialboot cannot undo it" in row.why


@pytest.mark.parametrize("version", ["", "15.8"])
def test_changed_shim_is_reported_as_replaced_if_version_is_same_or_missing(version: str) -> None:
    newer = replace(SHIM, content="shim 2", version=version)
    (row,) = boot_program_changes(SIGNED, replace(SIGNED, programs=(newer, GRUB)))
    assert (row.before, row.after) == ("as before", "replaced")


def test_new_shim_that_revokes_current_grub_is_rated_danger() -> None:
    now = replace(SIGNED, programs=(NEW_SHIM, GRUB))
    found = list(boot_program_changes(SIGNED, now))
    assert [(r.subject, r.before, r.after, str(r.risk)) for r in found] == [
        (f"{ESP}/grubx64.efi", "accepted", "revoked (grub 4, not 5)", "danger"),
        (f"{ESP}/shimx64.efi", "15.8", "16.1", "caution"),
    ]
    assert len(list_failed_pre_checks(found)) == 1


def test_truncated_loader_on_esp_is_objection() -> None:
    cut = replace(GRUB, content="grub", damage="cut short", version="", generations=())
    found = list(boot_program_changes(SIGNED, replace(SIGNED, programs=(SHIM, cut))))
    assert [(r.subject, r.before, r.after, str(r.risk)) for r in found] == [
        (f"{ESP}/grubx64.efi", "whole", "cut short", "danger")
    ]
    (why,) = list_failed_pre_checks(found)
    assert "make room" in why


# --- the kernel ---------------------------------------------------------------------------------


def test_unsigned_kernel_is_objection_if_running_kernel_is_signed() -> None:
    unsigned = SignedKernels(running=True, following=False)
    (row,) = changes_for_unsigned_kernel(unsigned, "6.2-new")
    assert (row.subject, row.before, row.after, str(row.risk)) == (
        *("image of 6.2-new", "signed", "not signed"),
        "danger",
    )
    assert list_failed_pre_checks([row]) == (f"image of 6.2-new is not signed: {row.why}",)


@pytest.mark.parametrize(
    "kernels",
    [
        None,
        SignedKernels(running=True, following=True),
        SignedKernels(running=False, following=False),
    ],
)
def test_nothing_is_reported_if_kernel_signing_is_unchanged_or_unchecked(
    kernels: SignedKernels | None,
) -> None:
    assert list(changes_for_unsigned_kernel(kernels, "6.2-new")) == []
