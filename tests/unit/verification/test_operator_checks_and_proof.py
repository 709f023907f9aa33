"""The active proof is run again while it fails, and does not pass because its pods are gone."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import write
from trialboot.config import Config, ProveConfig
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import ProofResult, TargetResult
from trialboot.core.checks.network.ping_plan import PingRequest
from trialboot.core.checks.network.pings import Ping, PingGroup
from trialboot.core.errors import HostError
from trialboot.core.sample.cluster_view import ClusterView, NodePod, Service, ServiceEndpoint
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records.ping_records import PING_ORDER, PROOF
from trialboot.verification import proof as proving
from trialboot.verification.operator_checks_and_proof import OperatorChecksAndProof

LAST_ANSWER = Config(prove=ProveConfig(enabled=True))
POD = Ping(group=PingGroup.PODS, family="IPv4", names=("coredns",), answered=True)
NODE = Ping(group=PingGroup.NODES, family="IPv4", names=("10.42.1.0",), answered=True)
WHOLE = ProofResult(
    pods=("lxc*",), reaches=(TargetResult(target="gateway", reached=True),), pings=(POD, NODE)
)
SILENT = replace(
    WHOLE,
    reaches=(TargetResult(target="gateway", reached=False, why="silence"),),
    pings=(replace(POD, answered=False), NODE),
)
NO_PODS = ProofResult(pods=(), pings=(NODE,))
NOTHING = ProofResult(pods=())
GONE = "failed earlier in this boot, and has not answered since: "
NO_NODES = (
    "not tried: reach: other nodes over IPv4, "
    "because no address in another node's pod network is known"
)
KINDS = ("reach: own pods over IPv4", "targets from inside pods")


def host_that_proves(root: Path, *proofs: ProofResult) -> Host:
    """Make a host whose prove service leaves one result after the other."""
    (root / "run/systemd/system").mkdir(parents=True)
    results = iter(proofs)
    host = Host(root=root, monotonic=lambda: 0.0)
    proving.store_reached_targets(host, WHOLE)

    def call(_name: str, _path: str, _interface: str, member: str, *words: Any) -> Any:
        if member == "StartUnit":
            records.save(host, PROOF, next(results))
        return {"Job": (0, "/"), "Result": "success"}.get(words[-1], "/unit")

    return replace(host, call=call)


def proof_of(slow_checks: OperatorChecksAndProof) -> Check:
    _, check = slow_checks.run_if_due(())
    return check


def test_failed_proof_check_passes_only_after_a_pod_answers_again(tmp_path: Path) -> None:
    slow_checks = OperatorChecksAndProof(
        host_that_proves(tmp_path, SILENT, NO_PODS, WHOLE), LAST_ANSWER
    )
    failed = proof_of(slow_checks)
    assert (failed.answer, failed.broken) == (CheckAnswer.FAIL, KINDS)
    held = proof_of(slow_checks)
    assert (held.answer, held.broken) == (CheckAnswer.NO_VERDICT, KINDS)
    assert held.reasons == tuple(f"{GONE}{kind}" for kind in KINDS)
    assert proof_of(slow_checks).answer is CheckAnswer.PASS


def test_proof_failure_carries_over_to_next_verification_in_same_boot(tmp_path: Path) -> None:
    held = Check(name="proof", answer=CheckAnswer.NO_VERDICT, reasons=(GONE,), broken=KINDS)
    before = Verdict(outcome=Outcome.UNSURE, reasons=(GONE,), checks=(held,))
    host = host_that_proves(tmp_path, NOTHING, NOTHING)
    again = proof_of(OperatorChecksAndProof(host, LAST_ANSWER, before))
    assert (again.answer, again.broken) == (CheckAnswer.NO_VERDICT, KINDS)
    assert proof_of(OperatorChecksAndProof(host, LAST_ANSWER)).answer is CheckAnswer.PASS


def test_earlier_proof_failure_is_kept_if_prove_service_fails(tmp_path: Path) -> None:
    slow_checks = OperatorChecksAndProof(host_that_proves(tmp_path, SILENT), LAST_ANSWER)
    proof_of(slow_checks)

    def refuse(*_words: Any, **_options: Any) -> Any:
        raise HostError("no bus")

    slow_checks._host = replace(slow_checks._host, call=refuse)
    lost = proof_of(slow_checks)
    assert (lost.answer, lost.broken) == (CheckAnswer.NO_VERDICT, KINDS)
    assert lost.reasons[-1] == "the pings and probes have no result: no bus"
    assert (lost.idle, lost.untried) == ("", ())


@pytest.mark.parametrize(
    ("proof", "asked", "idle", "untried"),
    [
        (WHOLE, ProveConfig(enabled=True), "", ()),
        (NO_PODS, ProveConfig(), "", ()),
        (NOTHING, ProveConfig(), "there is nothing to send packets to", (NO_NODES,)),
        (
            NO_PODS,
            ProveConfig(enabled=True),
            "",
            ("not tried: the probes from pods, because there is no pod here to connect from",),
        ),
        (
            replace(NOTHING, untried="no rights"),
            ProveConfig(),
            "",
            ("not tried: pings: no rights",),
        ),
    ],
)
def test_skipped_pings_and_proofs_are_reported_with_reason(
    tmp_path: Path, proof: ProofResult, asked: ProveConfig, idle: str, untried: tuple[str, ...]
) -> None:
    slow_checks = OperatorChecksAndProof(host_that_proves(tmp_path, proof), Config(prove=asked))
    operator, found = slow_checks.run_if_due(())
    assert operator.idle == "there is no check of your own"
    assert (found.idle, found.untried) == (idle, untried)


@pytest.mark.parametrize(
    ("asked", "why"),
    [
        (ProveConfig(), "«prove.enabled» is off"),
        (ProveConfig(pings=False), "all of «prove» is off"),
    ],
)
def test_disabled_proof_check_passes_and_reports_why_it_is_idle(
    tmp_path: Path, asked: ProveConfig, why: str
) -> None:
    host = Host(root=tmp_path, monotonic=lambda: 0.0)
    off = proof_of(OperatorChecksAndProof(host, Config(prove=asked)))
    idle = f"no ping or probe is sent: {why}"
    assert off == Check(name="proof", answer=CheckAnswer.PASS, idle=idle)


def lacks(*subjects: str) -> tuple[Check, ...]:
    return (Check(name="routes", answer=CheckAnswer.FAIL, broken=subjects),)


def test_proof_that_passes_beside_a_fault_runs_again_only_if_the_faults_change(
    tmp_path: Path,
) -> None:
    slow_checks = OperatorChecksAndProof(host_that_proves(tmp_path, WHOLE, SILENT), LAST_ANSWER)
    samples = (lacks("a"), lacks("a"), lacks("a", "b"))
    assert [slow_checks.run_if_due(one)[0].answer for one in samples] == ["pass", "pass", "fail"]


def test_packets_that_a_starting_cni_has_lost_are_not_owed_later(tmp_path: Path) -> None:
    slow_checks = OperatorChecksAndProof(host_that_proves(tmp_path, SILENT, NO_PODS), LAST_ANSWER)
    assert slow_checks.run_if_due(lacks("a"))[0].broken == KINDS
    assert proof_of(slow_checks).answer is CheckAnswer.PASS


def test_proof_runs_again_when_pods_appear_late(tmp_path: Path) -> None:
    slow_checks = OperatorChecksAndProof(host_that_proves(tmp_path, NOTHING, SILENT), LAST_ANSWER)
    waiting = Check(name="pods", answer=CheckAnswer.NO_VERDICT, waits=True)
    there = Check(name="pods", answer=CheckAnswer.PASS)
    assert slow_checks.run_if_due((waiting,))[1].answer is CheckAnswer.PASS
    assert slow_checks.run_if_due((waiting,))[1].answer is CheckAnswer.PASS
    assert slow_checks.run_if_due((there,))[1].answer is CheckAnswer.FAIL


# --- the cluster's Services ---------------------------------------------------------------------

API = Ping(group=PingGroup.API, family="IPv4", names=("connects",), answered=True)
DNS = Ping(group=PingGroup.DNS, family="IPv4", names=("from any pod",), answered=True)
DNS_SERVICE = Service(
    address="10.96.0.10", port=53, backends=(ServiceEndpoint(address="10.42.1.2"),)
)
API_SERVICE = Service(
    address="10.96.0.1", port=443, backends=(ServiceEndpoint(address="10.0.0.1"),)
)
CLUSTER = ClusterView(is_of_this_boot=True, api_service=API_SERVICE, dns_service=DNS_SERVICE)
NO_DNS_POD = replace(CLUSTER, dns_service=replace(DNS_SERVICE, backends=()))
AWAY = Unknown("connection refused")
DNS_SUBJECT = "reach: cluster DNS over IPv4"


def host_with_services(root: Path, *rounds: tuple[Ping, ...]) -> Host:
    """Make a host on which both Services answered before, with the pings of each round."""
    host = host_that_proves(
        root, *(ProofResult(pods=(), pings=(NODE, *pings)) for pings in rounds)
    )
    proving.store_reached_targets(host, ProofResult(pods=(), pings=(API, DNS)))
    return host


def silent(ping: Ping) -> Ping:
    return replace(ping, answered=False)


def test_proof_is_rerun_when_dns_pods_become_ready(tmp_path: Path) -> None:
    host = host_with_services(tmp_path, (API,), (API, silent(DNS)))
    slow_checks = OperatorChecksAndProof(host, Config())
    untried = f"not tried: {DNS_SUBJECT}, because it has no ready backend"
    for _ in range(2):
        _, check = slow_checks.run_if_due((), NO_DNS_POD)
        assert (check.answer, check.untried) == (CheckAnswer.PASS, (untried,))
    assert records.load(host, PING_ORDER, PingRequest) == PingRequest(api=API_SERVICE)
    _, check = slow_checks.run_if_due((), CLUSTER)
    assert (check.answer, check.broken) == (CheckAnswer.FAIL, (DNS_SUBJECT,))
    assert records.load(host, PING_ORDER, PingRequest) == PingRequest(
        api=API_SERVICE, dns=DNS_SERVICE
    )


def test_proof_check_waits_for_dns_pod_starting_on_this_node(tmp_path: Path) -> None:
    slow_checks = OperatorChecksAndProof(
        host_with_services(tmp_path, (API,), (API, DNS)), Config()
    )
    starting = replace(
        NO_DNS_POD, pods=(NodePod(uid="1", name="kube-system/coredns-1", is_dns=True),)
    )
    _, check = slow_checks.run_if_due((), starting)
    assert (check.answer, check.waits) == (CheckAnswer.NO_VERDICT, True)
    assert check.reasons == (f"{DNS_SUBJECT}, because it has no ready backend",)
    assert slow_checks.run_if_due((), CLUSTER)[1].answer is CheckAnswer.PASS


def test_dns_failure_is_dropped_once_dns_service_has_no_backends(tmp_path: Path) -> None:
    slow_checks = OperatorChecksAndProof(
        host_with_services(tmp_path, (API, silent(DNS)), (API,)), Config()
    )
    assert slow_checks.run_if_due((), CLUSTER)[1].answer is CheckAnswer.FAIL
    _, check = slow_checks.run_if_due((), NO_DNS_POD)
    assert (check.answer, check.broken) == (CheckAnswer.PASS, ())


def test_failed_api_ping_becomes_no_verdict_if_api_server_is_down(tmp_path: Path) -> None:
    slow_checks = OperatorChecksAndProof(
        host_with_services(tmp_path, (silent(API), DNS), ()), Config()
    )
    assert slow_checks.run_if_due((), CLUSTER)[1].answer is CheckAnswer.FAIL
    undecided = Check(name="cluster", answer=CheckAnswer.NO_VERDICT, reasons=("away",))
    assert slow_checks.run_if_due((undecided,), AWAY)[1].answer is CheckAnswer.NO_VERDICT


@pytest.mark.parametrize("broken", [DNS_SUBJECT, "tunnel of another node over IPv4"])
def test_earlier_proof_failure_is_dropped_if_now_ignored_or_obsolete(
    tmp_path: Path, broken: str
) -> None:
    host = host_with_services(tmp_path, (API,))
    write(tmp_path, "/etc/trialboot/contract.toml", 'ignore = ["reach: cluster DNS*"]')
    failed = Check(name="proof", answer=CheckAnswer.FAIL, broken=(broken,))
    before = Verdict(outcome=Outcome.WORSE, reasons=(), checks=(failed,))
    _, check = OperatorChecksAndProof(host, Config(), before).run_if_due((), NO_DNS_POD)
    assert (check.answer, check.untried) == (CheckAnswer.PASS, ())
    asked = PingRequest(api=API_SERVICE, ignore=("reach: cluster DNS*",))
    assert records.load(host, PING_ORDER, PingRequest) == asked


PORT = Ping(group=PingGroup.NODE_PORTS, family="IPv4", names=("default/shop",), answered=True)
OPEN = replace(WHOLE, pings=(POD, NODE, PORT))
CLOSED = replace(WHOLE, pings=(POD, NODE, replace(PORT, answered=False)))
IN_CLUSTER = ClusterView(is_of_this_boot=True)


@pytest.mark.parametrize(
    ("on_trial", "is_away_after_a_run", "answer"),
    [
        (True, False, CheckAnswer.FAIL),
        (False, False, CheckAnswer.PASS),
        (False, True, CheckAnswer.FAIL),
    ],
)
def test_port_is_owed_until_it_has_answered_after_a_boot_or_a_package_run(
    tmp_path: Path, on_trial, is_away_after_a_run, answer
) -> None:
    host = host_that_proves(tmp_path, CLOSED)
    proving.store_reached_targets(host, OPEN)
    proving.store_reached_targets(host, WHOLE, follows_package_run=is_away_after_a_run)
    assert proof_of(OperatorChecksAndProof(host, Config(), on_trial=on_trial)).answer is answer


def test_port_that_has_failed_is_not_awaited_once_its_service_is_gone(tmp_path: Path) -> None:
    host = host_that_proves(tmp_path, CLOSED, WHOLE, WHOLE)
    proving.store_reached_targets(host, OPEN)
    slow_checks = OperatorChecksAndProof(host, Config())
    answers = [
        slow_checks.run_if_due((), x)[1].answer for x in (IN_CLUSTER, Unknown("away"), IN_CLUSTER)
    ]
    assert answers == [CheckAnswer.FAIL, CheckAnswer.NO_VERDICT, CheckAnswer.PASS]
