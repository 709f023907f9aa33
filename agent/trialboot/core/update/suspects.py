"""Names what a failed boot set changed, and finds the changes that a kernel's message names."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.core.failure_cause import KERNEL_REPORTS
from trialboot.core.formats.kernel_command_line import find_removed_arguments, without_argument
from trialboot.core.status_enums import ChangeArea, ChangeRisk
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change
from trialboot.core.update.part import Part, PartKind, mask_command_line, parse_part, select_parts

_AREAS: Final = (
    *(
        ChangeArea.KERNEL,
        ChangeArea.COMMAND_LINE,
        ChangeArea.MICROCODE,
        ChangeArea.FIRMWARE,
        ChangeArea.DKMS,
        ChangeArea.MODULES,
    ),
    ChangeArea.INITRD,
)
"""The parts of a boot set, in the order in which they are named."""
_UNNAMED: Final = "files"
"""The subject of a tree whose changed files are not known."""
_PANIC: Final = "panic"
_BLACKLISTS: Final = ("module_blacklist", "modprobe.blacklist", "rd.driver.blacklist")


@dataclass(frozen=True, slots=True, kw_only=True)
class BootSetDifferences:
    """How a boot set differs from the one that worked before it."""

    release: str
    changes: tuple[Change, ...]
    since: Timestamp = NEVER
    """When the one that worked first booted; empty if that is not known."""
    until: Timestamp
    """When the changed one booted, or failed."""
    reasons: tuple[str, ...] = ()
    """Why it failed."""


def compare_boot_sets(good: BootSet, tried: BootSet) -> tuple[Change, ...]:
    """Return the changes that two boot sets show without their files."""
    rows = [
        (ChangeKind.KERNEL_SWITCHED, "release", good.release, tried.release),
        (ChangeKind.COMMAND_LINE, "command line", good.command_line, tried.command_line),
        (ChangeKind.FIRMWARE_NOT_KNOWN, _UNNAMED, good.firmware, tried.firmware),
        (ChangeKind.DEVICE_TREE, "device tree", good.devicetree, tried.devicetree),
    ]
    if good.release == tried.release:
        rows += [
            (ChangeKind.KERNEL_REBUILT, f"image of {tried.release}", good.kernel, tried.kernel),
            (ChangeKind.MODULE_FILES, _UNNAMED, good.modules, tried.modules),
            (ChangeKind.INITRD_REBUILT, f"initrd of {tried.release}", good.initrd, tried.initrd),
        ]
    # Of these values, only a command line can have a secret.
    return tuple(
        make_change(kind, subject, mask_command_line(old), mask_command_line(new))
        for kind, subject, old, new in rows
        if old != new
    )


def compare_releases(good: str, tried: str) -> tuple[Change, ...]:
    """Return the change of the kernel, if nothing else is known of two boot sets."""
    return (
        () if good == tried else (make_change(ChangeKind.KERNEL_SWITCHED, "release", good, tried),)
    )


def describe_update_parts_as_changes(parts: Iterable[str]) -> Iterator[Change]:
    """Yield the changes that the parts of an `Update` show. A kernel counts as rebuilt."""
    added, removed = [], []
    for part in map(parse_part, parts):
        if part.kind is PartKind.ARGUMENT:
            added.append(part.subject)
        elif part.kind is PartKind.NO_ARGUMENT:
            removed.append(part.subject)
        else:
            yield _convert_file_part(part)
    if added or removed:
        yield make_change(
            ChangeKind.COMMAND_LINE, "command line", " ".join(removed), " ".join(added)
        )


def _convert_file_part(part: Part) -> Change:
    subject, version = part.subject, part.version
    rows = {
        PartKind.KERNEL: (ChangeKind.KERNEL_REBUILT, "image of the kernel", "", version),
        PartKind.FIRMWARE: (ChangeKind.FIRMWARE_USED, subject, "", version),
        PartKind.MICROCODE: (ChangeKind.MICROCODE, subject, "", version),
        PartKind.MODULE: (ChangeKind.MODULE_VERSION, subject, "?", version),
        PartKind.NO_MODULE: (ChangeKind.MODULE_MISSING, subject, "present", "missing"),
        PartKind.MODULES: (ChangeKind.MODULE_FILES, _UNNAMED, "", version),
        PartKind.DEVICE_TREE: (ChangeKind.DEVICE_TREE, "device tree", "", version),
    }
    initrd = (ChangeKind.INITRD_REBUILT, f"{part.kind} of {subject}", "", version)
    return make_change(*rows.get(part.kind, initrd))


def is_new_kernel(change: Change) -> bool:
    """Return whether a change switches the release. Its kind may be `NOT_RECORDED`."""
    return (change.area, change.subject) == (ChangeArea.KERNEL, "release")


def mentions_word(line: str, word: str) -> bool:
    """Return whether a line has a name, and not just as part of a longer one."""
    return word in line and bool(re.search(rf"(?<![\w.-]){re.escape(word)}(?![.-]?\w)", line))


def mentions_module(line: str, module: str) -> bool:
    """Return whether a kernel's message is by or about a module. Many are named by plain words."""
    name = re.escape(module.replace("-", "_"))
    return bool(re.search(rf"^{name}[: ]|\b[Mm]odule '?{name}\b", line.replace("-", "_")))


def mentions_change(line: str, change: Change) -> bool:
    """Return whether a kernel's message names a changed file or module."""
    if change.area is ChangeArea.FIRMWARE:
        name = change.subject.removeprefix("updates/").removesuffix(".zst").removesuffix(".xz")
        return name != _UNNAMED and mentions_word(line, name)
    return any(mentions_module(line, module) for module in _changed_modules(change))


def _changed_modules(change: Change) -> Iterator[str]:
    if change.area is ChangeArea.COMMAND_LINE:
        for argument in find_removed_arguments(change.after, change.before):
            key, _, value = argument.partition("=")
            yield from filter(
                None, value.split(",") if key in _BLACKLISTS else key.split(".")[:-1]
            )
    elif change.module or change.kind is ChangeKind.MODULE_REBUILT:
        yield change.module or change.subject


def select_parts_about_panic_handling(parts: Iterable[str]) -> frozenset[str]:
    """Return the parts of an update that only change what follows a panic."""
    arguments = select_parts(parts, PartKind.ARGUMENT, PartKind.NO_ARGUMENT)
    return frozenset(x for x in arguments if parse_part(x).subject.startswith(f"{_PANIC}="))


def _select_possible_causes(differences: BootSetDifferences) -> list[Change]:
    """Return the changes without `panic=`, unless it alone can explain a boot with no verdict.

    It turns a boot that has stopped into a reset. It never makes a check fail, or a kernel panic.
    """
    found = []
    for change in differences.changes:
        before, after = (without_argument(x, _PANIC) for x in (change.before, change.after))
        if change.area is not ChangeArea.COMMAND_LINE:
            found.append(change)
        elif before != after:
            found.append(replace(change, before=before, after=after))
    return found if differences.reasons or _select_relevant(found) else [*differences.changes]


def find_suspects(differences: BootSetDifferences) -> list[Change]:
    """Return the changes that the kernel's errors name; without any, all that may matter."""
    errors = [
        why.removeprefix(KERNEL_REPORTS)
        for why in differences.reasons
        if why.startswith(KERNEL_REPORTS)
    ]
    changes = _select_possible_causes(differences)
    named = [one for one in changes if any(mentions_change(line, one) for line in errors)]
    if any(
        one.area is ChangeArea.MODULES or one.kind is ChangeKind.FIRMWARE_MISSING for one in named
    ):
        named += filter(is_new_kernel, changes)  # it brought the module, or asks for the file
    return named or _select_relevant(changes)


def _select_relevant(changes: Sequence[Change]) -> list[Change]:
    """Return what this host uses. Nearly each update rebuilds the initrd, so that says least."""
    own = [one for area in _AREAS for one in changes if one.area is area]
    used = [
        one
        for one in own
        if one.risk is not ChangeRisk.NOTICE and one.area is not ChangeArea.INITRD
    ]
    return used or own


def list_names_of_differences(differences: BootSetDifferences) -> list[str]:
    """Return a name for each file, argument and module that differs, the suspects first."""
    changes = _select_changes_to_name(differences)
    return list(dict.fromkeys(name for change in changes for name in _name_change(change)))


def differs_only_in_kernel(differences: BootSetDifferences) -> bool:
    """Return whether `list_names_of_differences` names nothing but a new kernel."""
    return all(map(is_new_kernel, _select_changes_to_name(differences)))


def _select_changes_to_name(differences: BootSetDifferences) -> tuple[Change, ...]:
    others = _select_possible_causes(differences) or differences.changes
    return (*find_suspects(differences), *_select_relevant(others))


def _name_change(change: Change) -> Iterable[str]:
    subject, before, after = change.subject, change.before, change.after
    if change.area is ChangeArea.COMMAND_LINE:
        return [
            *(f"argument {word} (new)" for word in find_removed_arguments(after, before)),
            *(f"argument {word} (removed)" for word in find_removed_arguments(before, after)),
        ] or ["the order of the kernel's arguments"]
    if is_new_kernel(change):
        return [f"kernel {before} → {after}" if before else f"kernel {after}"]
    if change.kind is ChangeKind.MODULE_FILES:
        return ["module files"]
    if change.area in {ChangeArea.MODULES, ChangeArea.DKMS}:
        return [f"module {subject}: {before} → {after}"]
    if change.area in {ChangeArea.FIRMWARE, ChangeArea.MICROCODE}:
        how = f" ({after})" if after in {"new", "gone", "missing"} else ""
        return [f"{change.area} {subject}{how}"]
    return [subject]


def advise_on_suspect_kernel_arguments(differences: BootSetDifferences) -> str:
    """Return how to undo a suspect command line, which later kernels inherit; or empty."""
    suspects = find_suspects(differences)
    change = next((one for one in suspects if one.area is ChangeArea.COMMAND_LINE), None)
    if change is None:
        return "" if suspects else _advise_without_suspects(differences)
    new = " ".join(find_removed_arguments(change.after, change.before))
    gone = " ".join(find_removed_arguments(change.before, change.after))
    steps = filter(None, (new and f"remove «{new}»", gone and f"restore «{gone}»"))
    step = (
        f"{' and '.join(steps) or 'restore the old order'} where the kernel's arguments are set "
        "(/etc/default/grub, /etc/kernel/cmdline or grubby), and update the boot menu"
    )
    if len(suspects) > 1:
        return f"to test whether the arguments are the cause, {step}; the rest then gets a trial"
    return step


def _advise_without_suspects(differences: BootSetDifferences) -> str:
    if not any(one.area is ChangeArea.COMMAND_LINE for one in differences.changes):
        return ""
    return "panic= cannot cause this: fix the real cause, then run «trialboot retry»"
