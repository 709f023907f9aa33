"""Formats verdicts and contracts for people."""

import errno
import os
from collections.abc import Iterable
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.verify.contract import (
    Amendments,
    Contract,
    amended,
    is_line_named,
    lines_of,
    promises_of,
)
from trialboot.core.verify.pings import promised_pings
from trialboot.core.verify.verdict import Check, CheckAnswer, Verdict, is_idle

NO_PERMISSION: Final = os.strerror(errno.EACCES)
_ANSWERS: Final = {
    CheckAnswer.PASS: "pass",
    CheckAnswer.FAIL: "FAIL",
    CheckAnswer.NO_VERDICT: "not known",
}


def verdict_lines(verdict: Verdict) -> list[str]:
    """Return lines for the outcome, for each check with its reasons, and for the evidence."""
    noted = {note for check in verdict.checks for note in check.notes}
    checked = {reason for check in verdict.checks for reason in check.reasons}
    return [
        f"{verdict.outcome}",
        *(f"  - {reason}" for reason in verdict.reasons if reason not in checked),
        *(line for check in verdict.checks for line in _check_lines(check)),
        *(f"  evidence: {line}" for line in verdict.evidence),
        *(f"  note: {note}" for note in verdict.notes if note not in noted),
    ]


def _check_lines(check: Check) -> Iterable[str]:
    answer = "nothing to look at" if is_idle(check) else _ANSWERS[check.answer]
    yield f"  {check.name:<12}{answer}"
    yield from (f"    - {reason}" for reason in check.reasons)
    yield from (f"    note: {note}" for note in check.notes)


def contract_lines(
    contract: Contract | Unknown | None,
    amendments: Amendments,
    reached: tuple[str, ...] | Unknown | None = None,
) -> list[str]:
    """Return a line for each promise of the contract, in the syntax of the operator's file.

    `reached` is what answered the node's packets on the last sound boot.
    """
    if contract is None:
        return ["Nothing was learned yet: a contract is learned from the first sound verdict."]
    if isinstance(contract, Unknown):
        if NO_PERMISSION in contract.why:
            return ["Only root may read the contract: run it with sudo."]
        return [
            f"The contract cannot be read: {contract.why}.",
            "«trialboot contract --forget» sets it aside; the next sound verdict learns another.",
        ]
    cni = contract.cni
    known = {promise.subject for promise in promises_of(contract)}
    added = [p for p in promises_of(amended(contract, amendments)) if p.subject not in known]
    return [
        f"learned {contract.learned_at} in boot {contract.boot}, kernel {contract.kernel}",
        f"CNI: {', '.join(cni.plugins) or 'no configuration seen'}",
        *(f"image: {agent} {image}" for agent, image in cni.images),
        *(f"{line}{_amendment(subject, amendments)}" for subject, line in lines_of(contract)),
        *_reach_lines(reached, amendments),
        *(f"{promise.line}  (added)" for promise in added),
    ]


def _reach_lines(reached: tuple[str, ...] | Unknown | None, amendments: Amendments) -> list[str]:
    if isinstance(reached, Unknown):
        return [f"What answered this node's pings cannot be read: {reached.why}."]
    return [
        f"{line}  (ignored)" if is_line_named(subject, amendments.ignore) else line
        for subject, line in promised_pings(reached or ())
    ]


def _amendment(subject: str, amendments: Amendments) -> str:
    """Return what the operator's file changes about one promise."""
    if is_line_named(subject, amendments.ignore):
        return "  (ignored)"
    return "  (pinned)" if is_line_named(subject, amendments.pin) else ""
