"""Infers what happened to a one-shot or a default from the marks that later boots have left.

The running boot shows only how the last start ended. Each boot therefore leaves a mark as soon as
it can write, so a candidate that came up is known, whatever ended it. Each shutdown records what
the boot loader was set to start.

A shutdown also records what would boot after the one-shot. A candidate's kernel may lack the
module for the file system that holds the boot loader's files. In that case nothing can read them,
but nothing can have changed them either, so a restart boots what the shutdown recorded.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.formats.kernel_command_line import get_argument_value, normalize_command_line
from trialboot.core.menus.booted_entry import (
    boot_image_path,
    possible_booted_entries,
    was_booted_from_known_good_entry,
)
from trialboot.core.menus.menu import INSTEAD_WORD, KEXEC, KNOWN_GOOD, Menu
from trialboot.core.menus.systemd_boot import OURS
from trialboot.core.timestamp import Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class BootMarker:
    """The record that a boot writes about itself before anything else can fail."""

    boot: BootId
    at: Timestamp
    release: str
    command_line: str
    selected: str = ""
    """The entry that systemd-boot says it has started; empty with other loaders."""
    needed_by: str = ""
    """The other work that needed this boot, such as `an offline update`; or empty."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PredictedBoot:
    """What the boot loader was set to start when the machine went down."""

    STORED_AS: ClassVar[str] = "Foretold"

    boot: BootId
    """The boot that ended."""
    entry: EntryId
    once: bool
    """It was a one-shot, and not the default."""
    missed: int = 0
    """How many consecutive earlier starts did not boot the default, for no known reason."""
    behind: Fingerprint | None = None
    """The known-good, if it boots after the one-shot; None if that was not certain."""
    partitions: tuple[str, ...] = ()
    """Where menu and kept boot sets were mounted; empty if both are on the root file system."""


def parse_boot_marker(text: str, boot: BootId, at: Timestamp) -> BootMarker | Unknown:
    """Parse a mark of packaging/node/boot/leave-mark. Without its last line it is invalid."""
    lines = text.split("\n")
    if lines[-2:] != ["end", ""]:
        return Unknown("the mark was cut short")
    values = {key: value for key, _, value in (line.partition("=") for line in lines)}
    selected = values.get("selected", "")
    return BootMarker(
        boot=boot,
        at=at,
        release=" ".join(values.get("version", "").split()[2:3]),
        command_line=values.get("line", ""),
        selected=KNOWN_GOOD if selected.lower() == OURS else selected,
        needed_by=values.get("need", ""),
    )


def find_maintenance_that_used_a_boot(marks: Sequence[BootMarker]) -> str:
    """Return the other work that has used a boot since the last one-shot was set; or empty."""
    return next((mark.needed_by for mark in marks if mark.needed_by), "")


def why_one_shot_skipped(marks: Sequence[BootMarker]) -> str:
    """Return why the boot loader started the known-good in place of a one-shot; or empty."""
    words = (
        get_argument_value(m.command_line, INSTEAD_WORD)
        for m in marks
        if _is_mark_from_known_good(m)
    )
    return next((word for word in words if isinstance(word, str)), "")


def has_candidate_booted(marks: Sequence[BootMarker], candidate: BootSet) -> bool:
    """Return whether a boot of the candidate has left a mark."""
    return any(
        mark.release == candidate.release
        and normalize_command_line(mark.command_line) == candidate.command_line
        and not _is_mark_from_known_good(mark)
        for mark in marks
    )


def _is_mark_from_known_good(mark: BootMarker) -> bool:
    return was_booted_from_known_good_entry(mark.command_line, mark.selected) is True


def find_evidence_of_other_boot_menu(
    foretold: PredictedBoot, menu: Menu, command_line: str
) -> str:
    """Return evidence from this boot that the boot loader follows another menu; or empty.

    A single unexpected entry may be a person's choice. But nobody can pick an entry that is not in
    the menu, and a boot loader always clears a one-shot that it has read.
    """
    if foretold.once:
        by_linux = menu.carrier is not None and menu.carrier.kind == KEXEC
        still_there = menu.once == foretold.entry and not by_linux
        seen = f"«{foretold.entry}» was to boot once, and still is" if still_there else ""
    elif (
        foretold.entry == KNOWN_GOOD
        and was_booted_from_known_good_entry(command_line, menu.booted) is False
    ):
        seen = _describe_unexpected_boot(foretold, menu, command_line)
    else:
        seen = ""
    if not seen:
        return ""
    return (
        f"the boot loader seems to read another menu than this host shows: {seen}. Look for a "
        "second disk, a second ESP or a menu on it («efibootmgr -v»)"
    )


def _describe_unexpected_boot(foretold: PredictedBoot, menu: Menu, command_line: str) -> str:
    """Return what has started instead of the known-good, unless somebody may have picked it."""
    runs = possible_booted_entries(menu, command_line)
    if isinstance(runs, Unknown):
        # If the entry exists, somebody edited its command line, at the console or in the file.
        is_there = _menu_has_running_kernel(menu, command_line)
        return "" if is_there else f"the known-good was to boot, and {runs.why}"
    times = foretold.missed + 1
    often = f"the known-good was to boot, and «{runs[0]}» did, {times} times in a row"
    return often if foretold.missed else ""


def _menu_has_running_kernel(menu: Menu, command_line: str) -> bool:
    """Return whether a menu entry starts the running kernel, with any arguments."""
    image = boot_image_path(command_line)
    return any(image == entry.kernel or menu.booted == entry.id for entry in menu.entries)


def why_default_unconfirmed_at_shutdown(
    foretold: PredictedBoot | None, good: BootSet | None, boot: BootId, marked: Collection[BootId]
) -> str:
    """Return why the last shutdown does not vouch for a restart into the known-good; or empty.

    It vouches for one restart only. `marked` are the boots that left a mark, and this boot must be
    the only one: if a restart did not lead to the known-good, the next boot finds two marks. A
    disk that cannot store a mark cannot store the record of the rollback either.
    """
    if foretold is None or good is None or foretold.behind != good.fingerprint:
        return "the last shutdown has not seen that the known-good is the default"
    if set(marked) != {boot}:
        return "this may not be the first boot since the last shutdown was seen"
    return ""


def count_missed_default_boots(foretold: PredictedBoot | None, ran: EntryId | None) -> int:
    """Return how many consecutive starts have missed the default, including this one."""
    if foretold is None or ran is None or foretold.once or ran == foretold.entry:
        return 0
    return foretold.missed + 1
