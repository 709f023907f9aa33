"""Adds to a verdict what the kernel and the agents logged, and the last good boot did not.

Only a device's report of failed firmware fails a trial by itself. Another new error makes a
failure conclusive if it names a lost device, a changed file or a module. After the rollback, these
lines are compared with the known-good's once more (ADR 28).

No line is new before the log of a good boot has been seen. Observe mode knows that firmware or
modules have changed, but not which files, so there a line that names only a file is no cause.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.baseline.host_items import group_devices_by_model
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.compare_with_baseline import find_missing_network_modules
from trialboot.core.checks.failed_device_firmware import (
    find_devices_with_failed_firmware,
    with_failed_device_firmware,
)
from trialboot.core.checks.firmware_errors_in_log import FirmwareFault, classify_firmware_fault
from trialboot.core.checks.network.running_agents import (
    describe_refusal,
    find_unreported_refusals,
)
from trialboot.core.checks.usual_kernel_errors import (
    error_source,
    normalize_kernel_error,
    select_new_errors,
)
from trialboot.core.failure_cause import KERNEL_REPORTS, KERNEL_WROTE, quotes_verifier
from trialboot.core.sample.cni_profiles import SPLAT
from trialboot.core.sample.kernel_refusals import MAX_QUOTES, strip_refusal_details
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.text.pod_quotes import quote_for_root
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.suspects import (
    is_new_kernel,
    mentions_change,
    mentions_module,
    mentions_word,
)
from trialboot.core.verdict import Check, Verdict, names_of_broken_items

_MAX_OTHERS: Final = 5
_RESOURCE_VENDORS: Final = {
    "nvidia.com/": "10de", "amd.com/": "1002", ".intel.com/": "8086", "habana.ai/": "1da3",
}  # fmt: skip
"""The PCI vendor of the GPUs and accelerators that a device plugin offers under each domain."""
_NO_PROOF: Final = re.compile(
    r"link (?:is |status )?(?:definitely )?down|carrier|cable|transceiver|sfp|taint", re.IGNORECASE
)
"""What a switch or a cable causes too, and what each module from outside the kernel logs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootKernelErrors:
    """The kernel's errors in a boot, and what tells which of them matter."""

    STORED_AS: ClassVar[str] = "KernelEvidence"
    errors: tuple[str, ...] | Unknown = ()
    """The oldest first."""
    usual: tuple[str, ...] | None = None
    """The errors of the last good boot; None if they are not known."""
    changes: tuple[Change, ...] = ()
    """How this boot differs from that one."""
    built_in: tuple[str, ...] = ()
    """The modules of the baseline that are part of this kernel."""
    of_failed_trial: tuple[str, ...] = ()
    """After a rollback: the lines that counted against the candidate."""


def add_log_errors_to_verdict(
    verdict: Verdict,
    baseline: Baseline | None,
    seen: NodeSample,
    kernel: BootKernelErrors,
    *,
    is_candidate: bool,
) -> Verdict:
    """Return the verdict with what the logs add to it, and with its cause as the first reason."""
    errors = empty_if_unknown(kernel.errors)
    if kernel.of_failed_trial:
        own = select_new_errors(kernel.of_failed_trial, errors)
        shared = tuple(line for line in kernel.of_failed_trial if line not in own)
        verdict = replace(verdict, shared_errors=shared)
    new = select_new_errors(errors, kernel.usual or ())
    devices = list_lost_devices(verdict.checks, baseline, seen) if baseline else set()
    if baseline and is_candidate and kernel.usual is not None:
        present = empty_if_unknown(seen.host.devices)
        dead = list(
            find_devices_with_failed_firmware(baseline.devices, present, new, kernel.usual)
        )
        verdict = with_failed_device_firmware(verdict, dead)
        devices.update(one.address for one in dead)
    if verdict.outcome is Outcome.SOUND:
        return verdict
    unloaded = find_missing_network_modules(baseline, seen.modules) if baseline else ()
    modules = [name for name in unloaded if name not in kernel.built_in]
    can_lead = kernel.usual is not None and verdict.outcome is Outcome.WORSE
    leading = _select_causes(new, kernel, devices, modules) if can_lead else ()
    others = _select_others([line for line in new if line not in leading])
    refusals, logged = _quote_agents(verdict, baseline, seen)
    if leading and is_candidate:
        rests_on_log = verdict.in_doubt or verdict.elsewhere
        verdict = replace(
            verdict,
            in_doubt=False,
            elsewhere=False,
            is_bearable=verdict.is_bearable or verdict.elsewhere,
            kernel_errors=leading,
            rests_on_log=rests_on_log,
        )
    is_refused = quotes_verifier(refusals[0]) if refusals else verdict.refused_by_verifier
    return replace(
        verdict,
        # Only a candidate has the `kernel_errors` that would show another cause.
        refused_by_verifier=is_refused and (is_candidate or not leading),
        reasons=(*(f"{KERNEL_REPORTS}{line}" for line in leading), *refusals, *verdict.reasons),
        evidence=(
            *verdict.evidence,
            *logged,
            *(f"module {name} was loaded and is not" for name in modules),
            *(f"{KERNEL_WROTE}{line}" for line in others),
        ),
    )


def _select_causes(
    new: Sequence[str], kernel: BootKernelErrors, devices: set[str], modules: Sequence[str]
) -> tuple[str, ...]:
    """Return the new errors that name a change, or one of these lost devices and modules."""
    reworded = _find_sources_that_may_reword(kernel)
    ranks = {}
    for line in new:
        fault = classify_firmware_fault(line)
        is_changed = any(mentions_change(line, change) for change in kernel.changes)
        is_lost = any(mentions_word(line, one) for one in devices) or any(
            mentions_module(line, one) for one in modules
        )
        is_noise = not fault and (_NO_PROOF.search(line) or error_source(line) in reworded)
        if (is_changed or is_lost) and not is_noise:
            ranks[line] = (not is_changed, not is_lost, not fault, not SPLAT.search(line))
    kinds: dict[str, str] = {}
    for line in sorted(ranks, key=ranks.__getitem__):
        kinds.setdefault(normalize_kernel_error(line), line)
    return tuple(kinds.values())[:MAX_QUOTES]


def _find_sources_that_may_reword(kernel: BootKernelErrors) -> set[str]:
    """Return the drivers of a new kernel that no longer log one of their usual errors."""
    if not any(map(is_new_kernel, kernel.changes)):
        return set()
    gone = select_new_errors(kernel.usual or (), empty_if_unknown(kernel.errors))
    return set(map(error_source, gone))


def _select_others(lines: Sequence[str]) -> list[str]:
    """Return the errors that are only quoted. One noisy driver displaces no other."""
    counts: Counter[str] = Counter()
    turns = {}
    for line in sorted(lines, key=lambda x: (not SPLAT.search(x), -classify_firmware_fault(x))):
        counts[error_source(line)] += 1
        turns[line] = counts[error_source(line)]
    return sorted(turns, key=turns.__getitem__)[:_MAX_OTHERS]


def select_new_firmware_failures(kernel: BootKernelErrors) -> tuple[str, ...]:
    """Return the new errors in which a driver says that firmware has failed.

    A file that the kernel's loader did not find is none, because the driver may try another.
    """
    if kernel.usual is None:
        return ()
    new = select_new_errors(empty_if_unknown(kernel.errors), kernel.usual)
    return tuple(line for line in new if classify_firmware_fault(line) >= FirmwareFault.FAILED)


def list_lost_devices(checks: Sequence[Check], baseline: Baseline, seen: NodeSample) -> set[str]:
    """Return the names and bus addresses by which the kernel knows the devices that failed."""
    return set(_name_lost_devices(names_of_broken_items(checks), baseline, seen)) - {""}


def _name_lost_devices(broken: set[str], baseline: Baseline, seen: NodeSample) -> Iterator[str]:
    silent = {one.link for one in baseline.gateways if one.subject in broken}
    for link in baseline.links:
        if link.subject in broken or not silent.isdisjoint({link.name, link.master}):
            yield from (link.name, link.bus)
    present = group_devices_by_model(empty_if_unknown(seen.host.devices))
    for lost in (one for one in baseline.devices if one.subject in broken):
        yield from (x.address for x in present.get(lost.model, ()) if x.driver not in lost.drivers)
    short = [one.name for one in baseline.resources if one.subject in broken]
    models = tuple(
        f"{kind} {vendor}:"
        for domain, vendor in _RESOURCE_VENDORS.items()
        if any(domain in name for name in short)
        for kind in ("gpu", "accelerator")
    )
    yield from (x.address for model in present if model.startswith(models) for x in present[model])


def _quote_agents(
    verdict: Verdict, baseline: Baseline | None, seen: NodeSample
) -> tuple[list[str], list[str]]:
    """Return the agents' refusals: the new ones that explain lost packets, and the others."""
    pings = (why for one in verdict.checks if one.name == CheckName.PROOF for why in one.reasons)
    usual = baseline.cni.refusals if baseline and verdict.reasons[0] in pings else None
    causes, others = [], []
    for agent, quote in find_unreported_refusals(seen.cni, verdict.reasons):
        kind = strip_refusal_details(quote)
        if kind and usual is not None and (agent, kind) not in usual:
            causes.append(describe_refusal(agent, quote))
        else:
            others.append(f"{agent} logged: {quote_for_root(quote)}")
    return causes, others
