"""Verifies a boot: samples the node until there is a verdict."""

from collections import deque
from collections.abc import Callable
from dataclasses import replace

from trialboot.config import Config
from trialboot.core.facts import ApiServer, Unknown
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.execution.reboot_cordon import AHEAD
from trialboot.core.trial.machine.control import last_candidate_faults
from trialboot.core.trial.state import Decision, Trial, is_network_drill_active
from trialboot.core.trial.this_boot import EVERY_CHECK, list_passed_checks
from trialboot.core.verify.check_name import CheckName
from trialboot.core.verify.cluster.cluster_checks import mark_pods_and_resources_as_awaited
from trialboot.core.verify.earlier_failures import broken_promises_at_last_verdict
from trialboot.core.verify.kernel_errors import KernelEvidence
from trialboot.core.verify.learned.contract import Contract
from trialboot.core.verify.learning import has_pod_network
from trialboot.core.verify.network.crash_loops import (
    StartingAgent,
    track_starting_agents,
    with_termination_messages,
)
from trialboot.core.verify.network.running import (
    is_unit_unhealthy,
)
from trialboot.core.verify.sample.cluster_view import ClusterView
from trialboot.core.verify.sample.cni import REFUSAL
from trialboot.core.verify.sample.facts import Observation, empty_if_unknown
from trialboot.core.verify.verdict import Check
from trialboot.core.words import Control, Outcome, Phase
from trialboot.host.door import Host
from trialboot.readers import units
from trialboot.readers.cni.inventory import read_cni_inventory
from trialboot.readers.network import trigger_gateway_mac_resolution
from trialboot.records import node_records, status_records, trial_records
from trialboot.records.observation_records import SETTLED
from trialboot.verify.amendments import read_contract_amendments
from trialboot.verify.cluster_poll import ClusterPoller
from trialboot.verify.contract_store import (
    is_contract_outdated_by_new_cni,
    load_newest_contract,
    load_old_faults,
)
from trialboot.verify.kernel_evidence import read_kernel_evidence
from trialboot.verify.readings import (
    MAX_READINGS,
    Baseline,
    FeatureChecks,
    Judge,
    PendingVerdict,
    Reading,
    Recording,
    count_deciding_samples,
    finish_verdict,
    share_equal_parts,
)
from trialboot.verify.sample import take_host_sample
from trialboot.verify.slow_checks import SlowChecks

Look = Callable[[Host], Observation]
"""Takes one sample. The API server is polled unless the sample has its view."""


def read_verification_baseline(host: Host, config: Config) -> Baseline:
    """Read what this boot is compared with. Raises `ConfigError`."""
    decision = trial_records.read_decision(host)
    trial = decision.trial if isinstance(decision, Decision) else Trial()
    contract, amendments = load_newest_contract(host), read_contract_amendments(host)
    is_observed = (
        contract is not None and status_records.load_observed(host).unproven == host.boot_id()
    )
    ends_trial = (
        isinstance(decision, Unknown)
        or is_observed
        or trial.phase in {Phase.TRIAL, Phase.CONDEMNED}
        or is_network_drill_active(trial)
    )
    is_candidate = is_observed or trial.phase is Phase.TRIAL
    if not ends_trial and is_contract_outdated_by_new_cni(
        contract, read_cni_inventory(host), amendments
    ):
        contract = None
    passed = () if ends_trial else _list_checks_passed_in_this_boot(host, trial, contract)
    on_trial = EVERY_CHECK not in passed
    # The API server knows this node if a delivery record exists, even an unreadable one.
    delivered = node_records.load_delivered_state(host) if config.node.enabled else None
    answered_before = isinstance(delivered, node_records.Delivered) and (
        is_observed or (ends_trial and delivered.desired.reason == AHEAD)
    )
    must_answer = is_candidate or _was_api_unreachable_in_failed_trial(trial)
    settled = SETTLED.load(host) if on_trial else None
    return Baseline(
        contract=contract,
        amendments=amendments,
        on_trial=on_trial,
        passed=passed,
        is_candidate=is_candidate,
        asks_cluster=delivered is not None and (must_answer if ends_trial else on_trial),
        answered_before=answered_before,
        before=trial.judged if trial.boot == host.boot_id() else None,
        is_observed=is_observed,
        old_faults=load_old_faults(host) if on_trial else (),
        doubted=last_candidate_faults(trial) if _follows_first_doubt(trial) else frozenset(),
        usual_seconds=settled if isinstance(settled, float) else 0.0,
    )


def _list_checks_passed_in_this_boot(
    host: Host, trial: Trial, contract: Contract | Unknown | None
) -> tuple[str, ...]:
    """Return the checks that have passed; all if there is no earlier boot to compare with."""
    if not isinstance(contract, Contract) or contract.boot == host.boot_id():
        return (EVERY_CHECK,)
    return list_passed_checks(trial) if trial.boot == host.boot_id() else ()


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
    *,
    features: FeatureChecks = lambda *_: (),
    record: Callable[[Recording], None] = lambda _: None,
) -> tuple[Judgement, Observation]:
    """Take samples until there is a verdict, and `record` what decided it. Raises `HostError`.

    Also returns the last sample: on a sound boot, the contract is learned from it.
    """
    baseline = baseline or read_verification_baseline(host, config)
    judge = Judge(baseline, config.verify, broken_promises_at_last_verdict(baseline.before))
    sampler = _Sampler(host, config, baseline, look)
    slow_checks = SlowChecks(
        host, config, baseline.before, old_faults=baseline.old_faults, on_trial=baseline.on_trial
    )
    most = min(count_deciding_samples(config.verify), MAX_READINGS)
    readings: deque[Reading] = deque(maxlen=most)
    last: tuple[Check, ...] = ()
    while True:
        reading = replace(sampler.read(last), failures=judge.failures)
        checks, more = judge.run_checks(reading, features)
        seen = reading.seen
        slow = slow_checks.run_if_due(mark_pods_and_resources_as_awaited(checks), seen.cluster)
        reading = replace(reading, features=more, slow=slow, absent=slow_checks.absent)
        is_complete = len(readings) < most
        readings.append(share_equal_parts(reading, readings[-1] if readings else None))
        if verdict := judge.add_sample(reading, checks):
            break
        progress(judge.pending)
        last = judge.pending.sample.checks
        trigger_gateway_mac_resolution(seen.network)
        host.sleep(config.verify.interval_seconds)
    sampler.close()
    kernel = KernelEvidence()
    if baseline.on_trial or verdict.outcome is not Outcome.SOUND:
        kernel = read_kernel_evidence(host, baseline.known_contract)
    record(
        Recording(
            baseline=baseline, readings=tuple(readings), is_complete=is_complete, kernel=kernel
        )
    )
    verdict = finish_verdict(verdict, baseline, seen, kernel)
    return Judgement(boot=host.boot_id(), at=host.timestamp(), verdict=verdict), seen


class _Sampler:
    """Takes the readings of one verification."""

    def __init__(self, host: Host, config: Config, baseline: Baseline, look: Look) -> None:
        self._host, self._config, self._baseline, self._look = host, config, baseline, look
        self._began = host.monotonic()
        # The machine's uptime counts towards settling, never towards the deadline: a run in the
        # middle of a boot waits as long as the first one.
        self._credit = min(host.uptime(), config.verify.minimum_settle_seconds)
        self._links: set[str] = set()
        self._starting: tuple[StartingAgent, ...] = ()
        self._silent_since: float | None = None
        self._server_delay = 0.0
        # A boot may stay worse for weeks, on all nodes: only its first verdict is urgent.
        is_urgent = not baseline.before or (baseline.is_candidate and not baseline.is_observed)
        self._cluster = ClusterPoller(
            host, is_enabled=config.node.enabled, on_trial=baseline.on_trial, is_urgent=is_urgent
        )

    def read(self, last: tuple[Check, ...]) -> Reading:
        """Return the next reading; `last` are the checks of the one before."""
        host, contract = self._host, self._baseline.known_contract
        seen = self._look(host)
        promised = contract.cni.agents if contract else ()
        cni = units.with_exiting_kubelet(host, seen.cni, promised)
        view = seen.cluster or self._cluster.poll_if_due(
            is_cluster_node=bool(contract and contract.node_ready) or has_pod_network(seen.cni),
            last=last,
        )
        # The slow checks take none of the settling time.
        at = host.monotonic() - self._began + self._credit
        links = {link.name for link in empty_if_unknown(seen.network.links)}
        # No link of the first sample is young: the node may have been up for long.
        young = frozenset(links - self._links if self._links else ())
        self._links |= links
        seen = replace(seen, cni=with_termination_messages(cni, view), cluster=view, young=young)
        reading = complete_reading(host, self._config, self._baseline, seen, at)
        self._starting = track_starting_agents(self._starting, seen, reading.server, at, promised)
        self._measure_server_delay(reading)
        return replace(reading, starting=self._starting, server_delay=self._server_delay)

    def _measure_server_delay(self, reading: Reading) -> None:
        server = reading.server
        is_silent = server is not None and (isinstance(server, Unknown) or not server.answered)
        if is_silent and self._silent_since is None:
            self._silent_since = reading.at
        elif not is_silent and self._silent_since is not None:
            self._server_delay += reading.at - self._silent_since
            self._silent_since = None

    def close(self) -> None:
        """End the service that has polled the API server for the readings."""
        self._cluster.close()


def complete_reading(
    host: Host, config: Config, baseline: Baseline, seen: Observation, at: float
) -> Reading:
    """Add to a sample the API server's answer, and what the operator named."""
    services = units.read_unit_states(host, config.verify.units)
    # Only the logs of failing services are read, because each read starts a process.
    ill = [unit.name for unit in empty_if_unknown(services) if is_unit_unhealthy(unit)]
    return Reading(
        at=at,
        seen=seen,
        server=_load_api_server_reachability(host, baseline, seen),
        units=services,
        unit_refusals=units.read_kernel_refusals_from_journal(host, ill, REFUSAL),
        processes=units.count_processes_by_name(host, config.verify.processes),
    )


def _load_api_server_reachability(
    host: Host, baseline: Baseline, seen: Observation
) -> ApiServer | Unknown | None:
    """Return whether the API server has answered in this boot; None if that is no question."""
    if not baseline.asks_cluster or isinstance(seen.cluster, ClusterView):
        return None
    return node_records.API_SERVER.load(host) or Unknown("nobody has asked it yet")
