"""Explains a bad verdict with what the kernel and the agents logged.

No line fails a boot. But a new error that names a lost device, a changed file or a module turns a
candidate's failure into proof. The known-good's boot can still show the same fault (`control`).
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.cause import KERNEL_REPORTS, KERNEL_WROTE
from trialboot.core.differences import names_change, names_module, names_word
from trialboot.core.facts import Unknown
from trialboot.core.nextboot.change import Change
from trialboot.core.verify.check_name import CheckName
from trialboot.core.verify.checks import find_missing_network_modules
from trialboot.core.verify.learned.contract import Contract
from trialboot.core.verify.learned.host_promises import group_devices_by_model
from trialboot.core.verify.network.running import find_unreported_refusals
from trialboot.core.verify.sample.cni import SPLAT
from trialboot.core.verify.sample.facts import Observation, empty_if_unknown
from trialboot.core.verify.sample.refusals import MAX_QUOTES, refusal_kind
from trialboot.core.verify.verdict import Verdict, broken_subjects
from trialboot.core.words import Outcome

MAX_ERRORS: Final = 256
_MAX_OF_A_KIND: Final = 8
"""Enough for one line from each port of a card."""
_MAX_OTHERS: Final = 5
_NUMBER: Final = re.compile(r"\b(?:0x[0-9a-f]+|\d[0-9a-f]*|[0-9a-f]{8,})\b")
_NO_PROOF: Final = re.compile(
    r"link (?:is |status )?(?:definitely )?down|carrier|cable|transceiver|sfp|taint", re.IGNORECASE
)
"""What a switch or a cable causes too, and what each module from outside the kernel logs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KernelEvidence:
    """The kernel's errors in a boot, and what tells which of them matter."""

    errors: tuple[str, ...] | Unknown = ()
    """The oldest first."""
    usual: tuple[str, ...] | None = None
    """The errors of the last good boot; None if they are not known."""
    changes: tuple[Change, ...] = ()
    """How this boot differs from that one."""
    built_in: tuple[str, ...] = ()
    """The modules of the contract that are part of this kernel."""


def error_kind(line: str) -> str:
    """Return a line without the numbers and addresses that differ from boot to boot."""
    return _NUMBER.sub("#", line)


def limit_errors(lines: Iterable[str]) -> tuple[str, ...]:
    """Return the first `MAX_ERRORS` different lines. A flood of one kind displaces no other."""
    counts: Counter[str] = Counter()
    kept = []
    for line in dict.fromkeys(lines):
        kind = error_kind(line)
        counts[kind] += 1
        if line and counts[kind] <= _MAX_OF_A_KIND:
            kept.append(line)
    return tuple(kept[:MAX_ERRORS])


def explain_verdict(
    verdict: Verdict,
    contract: Contract | None,
    seen: Observation,
    kernel: KernelEvidence,
    *,
    is_candidate: bool,
) -> Verdict:
    """Return a verdict that is not sound with its evidence, and without doubt if that is proof."""
    unloaded = find_missing_network_modules(contract, seen.modules) if contract else ()
    modules = [name for name in unloaded if name not in kernel.built_in]
    devices = set(_name_lost_devices(verdict, contract, seen)) - {""} if contract else set()

    def relevance(line: str) -> int:
        is_changed = any(names_change(line, change) for change in kernel.changes)
        is_lost = any(names_word(line, one) for one in devices) or any(
            names_module(line, one) for one in modules
        )
        return 0 if _NO_PROOF.search(line) else 2 * is_changed + is_lost

    usual = set(map(error_kind, kernel.usual or ()))
    new = [line for line in empty_if_unknown(kernel.errors) if error_kind(line) not in usual]
    new.sort(key=lambda line: (-relevance(line), not SPLAT.search(line)))
    can_lead = kernel.usual is not None and verdict.outcome is Outcome.WORSE
    leading = [line for line in new[:MAX_QUOTES] if can_lead and relevance(line)]
    evidence = (
        *(f"{KERNEL_REPORTS}{line}" for line in leading),
        *verdict.evidence,
        *_quote_agents(verdict, contract, seen),
        *(f"module {name} was loaded and is not" for name in modules),
        *(f"{KERNEL_WROTE}{line}" for line in new[len(leading) :][:_MAX_OTHERS]),
    )
    if leading and is_candidate:
        verdict = replace(verdict, in_doubt=False, elsewhere=False)
    return replace(verdict, evidence=evidence)


def _name_lost_devices(verdict: Verdict, contract: Contract, seen: Observation) -> Iterator[str]:
    """Yield the names and bus addresses by which the kernel knows the devices that failed."""
    broken = broken_subjects(verdict.checks)
    silent = {one.link for one in contract.gateways if one.subject in broken}
    for link in contract.links:
        if link.subject in broken or not silent.isdisjoint({link.name, link.master}):
            yield from (link.name, link.bus)
    present = group_devices_by_model(empty_if_unknown(seen.host.devices))
    for lost in (one for one in contract.devices if one.subject in broken):
        yield from (x.address for x in present.get(lost.model, ()) if x.driver not in lost.drivers)


def _quote_agents(verdict: Verdict, contract: Contract | None, seen: Observation) -> Iterator[str]:
    """Yield the agents' refusals. A new one is the cause if only lost packets would be named."""
    pings = (why for one in verdict.checks if one.name == CheckName.PROOF for why in one.reasons)
    usual = contract.cni.refusals if contract and verdict.reasons[0] in pings else None
    for line in find_unreported_refusals(seen.cni, verdict.reasons):
        agent, _, quote = line.partition(" logged: ")
        kind = refusal_kind(quote)
        is_cause = kind and usual is not None and (agent, kind) not in usual
        yield f"the kernel refused {agent}: {quote}" if is_cause else line
