"""Turns the state into the screens of status, next and may-reboot."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from trialboot.core.regex import regex
from trialboot.core.words import Area, Phase, Risk
from trialboot.report.advice import NOTHING, SEE_STATUS, advice, headline
from trialboot.report.crashes import probation_lines
from trialboot.report.following import (
    first_row,
    is_held_back,
    is_same,
    named,
    next_boot,
    only_tries_nothing,
    waits_for_contract,
    waits_for_fleet,
    waits_for_one_shot,
)
from trialboot.report.notice import (
    UNPINNED,
    condemned_lines,
    damage_lines,
    failed_before_lines,
    unprotected_lines,
)

MAX_LINES: Final = 10
MAX_REASONS: Final = 5
"""How many reasons of a verdict `status` shows: a console has only 24 lines."""
_MODALIAS: Final = regex(
    r"(pci|usb):v(?:0000)?([0-9A-F]{4})[dp](?:0000)?([0-9A-F]{4})(?=sv|d)", re.ASCII
)
"""The kernel's alias of a device, with vendor and device id (its scripts/mod/file2alias.c)."""

_RISKS: Final[Mapping[Risk, str]] = {
    Risk.DANGER: "danger: what this host uses will not be there, or something else boots",
    Risk.CAUTION: "look at: what this host uses will be another one",
    Risk.NOTICE: "to know: nothing that this host is known to use",
}


def status_lines(state: Mapping[str, Any]) -> list[str]:
    """Return the lines of `trialboot status`: the phase first, and at the end what to do."""
    lines = [headline(state), f"mode: {state['mode']}"]
    if state["report_only"]:
        lines.append(f"only reports are made: {state['report_only']}")
    lines.append(f"running: {named(state['running'])}")
    lines.append(_known_good_line(state))
    lines += probation_lines(state)
    lines += _way_back_lines(state)
    failed = {item["fingerprint"] for item in state["condemned"]}
    if state["candidate"] and state["candidate"]["fingerprint"] not in failed:
        lines.append(f"candidate: {named(state['candidate'])}")
        lines += [f"  {text}" for text in failed_before_lines(state)]
    lines += condemned_lines(state)
    lines += _verdict_lines(state)
    if hold := state.get("hold"):  # an older version's state file has none
        ends = f"until {hold['until']}" if hold["until"] else "until «trialboot release»"
        lines.append(f"held: no change is tried {ends}: {hold['why']}")
    lines += _drill_lines(state)
    lines += [f"packages: {row['what']}" for row in state.get("half_installed", ())]
    lines += _next_lines(state)
    lines += _cluster_lines(state["cluster"])
    lines += [f"trouble: {text}" for text in state["trouble"]]
    what = advice(state)
    return lines if what in {NOTHING, SEE_STATUS} else [*lines, f"to do: {what}"]


def _known_good_line(state: Mapping[str, Any]) -> str:
    if state["known_good"]:
        # If the menu is not understood, it is not known whether GRUB sees the known-good.
        is_seen = not state["next"] or state["next"]["loads"] is not None
        default = "kept, and the loader's default" if is_seen else "kept"
        if (state.get("probation") or {}).get("guarded"):
            default = "kept; the default is the one before it"
        kept = default if state["pinned"] else "not pinned"
        return f"known-good: {named(state['known_good'])}, {kept}"
    if state["report_only"]:
        return "known-good: not known"
    if state["next"] and state["next"]["wanted"] and not state["running"]:
        armed = " on an armed host" if state["mode"] == "observe" else ""
        what = "because what runs now is not known"
        return f"known-good: none yet; the next boot can earn it{armed}, {what}"
    if state["mode"] == "observe":
        return "known-good: none; «trialboot arm» keeps what has a sound verdict"
    return "known-good: none yet; what runs earns it with the next sound verdict"


def _way_back_lines(state: Mapping[str, Any]) -> list[str]:
    """Return where «roll-back» would lead, if the known-good runs and no trial is on."""
    is_good, before = is_same(state["known_good"], state["running"]), state.get("previous")
    failed = {item["fingerprint"] for item in state["condemned"]}
    at_rest = state["phase"] in {Phase.STEADY, Phase.ARMED, Phase.RECOVERED} and state["pinned"]
    if not (is_good and at_rest and before) or before["fingerprint"] in failed:
        return []
    return [f"before it: {named(before)}, where «trialboot roll-back REASON» would lead"]


def _verdict_lines(state: Mapping[str, Any]) -> list[str]:
    verdict = state["verdict"]
    if not verdict:
        progress = f"; {state['progress']}" if state.get("progress") else ""
        return [f"verdict: none on this boot yet{progress}"]
    renewed = "; a new one is pending" if state.get("verifying") else ""  # not in older states
    reasons, evidence = verdict["reasons"], verdict["evidence"]
    more = len(reasons[MAX_REASONS:]) + len(evidence[1:])
    return [
        f"verdict: {verdict['outcome']}{renewed}",
        *(f"  - {reason}" for reason in reasons[:MAX_REASONS]),
        *(f"  evidence: {line}" for line in evidence[:1]),
        *([f"  … and {more} more: trialboot status --json"] if more else []),
    ]


def _drill_lines(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield the pending drill and the result of the last one; older state files have neither."""
    if waits := state.get("drill"):
        yield f"drill: {waits['text']}"
    if last := state.get("drilled"):
        yield f"drill of {last['at'][:10]}: {last['text']}"


def _next_lines(state: Mapping[str, Any]) -> list[str]:
    outlook = state["next"]
    if not outlook:
        return ["next boot: not looked at yet"]
    protection = outlook["protection"]
    head = next_boot(state)
    if state["known_good"]:  # the lines above show its name, and why changes are held
        head = head.replace(f" {named(state['known_good'])}", "")
    if state.get("hold") and is_held_back(state) and not first_row(state):
        head = f"{head.partition(': ')[0]}."
    if outlook["damage"] and state["trouble"]:
        head = re.sub(", but .*", "; see the trouble below.", head, flags=re.DOTALL)
    head = head.replace("What the next boot changes", "what it changes")
    more = "; «trialboot doctor» says what to do" if protection["reasons"] else ""
    return [
        f"next boot: {head.removeprefix('The next boot ')}",
        *(f"  - not up to date: {why}" for why in _outdated(outlook)),
        f"protection: {protection['level']}{more}",
        *(f"  - {reason}" for reason in protection["reasons"]),
    ]


def to_the_minute(at: str) -> str:
    """Format a record's timestamp for people, in UTC and without the year."""
    day, _, time = at.partition("T")
    return f"{day[5:]} {time[:5]}Z" if time else day


def _cluster_lines(cluster: Mapping[str, Any]) -> list[str]:
    if cluster["waiting"]:
        if not cluster["cordon_wished"] and not cluster["cordoned"]:
            return ["cluster: the API server does not have the state of this boot yet"]
        verb = "cordon" if cluster["cordon_wished"] else "uncordon"
        return [f"cluster: is to {verb} this node; the API server has not accepted it yet"]
    if cluster["cordoned"] is None:
        return []
    seen_at = cluster.get("seen_at")  # not in older states, nor before the first check
    seen = f" (seen {to_the_minute(seen_at)})" if seen_at else ""
    return [f"cluster: {whose_cordon(cluster)}{seen}"]


def whose_cordon(cluster: Mapping[str, Any]) -> str:
    """Return who has cordoned the node, or that nobody has."""
    if cluster["foreign_cordon"]:
        return cluster.get("whose_cordon") or "cordoned by somebody else; left alone"
    return "cordoned by trialboot" if cluster["cordoned"] else "not cordoned"


def next_lines(state: Mapping[str, Any]) -> list[str]:
    """Return what the next boot changes: first what it boots, then the changes by risk."""
    outlook = state["next"]
    if not outlook:
        return ["What the next boot changes is not known yet: trialbootd has not looked."]
    lines = [f"Not up to date: {why}." for why in _outdated(outlook)]
    lines += [
        next_boot(state),
        *(
            f"No reboot yet: {row['what']}; «{row['command']}» first."
            for row in state.get("half_installed", ())  # older state files do not say
        ),
        *_arming_lines(state),
        *damage_lines(state),
    ]
    lines += [outlook["rehearsed"]] if outlook.get("rehearsed") else []  # not in older states
    shown = "\n".join(lines)
    for risk, head in _RISKS.items():
        rows = [row for row in _rows(state) if row["risk"] == risk]
        changes = [_change_line(row, shown) for row in rows]
        lines += _block(head, changes)
    unknown = [why for why in (*outlook["unknown"], *outlook["not_seen"]) if why not in shown]
    lines += _block("not known", unknown)
    return lines + _block("others say", outlook["evidence"])


def _outdated(outlook: Mapping[str, Any]) -> list[str]:
    """Return why the outlook lacks the latest change; older state files lack the key."""
    return [outlook["outdated"]] if outlook.get("outdated") else []


def _rows(state: Mapping[str, Any]) -> Sequence[Mapping[str, str]]:
    """Return the changes that are still to come, except the one in the first line."""
    if _runs_already(state):
        return ()
    shown = first_row(state) if is_held_back(state) else None
    return [row for row in state["next"]["changes"] or () if row != shown]


def _arming_lines(state: Mapping[str, Any]) -> list[str]:
    lines = _held_lines(state)
    if state["report_only"]:
        return [*lines, "Only reports are made: «trialboot status» says why."]
    if state["refused"]:
        return [*lines, *_refused_lines(state)]
    if state["phase"] == Phase.ARMED:
        return [*lines, *_armed_lines(state)]
    if state["mode"] == "observe":
        held = "Observe mode, but the boot loader is not given back yet (trialboot status)."
        free = "Observe mode: nothing is pinned and no boot is a trial (trialboot arm)."
        return [held if state["pinned"] else free]
    if state["phase"] in {Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED}:
        return [*lines, "What happened, and what to do: «trialboot why»"]
    return lines


def _armed_lines(state: Mapping[str, Any]) -> list[str]:
    if waits_for_fleet(state):
        return ["What other nodes report: «trialboot fleet»"]
    if state["next"]["loads"] is None:
        return []  # whether it is a trial, and what is the default, is not known
    good = named(state["known_good"])
    trial = f"It is a trial, booted once: the default stays on the known-good {good}."
    return [trial, *failed_before_lines(state), *unprotected_lines(state)]


def _held_lines(state: Mapping[str, Any]) -> list[str]:
    """Return a line on what the wanted boot set changes, if it is held back."""
    sentence = state["next"]["sentence"]
    action = sentence.removeprefix("The next boot ")
    if not is_held_back(state) or action == sentence:
        return []  # the unknown parts are listed below
    if first_row(state):  # it is in the first line
        action = "; ".join(part for part in action.split("; ") if not part.startswith("but "))
    head = "What runs now" if _runs_already(state) else "Held back"
    end = "" if action.endswith(("…", ".")) else "."
    return [f"{head} is a boot set that {action}{end}"]


def _runs_already(state: Mapping[str, Any]) -> bool:
    """Return whether the wanted boot set is held back but already running, with its changes."""
    return is_same(state["next"]["wanted"], state["running"]) and is_held_back(state)


def _refused_lines(state: Mapping[str, Any]) -> list[str]:
    refused = state["refused"]
    if waits_for_one_shot(state):
        return ["It is tried after that boot."]
    if waits_for_contract(state):
        return []  # the sentence about the next boot covers it
    lines = _block("It is not tried, because this host cannot try it", refused["obstacles"])
    if not refused["objections"]:
        return lines
    head = "It is not tried, because a pre-check failed" if state["pinned"] else UNPINNED
    allow = [] if lines or not state["pinned"] else ["  «trialboot allow» tries it anyway."]
    return [*lines, *_block(head, refused["objections"]), *allow]


def _change_line(change: Mapping[str, str], shown: str) -> str:
    """Return a change with its reason, unless the lines above already give the reason."""
    why = f" ({change['why']})" if change["why"] and change["why"] not in shown else ""
    area = change["area"].replace("_", " ")
    subject = _device(change["subject"]) if change["area"] == Area.DRIVERS else change["subject"]
    return f"{area}: {subject}: {change['before']} → {change['after']}{why}"


def _device(alias: str) -> str:
    """Return the ids of a device as lspci(8) and lsusb(8) do; on another bus, its alias."""
    match = _MODALIAS.match(alias)
    if not match:
        return alias
    bus, vendor, device = match.groups()
    return f"{bus.upper()} {vendor.lower()}:{device.lower()}"


def _block(head: str, lines: Sequence[str]) -> list[str]:
    if not lines:
        return []
    more = len(lines) - MAX_LINES
    rest = [f"  … and {more} more: trialboot next --json"] if more > 0 else []
    return [f"{head}:", *(f"  {line}" for line in lines[:MAX_LINES]), *rest]


def reboot_lines(state: Mapping[str, Any]) -> list[str]:
    """Return whether this host may be rebooted, and if not, the reasons and what to do."""
    answer = state["may_reboot"]
    if answer["answer"]:
        return ["yes: nothing speaks against a reboot", *unprotected_lines(state)]
    if only_tries_nothing(state):
        return [
            "no: a reboot is safe, but tries no change",
            f"  {next_boot(state)}",
            f"to do: {advice(state)}",
        ]
    lines = ["no:", *(f"  {why}" for why in answer["reasons"])]
    what = "" if state["phase"] == Phase.ARMED else advice(state)
    return lines if what in {"", NOTHING} else [*lines, f"to do: {what}"]
