"""Describes the last trial: what happened, why, and what to do now."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from trialboot.core.regex import regex
from trialboot.core.words import Outcome, Phase
from trialboot.report.advice import NOTHING, advice, headline
from trialboot.report.blame import is_blamed
from trialboot.report.crashes import crash_lines
from trialboot.report.screens import MAX_LINES, to_the_minute, whose_cordon

_ARMED: Final = regex(r"^armed: The next boot (.*?)\.? \([0-9a-f]{12}\)$", re.DOTALL)
_CAUSE: Final = "the kernel refused "
"""The prefix of reasons that quote the kernel. They explain the others, so they come first."""
_AFTER_FAILURE: Final = frozenset({Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED})
_OF_FAILURE: Final = ("failed: ", "back on ", "recovered: ", "stranded: ")
"""The prefixes of the moments of a failed trial. Under any other, a reason names its trial."""
MAX_PACKAGES: Final = 6


def why_lines(state: Mapping[str, Any]) -> list[str]:
    """Return the last trial in at most ten lines: what happened, why, and what to do now."""
    what, crash = advice(state), list(crash_lines(state))
    if not state["story"]:
        none = "No trial has run on this host yet."
        return [none, *crash, *([] if what == NOTHING else [f"to do: {what}"])]
    room = MAX_LINES - 2 - len(crash)  # the first and the last line are always there
    moments = [
        # Drop «The next boot», which is past now, and the fingerprint, which the next moment has.
        to_the_minute(moment["at"]) + "  " + _ARMED.sub(r"armed: \1", moment["text"])
        for moment in state["story"][-(room - 1 if crash else room) :]
    ]
    why = _reason_lines(state, shown="\n".join(moments))
    lines = [*moments, *_other_package_lines(state), *why[:1], *_brought_lines(state), *why[1:]]
    lines += [*_untried_lines(state), *_absence_lines(state)]
    if len(lines) > room:
        more = f"  … and {len(lines) - room + 1} more: trialboot why --json"
        lines = [*lines[: room - 1], more]
    return [headline(state), *lines, *crash, f"to do: {what}"]


def _reason_lines(state: Mapping[str, Any], shown: str) -> list[str]:
    """Return the reasons of the failure that the story is about, unless they are `shown`."""
    if not state["condemned"] or state["phase"] not in _AFTER_FAILURE:
        return []
    failed = state["condemned"][-1]
    reasons = sorted(failed.get("reasons", ()), key=lambda reason: not reason.startswith(_CAUSE))
    is_last = state["story"][-1]["text"].startswith(_OF_FAILURE)
    has_other_fault = state["phase"] == Phase.STRANDED and is_blamed(failed)
    label = "reason" if is_last and not has_other_fault else f"in the trial of {failed['release']}"
    return [f"  {label}: {reason}" for reason in reasons if reason not in shown]


def _other_package_lines(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield the changes that the rollback has left in place, if the known-good failed too."""
    others = state.get("other_packages")  # not in older states
    if not others or state["phase"] not in _AFTER_FAILURE:
        return
    if others["count"] is None:
        yield f"  which other packages changed is not known: {others['unknown']}"
    elif not others["count"]:
        yield "  no other package is known to have changed since the last sound boot"
    else:
        named = ", ".join(map(_package, others["changes"][:MAX_PACKAGES]))
        left = others["count"] - MAX_PACKAGES
        more = f", and {left} more" if left > 0 else ""
        yield f"  other packages since the last sound boot, not rolled back: {named}{more}"


def _package(change: Mapping[str, str]) -> str:
    if not change["after"]:
        return f"{change['name']} (removed)"
    versions = " → ".join(filter(None, (change["before"], change["after"])))
    return f"{change['name']} {versions}"


def _brought_lines(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield which package run brought the failed boot set, and how to hold such updates."""
    brought = state.get("brought")  # not in older states
    if not brought or state["phase"] not in _AFTER_FAILURE:
        return
    by = f"by {brought['user']}" if brought["user"] else ""
    origin = ", ".join(part for part in (brought["command"], by) if part)
    run = f"{brought['manager']} ({origin})" if origin else brought["manager"]
    hold = f"; «{brought['hold']}» holds back such updates" if brought["hold"] else ""
    yield f"  it came with {run}, {to_the_minute(brought['time'])}{hold}"


def _absence_lines(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield how long the trial kept the node out of service, and any foreign cordon on it."""
    seconds = state.get("out_of_service_seconds")  # not in older states
    if seconds is not None:
        time = f"{int(seconds) // 60}:{int(seconds) % 60:02}"
        yield f"  out of service for {time} minutes, from the order to reboot to the uncordon"
    if state["cluster"]["foreign_cordon"]:
        yield f"  the node is {whose_cordon(state['cluster'])}"


def _untried_lines(state: Mapping[str, Any]) -> list[str]:
    """Return the reasons of the checks that a sound verdict on this boot left undecided."""
    verdict = state["verdict"] or {}
    if verdict.get("outcome") != Outcome.SOUND:
        return []  # its reasons are above
    undecided = verdict.get("undecided", {})  # not in older states
    return [f"  {reason}" for reasons in undecided.values() for reason in reasons]
