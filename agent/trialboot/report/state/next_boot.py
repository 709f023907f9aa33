"""Describes what the next boot loads: the known-good and why, the change, or a foreign choice."""

from collections.abc import Mapping
from typing import Final

from trialboot.core.status_enums import (
    KNOWN_GOOD,
    WAITS_FOR_BASELINE,
    BoardAnswer,
    ChangeArea,
    ChangeRisk,
    Outcome,
    Phase,
    RebootRefusal,
    short_fingerprint,
)
from trialboot.core.update.next_boot_change import ChangeKind
from trialboot.report.state.state_json_types import (
    BootSetJson,
    ChangeJson,
    FailureJson,
    NextBootJson,
    ObservedBootJson,
    StateJson,
    require_present,
)

_FIRST: Final[Mapping[str, str]] = {
    "one-shot": "The next boot loads {} once: somebody has set a one-shot.",
    "UEFI BootNext": "The next boot is that of {}: UEFI starts it once, not this loader.",
    "kexec": "The next boot may be that of a kernel that is staged for kexec.",
}
"""The sentence for each kind of override that boots before the known-good."""


def format_boot_set(target: BootSetJson | None) -> str:
    """Return the release of a boot set, and the first digits of its fingerprint."""
    if not target:
        return "not known"
    return f"{target['release']} ({short_fingerprint(target['fingerprint'])})"


def is_same_boot_set(one: BootSetJson | None, other: BootSetJson | None) -> bool:
    """Return whether two boot sets of the state are known, and the same."""
    if not one or not other:
        return False
    return bool(one["fingerprint"] == other["fingerprint"])


def describe_next_boot(state: StateJson) -> str:
    """Return what the next boot loads or changes, in one sentence."""
    good = _describe_known_good_as_next_boot(state)
    first = find_override_of_default_entry(state)
    if good and first:
        return _FIRST[first["subject"]].format(first["after"])
    return good or require_present(state["next"])["sentence"]


def needs_reboot_to_identify_boot_set(state: StateJson) -> bool:
    """Return whether it is not known what runs, and the next boot will show it."""
    next_boot = state["next"]
    if state["running"] or not next_boot:
        return False
    return bool(next_boot["wanted"]) and next_boot["changes"] is None


def is_change_held_back(state: StateJson) -> bool:
    """Return whether this host wants another boot set than the known-good, which boots."""
    return bool(why_known_good_boots_next(state)) or (
        is_pinned_but_record_lost(state) and bool(require_present(state["next"])["changes"])
    )


def is_waiting_for_fleet(state: StateJson) -> bool:
    """Return whether an armed candidate waits until the fleet lets this node try it."""
    return (
        state["phase"] == Phase.ARMED
        and bool(state["next"])
        and bool(why_known_good_boots_next(state))
    )


def is_board_not_asked_yet(state: StateJson) -> bool:
    """Return whether the armed candidate waits only because it is newer than the last poll."""
    fleet, armed = state["fleet"], state["candidate"]
    if not (fleet and armed and is_waiting_for_fleet(state)):
        return False
    return fleet["fingerprint"] != armed["fingerprint"] and fleet["answer"] != BoardAnswer.AWAY


def list_rehearsal_warnings(state: StateJson) -> list[str]:
    """Return what the next kernel has refused in a rehearsal, although it is still tried."""
    rows = (state["next"] and state["next"]["changes"]) or ()
    return [
        f"a rehearsal saw «{row['subject']}» refused ({row['why']})"
        for row in rows
        if row["kind"] == ChangeKind.REHEARSAL_LOST
    ]


def is_reboot_safe_but_not_a_trial(state: StateJson) -> bool:
    """Return whether the only reason against a reboot is that it would not try the change."""
    return state["may_reboot"]["refusal"] == RebootRefusal.HELD_BACK


def is_delayed_by_foreign_one_shot(state: StateJson) -> bool:
    """Return whether the change is tried as soon as a foreign one-shot has booted."""
    next_boot, refused = state["next"], state["refused"]
    if not next_boot or not refused or not next_boot["once"]:
        return False
    return any(f"«{next_boot['loads']}»" in why for why in refused["obstacles"])


def describe_wait_for_baseline(state: StateJson) -> str:
    """Return what the change waits for if that is only this node's baseline; otherwise empty."""
    refused = state["refused"]
    if not refused or refused["objections"] or len(refused["obstacles"]) != 1:
        return ""
    (why,) = refused["obstacles"]
    wait = state["next"]["baseline_wait"] if state["next"] else None
    # Before the first snapshot of a boot there is only the stored text.
    is_waiting = why.startswith(WAITS_FOR_BASELINE) if wait is None else why == wait
    details = why.removeprefix(WAITS_FOR_BASELINE)
    return f"waits for a baseline{details}" if is_waiting else ""


def _describe_known_good_as_next_boot(state: StateJson) -> str:
    """Return why the known-good boots next; empty if it does not, or that needs no mention."""
    good, running, next_boot = (
        state["known_good"],
        state["running"],
        require_present(state["next"]),
    )
    why, damage = why_known_good_boots_next(state), next_boot["damage"]
    if is_pinned_but_record_lost(state):
        return "The next boot stays on the kept boot set: it is still the boot loader's default."
    if next_boot["loads"] is None:
        return ""  # the boot loader's menu is not understood, or another menu is in effect
    is_default = state["pinned"] and state["phase"] != Phase.ARMED
    if is_default and damage and next_boot["loads"] == KNOWN_GOOD:
        return f"The next boot is to load the known-good {format_boot_set(good)}, but {damage[0]}."
    leaves = bool(good and running) and not is_same_boot_set(good, running)
    is_wanted = is_default and not next_boot["changes"]
    if not why and not (leaves and is_wanted):
        return ""
    verb = "rolls back to" if leaves else "stays on"
    if is_waiting_for_fleet(state) and state["candidate"]:
        new = state["candidate"]["release"]
        name = "the update" if good and new == good["release"] else new
        why = why.rstrip(".")  # it is about the candidate
        return (
            f"The next boot {verb} the known-good {format_boot_set(good)}, and {name} "
            f"waits: {why}."
        )
    if waits := describe_wait_for_baseline(state):
        why = f"{require_present(state['refused'])['release']} {waits}"
    return (
        f"The next boot {verb} the known-good {format_boot_set(good)}{f': {why}' if why else ''}."
    )


def is_pinned_but_record_lost(state: StateJson) -> bool:
    """Return whether a kept boot set is still the default, though the record of it was lost."""
    return bool(state["report_only"]) and require_present(state["next"])["loads"] == KNOWN_GOOD


def why_known_good_boots_next(state: StateJson) -> str:
    """Return why the known-good boots next instead of the wanted boot set; or empty."""
    # A recall asks for a reboot, so nothing is `held_back`.
    next_boot = require_present(state["next"])
    is_recalled = state["phase"] != Phase.ARMED and next_boot["changes"]
    return next_boot["held_back"] or (state["wants_reboot"] if is_recalled else "")


def find_override_of_default_entry(state: StateJson) -> ChangeJson | None:
    """Return the change that boots before the loader's default; None if there is none."""
    for row in require_present(state["next"])["changes"] or ():
        if (
            row["area"] == ChangeArea.LOADER
            and row["risk"] == ChangeRisk.DANGER
            and row["subject"] in _FIRST
        ):
            return row
    return None


def failure_of_host_default_entry(state: StateJson) -> FailureJson | ObservedBootJson | None:
    """Return the failure of what this host boots without trialboot; None if none is known.

    A kernel that has failed still counts after its initrd was rebuilt, until it runs well.
    """
    wanted = state["next"] and state["next"]["wanted"]
    if not wanted:
        return None
    is_sound = state["verdict"] and state["verdict"]["outcome"] == Outcome.SOUND
    working = (state["known_good"], state["running"] if is_sound else None)
    is_new_kernel = all(each["release"] != wanted["release"] for each in working if each)
    known: list[FailureJson | ObservedBootJson] = [*_observed_failure(state), *state["condemned"]]
    failures = (
        failed
        for failed in reversed(known)
        if is_same_boot_set(failed, wanted)
        or failed.get("applies")  # an observed boot has no such key
        or (is_new_kernel and failed["release"] == wanted["release"])
    )
    return next(failures, None)


def _observed_failure(state: StateJson) -> list[ObservedBootJson]:
    """Return the last changed boot of observe mode, if it was bad and has not worked since."""
    last = state["observed"]["last"]
    if not last or last["result"] != "rolled-back":
        return []
    working = (state["observed"]["good"], state["known_good"])
    return [] if any(is_same_boot_set(last, each) for each in working) else [last]


def failure_that_boots_next(state: StateJson) -> FailureJson | ObservedBootJson | None:
    """Return the failed boot set that a reboot would start, because nothing holds it back."""
    failed = (
        None
        if state["pinned"] or state["mode"] != "observe"
        else failure_of_host_default_entry(state)
    )
    return None if is_same_boot_set(failed, state["running"]) else failed


def is_trial_being_prepared(state: StateJson) -> bool:
    """Return whether nothing speaks against a change, and the daemon has yet to arm it."""
    # A probation's one-shot is deleted in a decision of its own, before the change is armed.
    is_due = state["next"] is not None and state["next"]["arming_due"]
    return is_due and bool(state["probation"]) and not state["trouble"]


def is_snapshot_due(next_boot: NextBootJson) -> bool:
    """Return whether the next boot is outdated only until a snapshot that begins at once."""
    return bool(next_boot["outdated"]) and not next_boot["awaits_package_run"]
