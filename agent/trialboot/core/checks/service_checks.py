"""Compares the host's services with the baseline.

A service that a boot or a package run has left failed fails the check. That is no proof, and has
until the deadline, because a restart may still heal it. One that fails at rest is only named.

A stopped service may have ended its work, so it is only named too. It counts if it is still
enabled, and is vital or has just failed: `systemctl reset-failed` repairs nothing.

A failed service that no boot would start counts only if it is vital. A timer may have run it, or
an upgrade may have replaced it, as Debian 13 replaces postfix@-.service with postfix.service.
"""

from collections.abc import Collection
from dataclasses import replace

from trialboot.core.baseline.systemd_services import is_vital_service, select_services
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.baseline_comparison import ComparisonContext
from trialboot.core.sample.network_facts import SystemdServices
from trialboot.core.verdict import SERVICE, BrokenItemFinding, Check, make_check, truncate_reasons


def check_services(
    case: ComparisonContext,
    now: SystemdServices | Unknown,
    *,
    is_strict: bool,
    broken_before: Collection[str],
) -> Check:
    """Check the services. `broken_before` are the subjects that the last sample has lacked."""
    if isinstance(now, Unknown):
        return make_check(CheckName.SERVICES, idle=now.why)
    baseline = case.baseline
    pinned = select_services(baseline.services, case.pinned)
    failed: list[BrokenItemFinding] = []
    named: list[str] = []
    notes: list[str] = []
    for name in sorted({*baseline.services, *baseline.named_services}.difference(now.active)):
        subject, is_down = f"{SERVICE}{name}", name in now.failed or name in now.starting
        words = f"{name} {_describe_state(name, now)}, it ran before"
        is_missed = name in empty_if_unknown(now.stopped) and (
            is_vital_service(name) or subject in broken_before or subject in case.known_losses
        )
        is_needed = name in baseline.services and (
            name not in now.unwanted or is_vital_service(name)
        )
        may_count = is_needed and (is_strict or subject in case.known_losses)
        if name in pinned or (may_count and (is_down or is_missed)):
            failed.append(BrokenItemFinding(subject, words))
        elif name in now.failed:
            named.append(words)
        elif is_down or isinstance(now.stopped, Unknown) or name in now.stopped:
            (named if may_count else notes).append(words)
    known = case.known_losses.difference(f"{SERVICE}{name}" for name in pinned)
    check = make_check(CheckName.SERVICES, failed, notes, known=known)
    return replace(check, untried=truncate_reasons(named, "the services"))


def _describe_state(name: str, now: SystemdServices) -> str:
    if name in now.failed:
        return "has failed"
    return "has not finished starting" if name in now.starting else "is stopped"
