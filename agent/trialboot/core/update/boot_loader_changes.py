"""Lists what the next boot changes before any kernel runs. No trial can cover that."""

from collections.abc import Iterator
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.sbat import select_newer_sbat_level, why_revoked
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.boot_loader_programs import (
    BootProgram,
    BootPrograms,
    GrubModules,
    SignedKernels,
)
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change

_NO_FALLBACK: Final = "the known-good needs it too"


def boot_program_changes(
    then: BootPrograms | Unknown, now: BootPrograms | Unknown
) -> Iterator[Change]:
    """Compare what started before this boot's kernel with what is on disk now.

    This boot has proven every program that has not changed since.
    """
    if isinstance(now, Unknown) or then == now:
        return
    before = {} if isinstance(then, Unknown) else {each.place: each for each in then.programs}
    broken = [
        *_changes_for_missing_programs(then, now),
        *_changes_for_damaged_programs(now),
        *_changes_for_revoked_programs(now),
        *_changes_for_mismatched_grub(then, now),
    ]
    yield from broken
    reported = {row.subject for row in broken}
    for program in now.programs:
        old, name = before.get(program.place), _program_display_name(program)
        if old and old.content != program.content and name not in reported:
            yield _change_for_replaced_program(old, program)


def changes_for_unsigned_kernel(kernels: SignedKernels | None, release: str) -> Iterator[Change]:
    """Yield a danger if the next kernel has no signature, unless none is required (None)."""
    if kernels and kernels.running and not kernels.following:
        why = "Secure Boot does not start it: install the signed package of this kernel"
        what = (f"image of {release}", "signed", "not signed")
        yield make_change(ChangeKind.KERNEL_UNSIGNED, *what, ChangeRisk.DANGER, why)


def _program_display_name(program: BootProgram) -> str:
    """Return a program's display name: `GRUB on DISK`, or the path of its file."""
    return f"GRUB on {program.place}" if program.is_in_boot_sectors else program.place


def _change_for_replaced_program(old: BootProgram, new: BootProgram) -> Change:
    versions = (old.version, new.version)
    has_versions = all(versions) and old.version != new.version
    why = "it starts before any trial: trialboot cannot undo it"
    what = versions if has_versions else ("as before", "replaced")
    return make_change(ChangeKind.LOADER_REPLACED, _program_display_name(new), *what, why=why)


def _changes_for_missing_programs(
    then: BootPrograms | Unknown, now: BootPrograms
) -> Iterator[Change]:
    """Yield each GRUB that is gone: a boot sector was overwritten, or a file removed.

    If no file is left, the ESP may only be unmounted. If GRUB's modules are gone, the host may
    have switched to another boot loader.
    """
    if isinstance(then, Unknown) or (then.modules and not now.modules):
        return
    left = {program.place for program in now.programs}
    for program in then.programs:
        # A missing file counts only if the first program remains: otherwise the chain is unknown.
        is_certain = not left if program.is_in_boot_sectors else then.programs[0].place in left
        if program.place not in left and (is_certain or program.is_in_boot_sectors):
            why = f"{_NO_FALLBACK}: run «{_grub_install_command(program, now.modules)}»"
            risk = ChangeRisk.DANGER if is_certain else ChangeRisk.CAUTION
            yield make_change(
                ChangeKind.LOADER_DAMAGED,
                _program_display_name(program),
                "there",
                "gone",
                risk,
                why,
            )


def _changes_for_damaged_programs(now: BootPrograms) -> Iterator[Change]:
    for program in now.programs:
        if program.damage:
            installer = _grub_install_command(program, now.modules)
            why = f"{_NO_FALLBACK}: make room on its partition, and run «{installer}»"
            what = (program.place, "whole", program.damage)
            yield make_change(ChangeKind.LOADER_DAMAGED, *what, ChangeRisk.DANGER, why)


def _changes_for_revoked_programs(now: BootPrograms) -> Iterator[Change]:
    """Yield each program that shim will refuse, by the level that applies when it starts."""
    if not now.is_verified:
        return
    level = now.revoked
    for program in now.programs:
        # shim does not set a level that would revoke itself.
        if program.revokes and not why_revoked(program.revokes, program.generations):
            level = select_newer_sbat_level(level, program.revokes)
    for program in now.programs:
        if refused := why_revoked(level, program.generations):
            installer = _grub_install_command(program, now.modules)
            why = f"{_NO_FALLBACK}: update the signed GRUB and shim, and run «{installer}»"
            what = (program.place, "accepted", f"revoked ({refused})")
            yield make_change(ChangeKind.LOADER_REVOKED, *what, ChangeRisk.DANGER, why)


# --- GRUB and its modules -----------------------------------------------------------------------


def _changes_for_mismatched_grub(
    then: BootPrograms | Unknown, now: BootPrograms
) -> Iterator[Change]:
    """Yield each GRUB from a different build than its modules: most such pairs show no menu.

    It is unknown which disk a BIOS starts, so failure is certain only if no GRUB matches.
    """
    modules = now.modules
    if modules is None:
        return
    loading = [program for program in now.programs if program.build]
    misfits = [
        program for program in loading if not _grub_image_matches_modules(program, modules, then)
    ]
    is_certain = len(misfits) == len(loading)
    for program in misfits:
        why = (
            "most such pairs stop before the menu: run "
            f"«{_grub_install_command(program, modules)}»"
        )
        what = (
            _program_display_name(program),
            "of the build of its modules",
            "of another build than its modules",
        )
        risk = ChangeRisk.DANGER if is_certain else ChangeRisk.CAUTION
        yield make_change(ChangeKind.GRUB_MISFIT, *what, risk, why)


def _grub_image_matches_modules(
    program: BootProgram, modules: GrubModules, then: BootPrograms | Unknown
) -> bool:
    if program.build == modules.build:
        return True
    if isinstance(then, Unknown) or then.modules is None:
        return not modules.build
    had_it = any(old.content == program.content for old in then.programs)
    has_same_modules = then.modules.content == modules.content
    is_proven = had_it and has_same_modules
    # Without the modules' own image, a mismatch is certain only for an unchanged GRUB.
    return is_proven if modules.build else is_proven or not had_it


def _grub_install_command(program: BootProgram, modules: GrubModules | None) -> str:
    """Return the command that reinstalls GRUB: some distributions call it grub2-install."""
    is_grub2 = modules is not None and modules.folder.startswith("/boot/grub2/")
    name = "grub2-install" if is_grub2 else "grub-install"
    return f"{name} {program.place}" if program.is_in_boot_sectors else name
