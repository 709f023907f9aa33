"""Describes the last trial: what happened, why, and what to do now."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from trialboot.core.regex import regex
from trialboot.core.words import Outcome, Phase
from trialboot.report.advice import NOTHING, advice, headline
from trialboot.report.screens import MAX_LINES, to_the_minute, whose_cordon

_ARMED: Final = regex(r"^armed: The next boot (.*?)\.? \([0-9a-f]{12}\)$", re.DOTALL)
_CAUSE: Final = "the kernel refused "
"""The prefix of reasons that quote the kernel. They explain the others, so they come first."""


def why_lines(state: Mapping[str, Any]) -> list[str]:
    """Return the last trial in at most ten lines: what happened, why, and what to do now."""
    what = advice(state)
    if not state["story"]:
        none = "No trial has run on this host yet."
        return [none] if what == NOTHING else [none, f"to do: {what}"]
    room = MAX_LINES - 2  # the first and the last line are always there
    moments = [
        # Drop «The next boot», which is past now, and the fingerprint, which the next moment has.
        to_the_minute(moment["at"]) + "  " + _ARMED.sub(r"armed: \1", moment["text"])
        for moment in state["story"][-room:]
    ]
    reasons = list(state["condemned"][-1].get("reasons", ())) if state["condemned"] else []
    reasons.sort(key=lambda reason: not reason.startswith(_CAUSE))
    shown = "\n".join(moments)
    why = [f"  reason: {reason}" for reason in reasons if reason not in shown]
    lines = [*moments, *why[:1], *_brought_lines(state), *why[1:]]
    lines += [*_untried_lines(state), *_absence_lines(state)]
    if len(lines) > room:
        more = f"  … and {len(lines) - room + 1} more: trialboot why --json"
        lines = [*lines[: room - 1], more]
    return [headline(state), *lines, f"to do: {what}"]


def _brought_lines(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield which package run brought the failed boot set, and how to hold such updates."""
    brought = state.get("brought")  # not in older states
    if not brought or state["phase"] not in {Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED}:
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
