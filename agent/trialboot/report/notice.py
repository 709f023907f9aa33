"""Builds the short notice that is shown at login and after a package run."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from trialboot.core.words import Phase, read_as
from trialboot.report.advice import has_worse_network
from trialboot.report.blame import is_blamed
from trialboot.report.following import (
    named,
    next_boot,
    waits_for_contract,
    waits_for_fleet,
    waits_for_one_shot,
)
from trialboot.report.layout import WIDTH, fill

MAX_NOTICE: Final = 4
"""The maximum number of lines. The scripts that print the notice stop after one more."""
_PREFIX: Final = "trialboot: "
UNPINNED: Final = "A pre-check failed, and nothing holds it back here"


def condemned_lines(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield the reason for each failed boot set, without repeating the verdict shown below."""
    reasons = (state["verdict"] or {}).get("reasons", ())
    for failed in state["condemned"]:
        why = failed["why"].removeprefix(f"{failed['release']} ")
        first = next((reason for reason in reasons if reason in why), "")
        shown = f"{why.partition(first)[0].rstrip(': ')}, for the reasons below" if first else why
        yield f"{'failed' if is_blamed(failed) else 'not proven'}: {failed['release']}: {shown}"


def unprotected_lines(state: Mapping[str, Any]) -> list[str]:
    """Return, before a trial, which failure this host would not undo by itself."""
    protection = (state["next"] or {}).get("protection")
    is_next = state["phase"] == Phase.ARMED and not waits_for_fleet(state)
    if not is_next or not protection or not protection["reasons"]:
        return []
    first, *others = protection["reasons"]
    more = f" (and {len(others)} more: trialboot doctor)" if others else ""
    return [f"Protection is {protection['level']}: {first}{more}."]


def damage_lines(state: Mapping[str, Any]) -> list[str]:
    """Return the known-good's damage, unless the sentence about the next boot mentions it."""
    outlook = state["next"]
    if not outlook:
        return []
    shown = next_boot(state)
    return [f"The known-good is not whole: {w}." for w in outlook["damage"] if w not in shown]


def failed_before_lines(state: Mapping[str, Any]) -> list[str]:
    """Return a line if the candidate has failed here before; older state files lack the key."""
    why = state.get("failed_before")
    return [f"It has failed here before: {why}."] if why else []


def notice_lines(state: Mapping[str, Any]) -> list[str]:
    """Return a few lines for the login screen and the end of a package run; often none.

    They are wrapped here, because nothing wraps them later. Each text is cut after two lines.
    """
    width = WIDTH - len(_PREFIX)
    lines = [line for text in _notices(state) for line in fill(text, width, others="  ", most=2)]
    if not lines:
        return []
    is_calm = state["phase"] in {Phase.STEADY, Phase.ARMED}
    more = "status" if state["report_only"] or has_worse_network(state) else "next"
    end = f"more: trialboot {more if is_calm else 'why'}"
    return [f"{_PREFIX}{line}" for line in (*lines[:MAX_NOTICE], end)]


def _notices(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield what everybody at this host should know, the worst first."""
    outlook, refused = state["next"], state["refused"]
    is_calm = state["phase"] in {Phase.STEADY, Phase.ARMED}
    yield from (f"No reboot yet: {row['what']}." for row in state.get("half_installed", ()))
    yield from _calm_notices(state) if is_calm else _trial_notices(state)
    if outlook and (outlook["changes"] != [] or outlook["damage"]) and (is_calm or refused):
        yield next_boot(state)
    yield from damage_lines(state)
    yield from failed_before_lines(state) if state["phase"] == Phase.ARMED else ()
    if refused and not waits_for_one_shot(state) and not waits_for_contract(state):
        head = "It is not tried" if state["pinned"] or refused["obstacles"] else UNPINNED
        yield f"{head}: {[*refused['obstacles'], *refused['objections']][0]}"
    yield from unprotected_lines(state)


def _calm_notices(state: Mapping[str, Any]) -> Iterator[str]:
    if state["report_only"]:
        yield "the record could not be read: only reports are made"
    if has_worse_network(state):
        first, *others = state["verdict"]["reasons"]
        more = f" (and {len(others)} more)" if others else ""
        yield f"the network is worse than before: {first}{more}"


def _trial_notices(state: Mapping[str, Any]) -> Iterator[str]:
    yield f"{read_as(state['phase'])}: {state['meaning']}"
    if state["phase"] == Phase.TRIAL:
        yield f"a reboot now would go back to the known-good {named(state['known_good'])}"
    else:
        yield from list(condemned_lines({**state, "verdict": None}))[-1:]
