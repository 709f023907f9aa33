"""Builds the screen of `trialboot why`: the last trial's cause, its result, and its timeline."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from trialboot.core.regex import regex
from trialboot.core.timestamp import to_the_minute
from trialboot.core.words import SAME_FAULT, Control, Outcome, Phase
from trialboot.report.blame import is_blamed
from trialboot.report.layout import (
    Block,
    Cell,
    Table,
    Tone,
    Toned,
    bad,
    brief,
    faint,
    good,
    warning,
)
from trialboot.report.next_boot import is_same
from trialboot.report.progress import VerifyProgress
from trialboot.report.rows import (
    Row,
    cause_of,
    cordon_of,
    findings_of,
    first_of,
    labeled,
    last_failure,
    last_turn,
    minutes,
    name_of,
    probation_rows,
    refusal_rows,
    when,
)
from trialboot.report.screens import Screen
from trialboot.report.situation import HELD, OBSERVING, OK, RECOVERED, Situation, situation_of
from trialboot.report.status_screen import passed_checks, trouble_rows, untried_checks

_MAX_MOMENTS: Final = 5
_MAX_PACKAGES: Final = 6
_NO_TRIAL: Final = "No trial has run on this host yet."
_STEPS: Final[Mapping[str, Cell]] = {
    "armed": "prepared",  # on screens, «armed» is only the mode
    "no longer armed": "withdrawn",
    "not armed yet": "postponed",
    "trial": "trial",
    "unsure": warning("unsure"),
    "blessed": good("blessed"),
    "failed": bad("failed"),
    "condemned": bad("failed"),  # older releases
    "recovered": good("recovered"),
    "stranded": bad("stranded"),
    "retry": "retry",
    "allow": "allow",
    "go-alone": "go-alone",
    "drill": "drill",
}
"""The word in the timeline for each prefix of a moment."""
_NOISE: Final = regex(r"^The next boot |^verdict worse: |\.? \([0-9a-f]{12}\)$", re.DOTALL)
"""What is past by now, repeats the step, or only `status --verbose` needs."""
_COMPARED: Final[Mapping[str | None, str]] = {
    Control.DOUBTED: "the fault may lie elsewhere; the known-good will show that",
    Control.NODE: f"{SAME_FAULT}, so the change is not to blame",
    Control.ELSEWHERE: f"{SAME_FAULT}; its cause may lie outside this node",
    Control.OVER: f"{SAME_FAULT}, which is over now",
}


def why_screen(
    state: Mapping[str, Any], progress: VerifyProgress | None = None, *, verbose: bool = False
) -> Screen:
    """Return the result of the last trial, its cause and what to do, and then its timeline."""
    situation, failed, turn = situation_of(state, progress), last_failure(state), last_turn(state)
    rows: list[Row] = []
    if failed:
        situation = _with_failure(situation, state, failed)
        rows += _failure_rows(state, failed, verbose=verbose)
    elif turn and turn["text"].startswith("blessed: ") and situation.word == OK:
        how = "was blessed by hand" if "by the operator" in turn["text"] else "passed its trial"
        name = name_of(state, state["known_good"])
        situation = situation._replace(text=f"{name} {how} at {when(turn['at'])} UTC")
        rows += _success_rows(state, turn, verbose=verbose)
    else:
        rows += _finding_rows(findings_of(state["verdict"]), verbose=verbose)
    rows += [*_crash_rows(state, verbose=verbose), *probation_rows(state), *_service_rows(state)]
    if state["condemned"] and not failed:
        earlier = state["condemned"][-1]
        rows.append(
            ("earlier", f"{_how_ended(earlier['release'], earlier)} («trialboot history»)")
        )
    rows += [*refusal_rows(state, verbose=verbose), *trouble_rows(state, verbose=verbose)]
    advice = [*situation.advice("trialboot why")]
    if not state["story"]:
        return Screen(situation.headline, [_NO_TRIAL, "", Table(rows)], advice)
    lines = 0 if verbose else 1 if rows else 2
    return Screen(situation.headline, [Table(rows)], advice, [_timeline(state, lines)])


def _with_failure(
    situation: Situation, state: Mapping[str, Any], failed: Mapping[str, Any]
) -> Situation:
    """Return the situation with the failure as its subject."""
    word = RECOVERED if situation.word in {OK, OBSERVING, HELD} else situation.word
    return situation._replace(word=word, text=_how_ended(name_of(state, failed), failed))


def _how_ended(name: str, failed: Mapping[str, Any]) -> str:
    at = f"{when(failed['at'])} UTC"
    if failed.get("recalled"):  # not in older states
        return f"{name} was recalled at {at}"
    return f"{name} failed at {at}" if is_blamed(failed) else f"{name} was not proven at {at}"


def _failure_rows(
    state: Mapping[str, Any], failed: Mapping[str, Any], *, verbose: bool
) -> Iterator[Row]:
    reasons = cause_of(failed)
    yield from _finding_rows(reasons, verbose=verbose)
    yield "result", _result(state)
    if compared := _COMPARED.get(failed.get("control")):
        yield "compared", compared
    if _is_back(state):
        own = [why for why in findings_of(state["verdict"]) if why not in reasons]
        yield from labeled("now", first_of(own, 1, verbose=verbose))
    yield from _package_rows(state, verbose=verbose)


def _finding_rows(reasons: list[str], *, verbose: bool) -> Iterator[Row]:
    """Yield the cause, which is never cut, and the first of the other findings."""
    yield from labeled(Toned(Tone.STRONG, "cause"), reasons[:1])
    yield from labeled("also", first_of(reasons[1:], 1, verbose=verbose, lines=1))


def _is_back(state: Mapping[str, Any]) -> bool:
    return is_same(state["known_good"], state["running"])


def _result(state: Mapping[str, Any]) -> Cell:
    """Return what trialboot has done about a failure, and how far that has got."""
    name, verdict = name_of(state, state["known_good"]), state["verdict"]
    if not state["known_good"]:
        return bad("no rollback", ": there is no known-good")
    if not _is_back(state):
        if state["phase"] == Phase.STRANDED:
            return bad("no rollback", f": {name} does not run, and the node stays cordoned")
        return warning("rollback pending", f": {name} boots next")
    if not verdict:
        return warning("rolled back", f" to {name}, which is being checked")
    if verdict["outcome"] == Outcome.SOUND:
        return good("rolled back", f" to {name}, which is sound")
    how = "fails too" if verdict["outcome"] == Outcome.WORSE else "is not proven"
    return bad("rolled back", f" to {name}, which {how}")


def _package_rows(state: Mapping[str, Any], *, verbose: bool) -> Iterator[Row]:
    """Yield the package run that brought the change, or the changes that the rollback left."""
    if brought := state.get("brought"):  # not in older states
        by = f", by {brought['user']}" if brought["user"] else ""
        run = brought["command"] or brought["manager"]
        yield "came with", brief(f"{run}{by}, {when(brought['time'])} UTC", 2 * (not verbose))
        # The commands of a state without advice would stop kernel updates.
        if verbose and "advice" in brought:
            yield from ((key, f"«{brought[key]}»") for key in ("undo", "hold") if brought[key])
    if others := state.get("other_packages"):  # not in older states
        yield "packages", _other_packages(others, verbose=verbose)


def _other_packages(others: Mapping[str, Any], *, verbose: bool) -> str:
    if others["count"] is None:
        return f"which others changed is not known: {others['unknown']}"
    if not others["count"]:
        return "no other is known to have changed since the last sound boot"
    shown = others["changes"][: None if verbose else _MAX_PACKAGES]
    left = others["count"] - len(shown)
    more = f", and {left} more" if left else ""
    return f"also changed, and not rolled back: {', '.join(map(_package, shown))}{more}"


def _package(change: Mapping[str, str]) -> str:
    if not change["after"]:
        return f"{change['name']} (removed)"
    versions = " → ".join(filter(None, (change["before"], change["after"])))
    return f"{change['name']} {versions}"


def _success_rows(
    state: Mapping[str, Any], blessed: Mapping[str, str], *, verbose: bool
) -> Iterator[Row]:
    yield "result", "it is the known-good"
    if blessed["boot"] == state["boot"]:  # a later boot's verdict is not about the trial
        untried = first_of(untried_checks(state["verdict"]), 3, verbose=verbose)
        yield from labeled("verdict", [good("sound", f": {passed_checks(state['verdict'])}")])
        yield from labeled("", untried)


def _crash_rows(state: Mapping[str, Any], *, verbose: bool) -> Iterator[Row]:
    """Yield the last crash with its first lines, if it happened since the story began."""
    last = (state.get("crashes") or {}).get("last")  # not in older states
    if not last or (state["story"] and last["at"] < state["story"][0]["at"]):
        return
    how = "a panic" if last["how"] == "panic" else "a reset by the watchdog"
    yield (
        "last crash",
        f"{how} of {last['release'] or 'an unknown kernel'}, {when(last['at'])} UTC",
    )
    yield from labeled("", first_of(last["lines"], 3, verbose=verbose, lines=1))


def _service_rows(state: Mapping[str, Any]) -> Iterator[Row]:
    seconds = state.get("out_of_service_seconds")  # not in older states
    if seconds is not None:
        yield "downtime", f"{minutes(seconds)} minutes, from the reboot to the uncordon"
    cluster = state["cluster"]
    if cluster["foreign_cordon"] or (cluster["cordoned"] and state["phase"] == Phase.STRANDED):
        yield "cluster", cordon_of(cluster)


def _timeline(state: Mapping[str, Any], lines: int) -> Block:
    """Return the last moments, each cut after `lines`; with 0, all moments, whole."""
    rows: list[Row] = []
    for moment in state["story"][-_MAX_MOMENTS if lines else 0 :]:
        prefix, _, rest = moment["text"].partition(": ")
        step, text = (_STEPS[prefix], rest) if prefix in _STEPS else ("", moment["text"])
        if prefix == "failed" and state["condemned"] and not is_blamed(state["condemned"][-1]):
            step = warning("ended")
        rows.append((faint(to_the_minute(moment["at"])), step, _NOISE.sub("", text)))
    if not any(step for _, step, _ in rows):
        rows = [(at, text) for at, _, text in rows]
    return Table(rows, most=lines)
