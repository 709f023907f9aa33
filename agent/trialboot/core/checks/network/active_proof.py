"""Defines and judges the active proof: targets that pods must be able to reach, and pings.

The other checks see what is attached, not whether packets arrive. Only this one notices a kernel
that computes wrong VXLAN checksums, or drops packets from a pod to another node.
"""

import re
from dataclasses import dataclass, replace
from ipaddress import ip_address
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
from trialboot.core.python_compat import TextEnum
from trialboot.core.verdict import NOT_TRIED, Check, CheckAnswer, make_check

_WAY: Final = re.compile(r"(tcp|ping)://(?:\[([0-9a-f:.]+)\]|([0-9.]+))(?::([0-9]{1,5}))?")
_MAX_PORT: Final = 65535
TARGETS: Final = "targets from inside pods"
"""The kind of traffic that goes to the operator's targets. The other kinds are pings."""


class ProbeMethod(TextEnum):
    """How a target is reached."""

    TCP = "tcp"
    """A connection that is accepted or refused: either way packets went there and back."""
    PING = "ping"
    GATEWAY = "gateway"
    """The pod's own gateway: by ping, or by ARP if it answers nothing else."""
    SERVICE = "service"
    """The API server's Service: Kubernetes puts its address into each pod's environment."""
    ECHO = "echo"
    """A ping that only the address itself can answer."""
    CONNECT = "connect"
    """A connection that is accepted. A Service that leads nowhere may refuse it on this node."""
    DNS = "dns"
    """A query over UDP that is answered with a record."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeAddress:
    """One address, and how to reach it."""

    STORED_AS: ClassVar[str] = "Way"

    means: ProbeMethod
    address: str = ""
    """An IPv4 or IPv6 address; a name would need DNS. Empty if it is read from a pod."""
    port: int = 0
    source: str = ""
    """The own address to send from; empty for the one that the route gives."""
    size: int = 0
    """The size of an echo request with its IP header, in bytes; 0 for a small one."""
    name: str = ""
    """The address whose name a DNS query asks for."""
    flow: int = 0
    """Distinguishes ways that are otherwise equal, so that each gets a socket of its own."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeTarget:
    """One target from the configuration. It is reached if any of its ways works."""

    text: str
    ways: tuple[ProbeAddress, ...]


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


@dataclass(frozen=True, slots=True, kw_only=True)
class DefaultGateway:
    """The link and address of the default gateway."""

    STORED_AS: ClassVar[str] = "Door"

    index: int
    """Index of the link."""
    gateway: str


def parse_target(text: str) -> ProbeTarget:
    """Parse a target: one way, or several separated by spaces. Raises `ValueError`.

    `gateway`, `service`, `tcp://ADDRESS:PORT`, `ping://ADDRESS`.
    """
    ways = tuple(_parse_probe(word) for word in text.split())
    if not ways:
        raise ValueError("it is empty")
    return ProbeTarget(text=" ".join(text.split()), ways=ways)


def _parse_probe(word: str) -> ProbeAddress:
    if word in (ProbeMethod.GATEWAY, ProbeMethod.SERVICE):
        return ProbeAddress(means=ProbeMethod(word))
    match = _WAY.fullmatch(word)
    if not match:
        raise ValueError(
            f"{word!r} is not «gateway», «service», «tcp://ADDRESS:PORT» or «ping://ADDRESS»"
        )
    means, bracketed, bare, digits = match.groups()
    address = str(ip_address(bracketed or bare))  # its ValueError is clear enough
    port = int(digits or 0)
    if (means == ProbeMethod.TCP) != (0 < port <= _MAX_PORT):
        raise ValueError(f"{word!r}: tcp takes a port from 1 to {_MAX_PORT}, ping takes none")
    return ProbeAddress(means=ProbeMethod(means), address=address, port=port)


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
