"""Runs the slow checks of a sample: the operator's checks, and the active proof."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Final

from trialboot.config import Config, ProveConfig
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.active_proof import (
    TARGETS,
    ProofResult,
    check_active_proof,
    judge_each_traffic_kind,
)
from trialboot.core.checks.network.ping_plan import PingRequest, build_ping_request
from trialboot.core.checks.network.pings import (
    OWED_ONCE,
    Ping,
    PingGroup,
    baseline_names_of_ping_groups,
    list_owed_lines,
    mark_pings_with_lost_route,
    ping_groups_lost_on_this_node,
    ping_groups_of_nodes_maybe_down,
)
from trialboot.core.checks.network.untried_pings import (
    describe_untried_ping_groups,
    is_waiting_for_dns_pods,
    with_reason_for_no_knocks,
)
from trialboot.core.checks.operator_checks import combine_operator_checks
from trialboot.core.checks.preexisting_faults import mark_items_as_not_tested
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.network_facts import UNREAD_NETWORK, Network
from trialboot.core.verdict import NOT_TRIED, Check, CheckAnswer, Verdict, names_of_broken_items
from trialboot.host.host import Host
from trialboot.verification import operator_checks
from trialboot.verification import proof as proving
from trialboot.verification.baseline_amendments import read_baseline_amendments

_PROOF_LASTS: Final = 30.0


class OperatorChecksAndProof:
    """The operator's checks and the active proof: both run once no other check fails.

    Checks that wait for pods do not count, because on a drained node no pod may start before the
    deadline. After any answer but a pass, the slow checks run again with the next sample. They
    also run once more when the pods have started, because nothing was sent to those pods before.

    The proof also runs while other checks fail, because it shows whether the node still works. It
    is repeated as long as it fails, and when the Services or the other failures change. While
    the verdict waits for another failure, it is also repeated every half minute.
    """

    def __init__(
        self,
        host: Host,
        config: Config,
        before: Verdict | None = None,
        *,
        old_faults: Collection[str] = (),
        on_trial: bool = True,
    ) -> None:
        """`before` is the last verdict on this boot. Raises `ConfigError`."""
        self._host = host
        self._config = config
        self._old_faults = old_faults
        self._on_trial = on_trial
        self.absent: tuple[str, ...] = ()
        """The groups of the last pings whose members may all be down themselves."""
        self.seconds_lost = 0.0
        """How long the last call of `run_if_due` has waited for a proof that failed."""
        self._last_round: tuple[Ping, ...] = ()
        self._ignore = read_baseline_amendments(host).ignore
        self._operator: Check | None = None
        self._proof: Check | None = None
        self._faults: set[str] = set()
        """What the other checks lacked when the proof last ran."""
        self._order = PingRequest()
        """The order with which the proof last ran."""
        self._sent_at = 0.0
        self._was_waiting = False
        """Pods were still expected when the slow checks last ran."""
        checks = before.checks if before else ()
        self._silent = {
            kind
            for check in checks
            if check.name == CheckName.PROOF
            for kind in check.broken
            if kind in {TARGETS, *baseline_names_of_ping_groups(*PingGroup)}
            and not line_matches_any_pattern(kind, self._ignore)
        }
        """Kinds of traffic that failed in this boot, and have not succeeded since."""

    def run_if_due(
        self,
        others: tuple[Check, ...],
        cluster: ClusterView | Unknown | None = None,
        network: Network = UNREAD_NETWORK,
        *,
        is_starting: bool = False,
    ) -> tuple[Check, ...]:
        """Return their last answers; run them first if they are due and have not passed yet.

        While the node `is_starting`, it is normal that other checks fail, so nothing is sent.
        """
        open_checks = [
            check
            for check in others
            if check.answer is not CheckAnswer.PASS and not _is_waiting_for_pods_or_agent(check)
        ]
        faults = names_of_broken_items(open_checks).union(check.name for check in open_checks)
        waiting = any(map(_is_waiting_for_pods_or_agent, others))
        passed = all(x and x.answer is CheckAnswer.PASS for x in (self._operator, self._proof))
        is_all_due = not faults and (not passed or (self._was_waiting and not waiting))
        if is_all_due:
            answers = operator_checks.run_checks_via_systemd_service(self._host)
            self._operator, self._was_waiting = combine_operator_checks(answers), waiting
        self.seconds_lost = 0.0
        if is_all_due or (not (faults and is_starting) and self._is_outdated(faults, cluster)):
            silent, self._faults, began = set(self._silent), faults, self._host.monotonic()
            self._proof = self._run_proof_check(cluster, network)
            if self._proof.answer is CheckAnswer.FAIL:
                self.seconds_lost = self._host.monotonic() - began
            if faults:  # a CNI that is still starting loses packets, and that is not remembered
                self._silent &= silent
        return tuple(check for check in (self._operator, self._proof) if check)

    def _is_outdated(self, faults: set[str], cluster: ClusterView | Unknown | None) -> bool:
        """Return whether the proof must run again. An old failure must not last."""
        return (
            self._proof is None
            or self._proof.answer is CheckAnswer.FAIL
            or faults != self._faults
            or (bool(faults) and self._host.monotonic() - self._sent_at >= _PROOF_LASTS)
            or build_ping_request(cluster, self._ignore) != self._order
        )

    def _send_packets(self, network: Network) -> ProofResult | Unknown | None:
        has_failed = self._proof is not None and self._proof.answer is CheckAnswer.FAIL
        order = replace(self._order, last_round=self._last_round if has_failed else ())
        proof = proving.run_proof_via_systemd_service(self._host, self._config, order, network)
        if not isinstance(proof, ProofResult):
            return proof
        self._last_round = proof.pings
        return replace(proof, pings=mark_pings_with_lost_route(proof.pings, self._faults))

    def _load_owed_targets(self) -> tuple[str, ...] | Unknown | None:
        before = proving.load_reached_targets(self._host)
        if not isinstance(before, tuple):
            return before
        # The operator's targets are left out one by one.
        before = tuple(target for target in before if target not in self._old_faults)
        answered = () if self._on_trial else proving.load_lines_that_have_answered(self._host)
        return list_owed_lines(before, answered)

    def _run_proof_check(self, cluster: ClusterView | Unknown | None, network: Network) -> Check:
        self._order = build_ping_request(cluster, self._ignore)
        self._sent_at = self._host.monotonic() if self._faults else 0.0
        proof = self._send_packets(network)
        before = self._load_owed_targets()
        check = _add_note_if_proof_skipped(
            check_active_proof(proof, before), proof, self._config.prove
        )
        if proof is None:
            return check
        if isinstance(cluster, ClusterView) and not self._order.dns:
            # Its pods were going away. They may be unable to start until this node is uncordoned.
            self._silent -= set(baseline_names_of_ping_groups(PingGroup.DNS))
        if isinstance(cluster, ClusterView) and isinstance(proof, ProofResult):
            # Their members may have gone for good, with a Service or a drain.
            self._silent -= set(baseline_names_of_ping_groups(*OWED_ONCE))
        if isinstance(proof, Unknown):
            return self._mark_undecided_if_failed_earlier(check, {})
        check = self._mark_undecided_if_failed_earlier(
            check, judge_each_traffic_kind(proof, before)
        )
        check = mark_items_as_not_tested(check, self._old_faults)
        check = replace(check, stops_work=ping_groups_lost_on_this_node(proof.pings))
        self.absent = ping_groups_of_nodes_maybe_down(proof.pings)
        if not self._on_trial and cluster is not None:
            check = mark_items_as_not_tested(
                check, self.absent, "none answers, and none is known to be up"
            )
        if not self._config.prove.pings or proof.untried:
            return check
        known = empty_if_unknown(before or ())
        groups = describe_untried_ping_groups(proof.pings, cluster, known, self._ignore)
        check = replace(check, untried=(*check.untried, *groups))
        check = with_reason_for_no_knocks(check, proof.why_no_knocks, cluster, known)
        if check.answer is CheckAnswer.PASS and is_waiting_for_dns_pods(
            cluster, known, self._ignore
        ):
            reasons = tuple(line.removeprefix(NOT_TRIED) for line in check.untried)
            return replace(check, answer=CheckAnswer.NO_VERDICT, reasons=reasons, waits=True)
        return check

    def _mark_undecided_if_failed_earlier(
        self, check: Check, answers: Mapping[str, CheckAnswer]
    ) -> Check:
        """Return the check, undecided if traffic that failed earlier has not succeeded since."""
        self._silent -= {kind for kind, answer in answers.items() if answer is CheckAnswer.PASS}
        self._silent |= {kind for kind, answer in answers.items() if answer is CheckAnswer.FAIL}
        silent = tuple(sorted(self._silent))
        if not silent or check.answer is CheckAnswer.FAIL:
            return replace(check, broken=silent)
        why = (
            f"failed earlier in this boot, and has not answered since: {kind}" for kind in silent
        )
        reasons = (*why, *check.reasons)
        return replace(check, answer=CheckAnswer.NO_VERDICT, reasons=reasons, broken=silent)


def _is_waiting_for_pods_or_agent(check: Check) -> bool:
    """Return whether a check only waits for pods, or for an agent to have run long enough.

    The settling time begins with the first answers of the slow checks, so they do not wait.
    """
    return check.waits or (check.may_recover and check.answer is CheckAnswer.NO_VERDICT)


def _add_note_if_proof_skipped(
    check: Check, proof: ProofResult | Unknown | None, asked: ProveConfig
) -> Check:
    """Add to the check what the active proof should have sent but did not."""
    if proof is None:
        off = "«prove.enabled» is off" if asked.pings else "all of «prove» is off"
        return replace(check, idle=f"no ping or probe is sent: {off}")
    if isinstance(proof, ProofResult) and asked.enabled and not proof.pods:
        why = "the probes from pods, because there is no pod here to connect from"
        return replace(check, untried=(f"{NOT_TRIED}{why}",))
    return check  # `check_active_proof` covers the other cases
