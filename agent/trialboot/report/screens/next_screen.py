"""Builds the screen of `trialboot next`: what boots, and its changes as a diff."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from trialboot.core.status_enums import KNOWN_GOOD, ChangeArea, ChangeRisk, Exposure, Phase
from trialboot.core.update.next_boot_change import ChangeKind
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.status_with_advice import NEEDS_YOU, ON_TRIAL
from trialboot.report.layout.screen_layout import (
    Block,
    Cell,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
    dimmed_text,
    error_text,
    warning_text,
)
from trialboot.report.login_notice import trial_protection_gaps
from trialboot.report.rows.board_news import find_failed_versions, warning_rows
from trialboot.report.rows.common_screen_rows import (
    AT_REST,
    Row,
    boot_set_display_name,
    labeled_rows,
    rows_on_why_change_is_not_tried,
    second_trial_rows,
    truncate_value_list,
)
from trialboot.report.screens.screen_frame import Screen
from trialboot.report.state.next_boot import (
    describe_wait_for_baseline,
    failure_that_boots_next,
    find_override_of_default_entry,
    is_board_not_asked_yet,
    is_change_held_back,
    is_pinned_but_record_lost,
    is_same_boot_set,
    is_snapshot_due,
    is_waiting_for_fleet,
    why_known_good_boots_next,
)
from trialboot.report.state.state_json_types import (
    ChangeJson,
    NextBootJson,
    StateJson,
    require_present,
)

_MAX_ROWS: Final = 5
"""How many changes of one area, or reasons of one kind, are listed without --verbose."""
_LABELS: Final[Mapping[str, str]] = {ChangeArea.COMMAND_LINE: "cmdline"}
_OUTSIDE: Final = frozenset({ChangeArea.LOADER, ChangeArea.DEVICES, ChangeArea.SETTINGS})
"""The areas outside a boot set, whose changes no trial undoes."""
_OVERRIDES: Final = {
    "one-shot": ("{}, once", "somebody has set a one-shot"),
    "UEFI BootNext": ("{}, once", "UEFI starts it instead of this loader"),
    "kexec": ("perhaps another kernel", "one is staged for kexec"),
}
_USUAL: Final = frozenset(
    {
        *("loaded", "as loaded", "as before", "there", "absent", "none", "nothing staged"),
        *("whole", "works", "accepted", "up to date", "of the build of its modules"),
    }
)
"""What a thing was before a change, where that says nothing."""
_HASH: Final = re.compile(r"[0-9a-f]{12}")
_ARGUMENT: Final = re.compile(r'(?:"[^"]*"?|[^\s"])+')
_MODALIAS: Final = re.compile(
    r"(pci|usb):v(?:0000)?([0-9A-F]{4})[dp](?:0000)?([0-9A-F]{4})(?=sv|d)", re.ASCII
)
"""The kernel's alias of a device, with vendor and device id (its scripts/mod/file2alias.c)."""


class NextBootHeadline(NamedTuple):
    """What the next boot loads, with the state word of that."""

    tone: TextColor
    word: str
    boots: str
    why: str = ""
    is_held_back: bool = False


def summarize_next_boot(state: StateJson) -> NextBootHeadline:
    """Return what the next boot loads, and why that is not the wanted boot set."""
    next_boot = state["next"]
    if not next_boot:
        return _summarize_unknown_next_boot("trialbootd has not looked yet")
    if first := find_override_of_default_entry(state):
        boots, why = _OVERRIDES[first["subject"]]
        title = first["after"].replace("«", "").replace("»", "")  # so that it can be wrapped
        return NextBootHeadline(TextColor.WARNING, "OVERRIDDEN", boots.format(title), why)
    if is_pinned_but_record_lost(state):
        return NextBootHeadline(
            TextColor.WARNING, "HELD BACK", "the kept boot set", "it is still the default"
        )
    if next_boot["loads"] is not None and (found := _summarize_if_known_good_boots_next(state)):
        return found
    if next_boot["changes"] is None:
        return _summarize_unknown_next_boot(next_boot["changes_unknown"])
    return _summarize_wanted_boot_set(state)


def _summarize_unknown_next_boot(why: str) -> NextBootHeadline:
    return NextBootHeadline(TextColor.WARNING, "UNKNOWN", "not known", why)


def _summarize_if_known_good_boots_next(state: StateJson) -> NextBootHeadline | None:
    """Return the known-good if it boots in place of what is wanted or running, or is damaged."""
    next_boot, good = require_present(state["next"]), state["known_good"]
    if not good or not state["pinned"]:
        return None
    boots, is_default = f"{good['release']}, the known-good", state["phase"] != Phase.ARMED
    if is_default and next_boot["damage"] and next_boot["loads"] == KNOWN_GOOD:
        return NextBootHeadline(TextColor.BAD, "DANGER", f"{boots}, which is damaged")
    leaves = state["running"] and not is_same_boot_set(good, state["running"])
    word = "ROLLS BACK" if leaves else "HELD BACK"
    if state["phase"] == Phase.TRIAL and not is_same_boot_set(good, next_boot["wanted"]):
        word = ON_TRIAL
        boots += f", unless {boot_set_display_name(state, state['candidate'])} passes its trial"
    if is_board_not_asked_yet(state):
        new = boot_set_display_name(state, state["candidate"])
        why = f"the rollout board has not been asked yet; without its consent {boots}, boots"
        return NextBootHeadline(
            TextColor.WARNING, "WAITING", f"{new} if it is this node's turn", why
        )
    if why := why_known_good_boots_next(state).rstrip("."):
        if is_waiting_for_fleet(state):
            why = f"{boot_set_display_name(state, state['candidate'])} waits: {why}"
        elif waits := describe_wait_for_baseline(state):
            why = f"{boot_set_display_name(state, state['refused'])} {waits}"
        return NextBootHeadline(TextColor.WARNING, word, boots, why, is_held_back=True)
    is_wanted = not next_boot["changes"] or is_same_boot_set(good, next_boot["wanted"])
    return (
        NextBootHeadline(TextColor.WARNING, word, boots)
        if leaves and is_default and is_wanted
        else None
    )


def _summarize_wanted_boot_set(state: StateJson) -> NextBootHeadline:
    next_boot = require_present(state["next"])
    new = boot_set_display_name(state, next_boot["wanted"])
    if not _drop_changes_of_passed_trial(state, next_boot["changes"] or []):
        if next_boot["boots_another"] is None and next_boot["not_seen"]:
            boots = f"{new}, which may differ from this boot"
            return NextBootHeadline(TextColor.WARNING, "UNKNOWN", boots, next_boot["not_seen"][0])
        seen = ", as far as can be seen" if next_boot["not_seen"] else ""
        return NextBootHeadline(TextColor.GOOD, "NO CHANGE", f"the same as this boot{seen}")
    if failure_that_boots_next(state):
        why = "it has failed here before"
        return NextBootHeadline(TextColor.BAD, "DANGER", f"{new}, without a trial", why)
    is_danger = any(row["risk"] == ChangeRisk.DANGER for row in next_boot["changes"] or ())
    if state["phase"] == Phase.ARMED:
        tone, word, boots = TextColor.GOOD, "TRIAL", f"{new}, once, as a trial"
    else:
        tone, word, boots = TextColor.WARNING, "NO TRIAL", f"{new}, without a trial"
        if is_same_boot_set(
            next_boot["wanted"], state["known_good"] if state["pinned"] else state["running"]
        ):
            boots = f"{new} again, with changes that no trial covers"
    return (
        NextBootHeadline(TextColor.BAD, "DANGER", boots)
        if is_danger
        else NextBootHeadline(tone, word, boots)
    )


def _drop_changes_of_passed_trial(state: StateJson, rows: list[ChangeJson]) -> list[ChangeJson]:
    """Drop what a snapshot from before a blessing lists against the previous known-good."""
    next_boot = require_present(state["next"])
    is_kept = state["pinned"] and is_same_boot_set(next_boot["wanted"], state["known_good"])
    if is_kept and is_snapshot_due(next_boot):
        return [row for row in rows if row["area"] in _OUTSIDE]
    return rows


def build_next_boot_screen(state: StateJson, *, verbose: bool = False) -> Screen:
    """Return what boots next, how it differs, and what keeps it from being tried."""
    following, next_boot = summarize_next_boot(state), state["next"]
    headline = Headline(following.tone, following.word, f"the next boot is {following.boots}")
    if not next_boot:
        return Screen(headline, [Table([("reason", following.why)])])
    # A broken boot loader endangers the known-good too, and is never held back.
    loader = [row for row in _pending_changes(state) if row["area"] == ChangeArea.LOADER]
    is_broken = any(row["risk"] == ChangeRisk.DANGER for row in loader)
    if is_broken or next_boot["damage"] or state["half_installed"]:
        headline = headline._replace(tone=TextColor.BAD, state="DANGER")
    elif next_boot["outdated"]:
        headline = headline._replace(tone=TextColor.WARNING, state="OUTDATED")
    elif headline.tone is TextColor.GOOD and find_failed_versions(state, Exposure.UNBOOTED):
        headline = headline._replace(tone=TextColor.BAD, state="DANGER")
    facts = [*_reason_and_problem_rows(state, following, verbose=verbose)]
    told = "\n".join(_cell_text(value) for _, value in facts)
    changes = [*_change_rows(_pending_changes(state), told, verbose=verbose)]
    more = [
        *_upcoming_trial_rows(state),
        *_rows_for_unknowns_and_reboot_hints(next_boot, told, verbose=verbose),
    ]
    width = max((len(_cell_text(label)) for label, _ in (*facts, *changes, *more)), default=0)
    above, diff, below = (
        Table([(_pad_label(label, width), value) for label, value in rows])
        for rows in (facts, changes, more)
    )
    title = (
        "These changes are held back:"
        if changes and is_change_held_back(state) and not (loader or is_board_not_asked_yet(state))
        else ""
    )
    return Screen(headline, [above, "", title, diff, "", below], [*_advice_blocks(state)])


def _cell_text(cell: Cell) -> str:
    return cell if isinstance(cell, str) else cell.word


def _pad_label(label: Cell, width: int) -> Cell:
    if isinstance(label, str):
        return label.ljust(width)
    return label._replace(word=label.word.ljust(width))


def _reason_and_problem_rows(
    state: StateJson, following: NextBootHeadline, *, verbose: bool
) -> Iterator[Row]:
    next_boot = require_present(state["next"])
    if next_boot["outdated"]:
        yield warning_text("outdated"), next_boot["outdated"]
    if following.why:
        yield "reason", following.why
    yield from rows_on_why_change_is_not_tried(state, verbose=verbose, lines=0)
    yield from failed_firmware_rows(state)
    yield from warning_rows(state, verbose=verbose)
    yield from labeled_rows(
        error_text("damage"), (f"the known-good: {why}" for why in next_boot["damage"])
    )
    yield from labeled_rows(
        error_text("packages"), (row["what"] for row in state["half_installed"])
    )


def failed_firmware_rows(state: StateJson) -> Iterator[Row]:
    """Yield what becomes of installed firmware that has failed."""
    if sentence := state["next"] and state["next"]["failed_firmware"]:
        yield warning_text("firmware"), sentence
        yield "", "a package with another version of it ends that"


def _upcoming_trial_rows(state: StateJson) -> Iterator[Row]:
    next_boot = require_present(state["next"])
    if next_boot["rehearsed"]:
        yield "rehearsal", next_boot["rehearsed"].removeprefix("Rehearsed: ")
    if state["phase"] == Phase.ARMED and not is_waiting_for_fleet(state):
        if next_boot["loads"] is not None:
            yield (
                "fallback",
                f"{boot_set_display_name(state, state['known_good'])} stays the default",
            )
        yield from second_trial_rows(state, verbose=True)
        yield from labeled_rows("risk", trial_protection_gaps(state)[:1])
    elif _is_unprotected_due_to_observe_mode(state):
        yield "fallback", warning_text("none", " in observe mode")


def _is_unprotected_due_to_observe_mode(state: StateJson) -> bool:
    """Return whether only observe mode keeps a changed boot set from having a fallback."""
    areas = {row["area"] for row in require_present(state["next"])["changes"] or ()}
    return state["mode"] == "observe" and not state["pinned"] and bool(areas - _OUTSIDE)


def _rows_for_unknowns_and_reboot_hints(
    next_boot: NextBootJson, told: str, *, verbose: bool
) -> Iterator[Row]:
    unknown = [why for why in (*next_boot["unknown"], *next_boot["not_seen"]) if why not in told]
    yield from labeled_rows(
        "not known", truncate_value_list(unknown, _MAX_ROWS, verbose=verbose, lines=0)
    )
    yield from labeled_rows(
        "others say", truncate_value_list(next_boot["evidence"], _MAX_ROWS, verbose=verbose)
    )


def _advice_blocks(state: StateJson) -> Iterator[Block]:
    """Yield the advice of `status`, if it is about the next boot."""
    next_boot = require_present(state["next"])
    if command := next_boot["firmware_command"]:
        yield SuggestedCommand(command, "To put the known-good's firmware back, run:")
    situation = choose_most_urgent_status(state)
    if state["mode"] == "observe" and situation.word != NEEDS_YOU:
        if _is_unprotected_due_to_observe_mode(state):
            yield SuggestedCommand("trialboot arm", "For a trial with a fallback, run:")
    elif state["phase"] in AT_REST and (next_boot["changes"] != [] or situation.word == NEEDS_YOU):
        yield from situation.advice_blocks("trialboot next")


# --- the diff -----------------------------------------------------------------------------------


def _pending_changes(state: StateJson) -> list[ChangeJson]:
    """Return the changes that are still to come, except the one in the headline."""
    next_boot, shown = require_present(state["next"]), find_override_of_default_entry(state)
    rows = [row for row in next_boot["changes"] or () if row != shown]
    rows = _drop_changes_of_passed_trial(state, rows)
    if is_same_boot_set(next_boot["wanted"], state["running"]) and is_change_held_back(state):
        return [row for row in rows if row["area"] == ChangeArea.LOADER]  # the others run already
    return rows


def _change_rows(changes: Sequence[ChangeJson], told: str, *, verbose: bool) -> Iterator[Row]:
    """Yield the changes by area, the most dangerous first. Harmless ones are only counted."""
    for area in dict.fromkeys((ChangeArea.KERNEL, *(row["area"] for row in changes))):
        rows = [row for row in changes if row["area"] == area]
        minor = [] if verbose else [row for row in rows if _is_minor_change(row)]
        cells = [
            cell
            for row in rows
            if verbose or not _is_minor_change(row)
            for cell in _cells_for_change(row, told)
        ]
        if area != ChangeArea.COMMAND_LINE:
            cells = truncate_value_list(cells, _MAX_ROWS, verbose=verbose, lines=0)
        yield from labeled_rows(
            _LABELS.get(area, area), [*cells, *_summarize_minor_changes(area, minor)]
        )


def _is_minor_change(change: ChangeJson) -> bool:
    return change["risk"] == ChangeRisk.NOTICE or bool(_module_renamed_or_rebuilt_label(change))


def _module_renamed_or_rebuilt_label(change: ChangeJson) -> str:
    """Return what has happened to a module that is still there; empty for any other change."""
    kind = change["kind"]
    if (
        kind == ChangeKind.MODULE_RENAMED and not change["why"]
    ):  # with a reason, it is just not needed
        return "renamed"
    return "rebuilt" if kind == ChangeKind.MODULE_REBUILT else ""


def _summarize_minor_changes(area: str, changes: Sequence[ChangeJson]) -> list[Cell]:
    other = "not used by this host" if area == ChangeArea.FIRMWARE else "minor"
    counts: Counter[str] = Counter()
    for change in changes:
        counts[_module_renamed_or_rebuilt_label(change) or other] += change["unlisted"] or 1
    text = ", ".join(f"{count} {kind}" for kind, count in counts.items())
    return [dimmed_text(f"{text} (--verbose)")] if changes else []


def _cells_for_change(change: ChangeJson, told: str) -> list[Cell]:
    """Return a change with its reason, unless the rows above already give the reason."""
    if change["area"] == ChangeArea.COMMAND_LINE:
        return [*_diff_kernel_arguments(change["before"], change["after"])]
    why = f" ({change['why']})" if change["why"] and change["why"] not in told else ""
    text = (
        f"{_prefix_naming_what_changed(change)}"
        f"{_format_before_after(change['before'], change['after'])}{why}"
    )
    if change["kind"] == ChangeKind.REHEARSAL_LOST:
        return [warning_text("CAUTION", f" {text}")]
    return [error_text("DANGER", f" {text}") if change["risk"] == ChangeRisk.DANGER else text]


def _prefix_naming_what_changed(change: ChangeJson) -> str:
    subject = change["subject"]
    if subject == "release" or change["area"] == ChangeArea.INITRD:
        return ""
    if change["area"] == ChangeArea.DRIVERS and (device := _MODALIAS.match(subject)):
        bus, vendor, product = device.groups()  # as lspci(8) and lsusb(8) print them
        return f"{bus.upper()} {vendor.lower()}:{product.lower()}: "
    return f"{subject}: "


def _format_before_after(before: str, after: str) -> str:
    if _HASH.fullmatch(before) and _HASH.fullmatch(after):
        return "changed"
    return after if before in _USUAL else f"{before} → {after}"


def _diff_kernel_arguments(before: str, after: str) -> list[str]:
    old, new = _ARGUMENT.findall(before), _ARGUMENT.findall(after)
    removed = [f"- {word}" for word in old if word not in new]
    added = [f"+ {word}" for word in new if word not in old]
    return [*removed, *added] or [f"{before} → {after}"]  # their order may matter
