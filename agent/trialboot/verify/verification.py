"""Verifies a boot: samples the node until there is a verdict."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import NamedTuple

from trialboot.config import Config, VerifyConfig
from trialboot.core.facts import ApiServer, Unknown
from trialboot.core.trial.control import last_candidate_faults
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.reboot_cordon import AHEAD
from trialboot.core.trial.state import Decision, Trial, is_network_drill_active
from trialboot.core.verify.check_name import CheckName
from trialboot.core.verify.checks import (
    check_basic_network_health,
    compare_with_contract,
)
from trialboot.core.verify.cluster_checks import mark_pods_and_resources_as_awaited
from trialboot.core.verify.cluster_view import ClusterView
from trialboot.core.verify.cni import REFUSAL
from trialboot.core.verify.comparison import has_cni_changed
from trialboot.core.verify.contract import Amendments, Contract, current_cni_promise
from trialboot.core.verify.earlier_failures import BrokenPromise, broken_promises_at_last_verdict
from trialboot.core.verify.facts import Observation, empty_if_unknown
from trialboot.core.verify.judging import (
    STANDING,
    Sample,
    VerdictTimeLimits,
    current_deadline,
    judge_samples,
    judge_shared_fault,
    mark_untested_checks,
)
from trialboot.core.verify.kernel_errors import explain_verdict
from trialboot.core.verify.learning import has_pod_network
from trialboot.core.verify.old_faults import leave_out
from trialboot.core.verify.reach import (
    check_api_server,
    excuse_control_plane_outage,
    mark_if_cause_may_be_external,
    mark_ping_loss_as_clear_failure,
)
from trialboot.core.verify.running import (
    check_agents_without_contract,
    check_cni_agents,
    check_processes_running,
    check_units_running,
    find_refusals_of_missing_programs,
    is_unit_unhealthy,
)
from trialboot.core.verify.verdict import Check, CheckAnswer, Verdict, is_check_idle, make_check
from trialboot.core.words import Control, Outcome, Phase
from trialboot.host.door import Host
from trialboot.readers import units
from trialboot.readers.cni.inventory import read_cni_inventory
from trialboot.readers.network import trigger_gateway_mac_resolution
from trialboot.verify.amendments import read_contract_amendments
from trialboot.verify.cluster_poll import ClusterPoller
from trialboot.verify.contract_store import (
    SETTLED,
    is_contract_outdated_by_new_cni,
    load_newest_contract,
    load_old_faults,
)
from trialboot.verify.kernel_evidence import read_kernel_evidence
from trialboot.verify.sample import take_host_sample
from trialboot.verify.slow_checks import SlowChecks
from trialboot.writers import store

Look = Callable[[Host], Observation]
"""Takes one sample. The API server is polled unless the sample has its view."""


class PendingVerdict(NamedTuple):
    """A sample that brings no verdict yet."""

    sample: Sample
    deadline: float

    @property
    def waiting_summary(self) -> str:
        """The checks for which the verdict waits, and the first reason of each."""
        waiting = (
            check
            for check in self.sample.checks
            if check.answer is not CheckAnswer.PASS and not is_check_idle(check)
        )
        reasons = "; ".join(f"{check.name}: {check.reasons[0]}" for check in waiting)
        return f"waiting for {reasons}" if reasons else "passing, settling"

    def __str__(self) -> str:
        return f"{self.sample.at:.0f} s of {self.deadline:.0f} s: {self.waiting_summary}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Baseline:
    """What a boot is compared with."""

    contract: Contract | Unknown | None
    """Unknown if it is lost, and then no boot is sound. None if nothing was learned yet."""
    amendments: Amendments
    on_trial: bool = True
    """This verdict may end a trial. Also true if that is not known."""
    is_candidate: bool = False
    """A candidate runs. With a pod network but no contract, it cannot be judged."""
    asks_cluster: bool = False
    """The API server must answer in this boot: it did on an earlier one, and a trial is on."""
    answered_before: bool = False
    """The API server accepted the cordon for this trial, during the shutdown before it."""
    before: Verdict | None = None
    """The last verdict on this boot; None if there is none, or it is not known."""
    is_observed: bool = False
    """A changed boot in observe mode. It is judged as a candidate until it is sound."""
    old_faults: tuple[str, ...] = ()
    """What was broken before the reboot."""
    doubted: frozenset[str] = frozenset()
    """The faults that may lie elsewhere, if this boot follows a candidate's first doubt."""
    more_checks: Callable[[tuple[Check, ...] | None, bool], tuple[Check, ...]] = lambda *_: ()
    """Returns a feature's checks, given those of the contract and whether the CNI has changed."""


def read_verification_baseline(host: Host, config: Config) -> Baseline:
    """Read what this boot is compared with. Raises `ConfigError`."""
    decision = store.read_decision(host)
    trial = decision.trial if isinstance(decision, Decision) else Trial()
    contract, amendments = load_newest_contract(host), read_contract_amendments(host)
    is_observed = contract is not None and store.load_observed(host).unproven == host.boot_id()
    on_trial = (
        isinstance(decision, Unknown)
        or is_observed
        or trial.phase in {Phase.TRIAL, Phase.CONDEMNED}
        or is_network_drill_active(trial)
    )
    is_candidate = is_observed or trial.phase is Phase.TRIAL
    if not on_trial and is_contract_outdated_by_new_cni(
        contract, read_cni_inventory(host), amendments
    ):
        contract = None
    # The API server knows this node if a delivery record exists, even an unreadable one.
    delivered = store.load_delivered_state(host) if config.node.enabled else None
    answered_before = isinstance(delivered, store.Delivered) and (
        is_observed or delivered.desired.reason == AHEAD
    )
    return Baseline(
        contract=contract,
        amendments=amendments,
        on_trial=on_trial,
        is_candidate=is_candidate,
        asks_cluster=delivered is not None
        and (is_candidate or _was_api_unreachable_in_failed_trial(trial)),
        answered_before=answered_before,
        before=trial.judged if trial.boot == host.boot_id() else None,
        is_observed=is_observed,
        old_faults=load_old_faults(host) if on_trial or trial.phase is Phase.STRANDED else (),
        doubted=last_candidate_faults(trial) if _follows_first_doubt(trial) else frozenset(),
    )


def _follows_first_doubt(trial: Trial) -> bool:
    """Return whether a second trial follows, whatever this boot of the known-good shows."""
    return trial.phase is Phase.CONDEMNED and any(
        last.in_doubt and last.control is Control.DOUBTED for last in trial.condemned[-1:]
    )


def _was_api_unreachable_in_failed_trial(trial: Trial) -> bool:
    """Return whether this boot is compared with a candidate that never reached the API server."""
    return trial.phase is Phase.CONDEMNED and CheckName.CLUSTER in last_candidate_faults(trial)


def verify_this_boot(
    host: Host,
    config: Config,
    progress: Callable[[PendingVerdict], None],
    look: Look = take_host_sample,
    baseline: Baseline | None = None,
) -> tuple[Judgement, Observation]:
    """Take samples until `judge_samples` returns a verdict. Raises `HostError`.

    Also returns the last sample: on a sound boot, the contract is learned from it.
    """
    baseline = baseline or read_verification_baseline(host, config)
    verdict, seen = _sample_until_verdict(host, config, baseline, progress, look)
    contract = baseline.contract
    verdict = mark_untested_checks(verdict)
    if verdict.outcome is not Outcome.SOUND:
        known = contract if isinstance(contract, Contract) else None
        kernel = read_kernel_evidence(host, known)
        verdict = explain_verdict(verdict, known, seen, kernel, is_candidate=baseline.is_candidate)
    return Judgement(boot=host.boot_id(), at=host.timestamp(), verdict=verdict), seen


def _judge(
    host: Host,
    baseline: Baseline,
    samples: list[Sample],
    patience: VerdictTimeLimits,
    seen: Observation,
) -> Verdict | None:
    """Return the verdict, with what the cluster explains of it; None if it is too early."""
    verdict, contract = judge_samples(samples, patience), baseline.contract
    is_early = verdict is None and bool(baseline.doubted)
    if not isinstance(contract, Contract):
        return verdict
    if is_early:
        settled = SETTLED.load(host)
        usual = settled if isinstance(settled, float) else 0.0
        verdict = judge_shared_fault(samples, patience, baseline.doubted, usual)
    if verdict is None:
        return None
    server = _load_api_server_reachability(host, baseline, seen)
    verdict = excuse_control_plane_outage(verdict, server, contract, seen)
    verdict = mark_if_cause_may_be_external(verdict, server, contract, seen)
    strands = verdict.outcome is Outcome.WORSE and not verdict.elsewhere
    return None if is_early and strands else verdict


def _load_api_server_reachability(
    host: Host, baseline: Baseline, seen: Observation
) -> ApiServer | Unknown | None:
    """Return whether the API server has answered in this boot; None if that is no question."""
    if not baseline.asks_cluster or isinstance(seen.cluster, ClusterView):
        return None
    return store.API_SERVER.load(host) or Unknown("nobody has asked it yet")


# --- one sample after the other -----------------------------------------------------------------


def _sample_until_verdict(
    host: Host,
    config: Config,
    baseline: Baseline,
    progress: Callable[[PendingVerdict], None],
    look: Look,
) -> tuple[Verdict, Observation]:
    patience = verdict_time_limits_from_config(config.verify)
    began = host.monotonic()
    # The machine's uptime counts towards settling, never towards the deadline: a run in the middle
    # of a boot waits as long as the first one.
    credit = min(host.uptime(), patience.minimum_settle)
    samples: list[Sample] = []
    known: set[str] = set()
    failures = broken_promises_at_last_verdict(baseline.before)
    slow_checks = SlowChecks(
        host, config, baseline.before, old_faults=baseline.old_faults, on_trial=baseline.on_trial
    )
    # An observed boot may stay worse for weeks, on all nodes: only its first verdict is urgent.
    is_urgent = baseline.on_trial and not (baseline.is_observed and baseline.before)
    cluster = ClusterPoller(host, is_enabled=config.node.enabled, on_trial=is_urgent)
    contract = baseline.contract if isinstance(baseline.contract, Contract) else None
    checks: tuple[Check, ...] = ()
    while True:
        seen = look(host)
        cni = units.with_exiting_kubelet(host, seen.cni, contract.cni.agents if contract else ())
        view = seen.cluster or cluster.poll_if_due(
            is_cluster_node=bool(contract and contract.node_ready) or has_pod_network(seen.cni),
            last=checks,
        )
        at = host.monotonic() - began + credit  # the slow checks take none of the settling time
        links = {link.name for link in empty_if_unknown(seen.network.links)}
        # No link of the first sample is young: the node may have been up for long.
        seen = replace(
            seen, cni=cni, cluster=view, young=frozenset(links - known if known else ())
        )
        known |= links
        checks, failures = run_checks_on_sample(host, config, baseline, seen, failures)
        others = mark_pods_and_resources_as_awaited(checks)
        slow = slow_checks.run_if_due(others, view)
        checks += mark_ping_loss_as_clear_failure(slow, others, slow_checks.absent)
        refusals = find_refusals_of_missing_programs(checks, seen.cni)
        samples.append(Sample(at=at, checks=checks, refusals=refusals))
        if verdict := _judge(host, baseline, samples, patience, seen):
            return verdict, seen
        progress(PendingVerdict(samples[-1], current_deadline(samples, patience)))
        samples = samples[-_max_samples_to_keep(config) :]
        trigger_gateway_mac_resolution(seen.network)
        host.sleep(config.verify.interval_seconds)


def verdict_time_limits_from_config(settings: VerifyConfig) -> VerdictTimeLimits:
    """Return how long a node may take to settle."""
    return VerdictTimeLimits(
        minimum_settle=settings.minimum_settle_seconds,
        settle=settings.settle_seconds,
        deadline=settings.deadline_seconds,
    )


def _max_samples_to_keep(config: Config) -> int:
    seconds = max(2 * config.verify.settle_seconds, STANDING)
    return int(seconds / max(config.verify.interval_seconds, 0.1)) + 2


def run_checks_on_sample(
    host: Host,
    config: Config,
    baseline: Baseline,
    seen: Observation,
    failures: tuple[BrokenPromise, ...] = (),
) -> tuple[tuple[Check, ...], tuple[BrokenPromise, ...]]:
    """Return the checks of one sample, and this boot's failures that are not yet seen repaired.

    `failures` is that result for the previous sample.
    """
    contract = baseline.contract
    running = _check_units_and_processes(host, config)
    if baseline.asks_cluster:
        server = _load_api_server_reachability(host, baseline, seen)
        running = (check_api_server(server, answered_before=baseline.answered_before), *running)
    if not isinstance(contract, Contract):
        # There is nothing to compare with, but an agent that has run in this boot must stay up.
        agents = check_cni_agents(current_cni_promise(seen.cni), seen.cni)
        if baseline.on_trial and agents.answer is CheckAnswer.PASS:
            agents = check_agents_without_contract(seen.cni)
        more = baseline.more_checks(None, False)
        return (_check_network_without_contract(baseline, seen), agents, *running, *more), failures
    learned, failures = compare_with_contract(
        contract, seen, baseline.amendments, failures, on_trial=baseline.on_trial
    )
    learned = tuple(leave_out(check, baseline.old_faults) for check in learned)
    is_new = has_cni_changed(contract.cni, current_cni_promise(seen.cni))
    return (*learned, *running, *baseline.more_checks(learned, is_new)), failures


def _check_network_without_contract(baseline: Baseline, seen: Observation) -> Check:
    """Check a network without a contract.

    The check is undecided if the contract is lost, or if a candidate runs with a pod network,
    because nothing shows whether the network is complete.
    """
    if isinstance(baseline.contract, Unknown):
        why = f"this node's baseline cannot be read: {baseline.contract.why}"
    elif baseline.is_candidate and has_pod_network(seen.cni):
        why = "no baseline was learned before this trial"
    else:
        return check_basic_network_health(seen.network)
    return make_check(CheckName.CONTRACT, undecided=[why])


def _check_units_and_processes(host: Host, config: Config) -> tuple[Check, ...]:
    """Check the services and processes that the operator named."""
    services = units.read_unit_states(host, config.verify.units)
    # Only the logs of failing services are read, because each read starts a process.
    ill = [unit.name for unit in empty_if_unknown(services) if is_unit_unhealthy(unit)]
    return (
        check_units_running(services, units.read_kernel_refusals_from_journal(host, ill, REFUSAL)),
        check_processes_running(units.count_processes_by_name(host, config.verify.processes)),
    )
