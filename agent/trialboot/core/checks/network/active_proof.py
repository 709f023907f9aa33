"""Defines and judges the active proof: targets that pods must be able to reach, and pings.

The other checks see what is attached, not whether packets arrive. Only this one notices a kernel
that computes wrong VXLAN checksums, or a firewall that drops the NodePorts.
"""

from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.pings import (
    Ping,
    baseline_name_of_ping_group,
    index_pings_by_group_and_family,
    is_ping_baseline_line,
    judge_pings,
    update_ping_baseline,
)
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod, ProbeTarget
from trialboot.core.verdict import NOT_TRIED, Check, CheckAnswer, make_check

TARGETS: Final = "targets from inside pods"
"""The kind of traffic that goes to the operator's targets. The other kinds are pings."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TargetResult:
    """Whether one target was reached from the pods that were tried."""

    STORED_AS: ClassVar[str] = "Reach"

    target: str
    reached: bool
    why: str = ""
    """Why the last attempt failed; empty if the target was reached."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProofResult:
    """The result of trying all targets."""

    STORED_AS: ClassVar[str] = "Proof"
    pods: tuple[str, ...]
    """The kinds of the pods that were tried: `lxc*`, or the link of the health endpoint.

    Targets are tried from inside these pods. Without targets, the pods were only pinged.
    """
    reaches: tuple[TargetResult, ...] = ()
    pings: tuple[Ping, ...] = ()
    """Sent from the node itself, or from the CNI's own endpoint."""
    untried: str = ""
    """Why nothing was tried. Set only if the operator has not enabled targets."""
    why_no_knocks: str = ""
    """Why the node could not knock, although clients enter it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DefaultGateway:
    """The link and address of the default gateway."""

    STORED_AS: ClassVar[str] = "Door"

    index: int
    """Index of the link."""
    gateway: str


def fill_in_service_address(target: ProbeTarget, service: ProbeAddress | None) -> ProbeTarget:
    """Replace `service` with the address that a pod has for it, in the stored text too."""
    if service is None or all(way.means is not ProbeMethod.SERVICE for way in target.ways):
        return target
    ways = tuple(service if way.means is ProbeMethod.SERVICE else way for way in target.ways)
    return replace(target, ways=ways, text=f"{target.text} ({service.address}:{service.port})")


def check_active_proof(
    proof: ProofResult | Unknown | None, before: tuple[str, ...] | Unknown | None
) -> Check:
    """Compare what is reached now with what was reached on the last sound boot (`before`).

    Only a target that was reached before can fail. Such a failure is not conclusive: it counts at
    the deadline, if it persists. `proof` is None if the operator wants no packets at all, and
    `before` is None on a first boot.
    """
    passed = Check(name=CheckName.PROOF, answer=CheckAnswer.PASS)
    if proof is None:
        return passed
    if isinstance(proof, Unknown):
        why = f"the pings and probes have no result: {proof.why}"
        return make_check(CheckName.PROOF, undecided=[why])
    if proof.untried:
        return replace(passed, untried=(f"{NOT_TRIED}pings: {proof.untried}",))
    if not proof.reaches and not proof.pings:
        return replace(passed, idle="there is nothing to send packets to")
    pods = "1 pod" if len(proof.pods) == 1 else f"{len(proof.pods)} pods"
    kinds = ", ".join(dict.fromkeys(proof.pods))
    failed, undecided, notes = judge_pings(proof.pings, before)
    for reach in (one for one in proof.reaches if not one.reached):
        words = f"{reach.target} is not reached from {pods} ({kinds}): {reach.why}"
        if isinstance(before, Unknown):
            undecided.append(f"{words}; whether it was before is not known: {before.why}")
        elif reach.target in (before or ()):
            failed.append(f"{words}; it was on the last sound boot")
        else:
            notes.append(f"{words}; and was not before")
    answer = (
        CheckAnswer.FAIL if failed else CheckAnswer.NO_VERDICT if undecided else CheckAnswer.PASS
    )
    reasons = (*failed, *undecided)
    return Check(name=CheckName.PROOF, answer=answer, reasons=reasons, notes=tuple(notes))


def judge_each_traffic_kind(
    proof: ProofResult, before: tuple[str, ...] | Unknown | None
) -> dict[str, CheckAnswer]:
    """Return an answer for each kind of traffic sent, compared with the last sound boot.

    A kind of ping has no verdict if nothing answers and too little is known from earlier boots.
    """
    known = () if before is None or isinstance(before, Unknown) else before
    found: dict[str, CheckAnswer] = {}
    if proof.reaches:
        lost = any(not reach.reached and reach.target in known for reach in proof.reaches)
        found[TARGETS] = CheckAnswer.FAIL if lost else CheckAnswer.PASS
    for group, pings in index_pings_by_group_and_family(proof.pings).items():
        failed, _, _ = judge_pings(pings, before)
        answered = (
            CheckAnswer.PASS if any(ping.answered for ping in pings) else CheckAnswer.NO_VERDICT
        )
        found[baseline_name_of_ping_group(*group)] = CheckAnswer.FAIL if failed else answered
    return found


def update_reachability_baseline(proof: ProofResult, before: tuple[str, ...]) -> tuple[str, ...]:
    """Return what a sound boot has reached. Without a pod, the earlier targets are kept."""
    pinged = update_ping_baseline(proof.pings, before)
    if proof.pods:
        targets = {reach.target for reach in proof.reaches if reach.reached}
    else:
        targets = {line for line in before if not is_ping_baseline_line(line)}
    return tuple(sorted({*targets, *pinged}))
