"""A whole verification with an API server: what it learns, what it asks, and how a trial ends."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import write
from tests.fakes.pod_states import add_job_pod, add_working_pod, report_end
from tests.unit.core.checks.nodes import FLANNEL
from tests.unit.core.checks.stories import learned_from as item
from tests.unit.core.trial.flat import flat_trial
from tests.unit.core.trial.samples import GOOD
from tests.unit.workers.debian_host import BOOT, debian
from trialboot.config import Config, NodeConfig, ProveConfig
from trialboot.core import basic_host_facts, daemon_paths
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import KnownGoodComparison, Outcome, Phase
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.execution.reboot_cordon import AHEAD
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import Failure, KnownGoodComparisonState
from trialboot.core.verdict import Verdict
from trialboot.features.load_test.verdict import verify_with_load_test
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import node_object_records, trial_records
from trialboot.records.baseline_records import BASELINES
from trialboot.records.cluster_view_records import MORE_POLLS
from trialboot.records.package_records import JOURNAL
from trialboot.snapshot.wait_for_baseline import read_baseline_facts
from trialboot.verification import (
    api_server_poll,
    api_server_request,
    baseline_store,
)

NODE = replace(FLANNEL, gateways=())
SEEN = NodeSample(network=replace(NODE.network, routes=()), cni=NODE.cni, modules=())
"""Without routes and with pings off, no packet is sent for this network, which is only data."""
CONFIG = Config(prove=ProveConfig(pings=False))
NOT_READY = {"type": "Ready", "status": "False", "message": "container runtime is down"}


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> pki.PKI:
    return pki.make(tmp_path_factory.mktemp("pki"))


@pytest.fixture
def server(keys: pki.PKI) -> Iterator[ApiServer]:
    with ApiServer(keys) as api_server:
        api_server.add_node("node-a")
        api_server.cluster.report_boot("node-a", BOOT)
        api_server.cluster.set_dns("10.96.0.10", "10.244.2.5")
        yield api_server


@pytest.fixture
def host(tmp_path: Path, keys: pki.PKI, server: ApiServer) -> Host:
    made = debian(tmp_path).host
    kubelet.install(tmp_path, keys, server.url)
    records.save(made, BASELINES, (item(replace(NODE, routes=())),))
    return made


def verify(host: Host, config: Config = CONFIG) -> Verdict:
    judgement, seen = verify_with_load_test(host, config, lambda _: None, lambda _: SEEN)
    baseline_store.learn_and_store_baseline(host, judgement, seen)
    return judgement.verdict


def reboot_into(host: Host, server: ApiServer, trial: Trial, last_delivery: str) -> None:
    trial_records.save_decision(host, Decision(trial=trial))
    desired = DesiredNodeState(
        cordoned=True, reason=last_delivery, message="", condition="", boot="before", at=""
    )
    node_object_records.save_delivered_state(
        host, node_object_records.DeliveredNodeState(desired=desired, cordoned=True, foreign=False)
    )
    records.save(
        host,
        node_object_records.API_SERVER,
        basic_host_facts.ApiServerContact(address=server.url, answered=False),
    )


def test_sound_verdict_adds_node_readiness_to_baseline_that_lacks_it(host: Host) -> None:
    assert not baseline_store.load_newest_baseline(host).node_ready
    assert verify(host).outcome is Outcome.SOUND
    assert baseline_store.load_newest_baseline(host).node_ready


def test_verification_outside_a_trial_sends_only_five_api_requests(
    host: Host, server: ApiServer
) -> None:
    server.cluster.pods.add("web", "node-a")  # a node without applications sends a sixth
    verify(host)
    server.log.clear()
    assert verify(host).outcome is Outcome.SOUND
    assert [request.method for request in server.log] == ["GET"] * 5


def test_node_knows_a_template_again_after_its_pod_was_drained(
    host: Host, server: ApiServer
) -> None:
    pods, trial = server.cluster.pods, flat_trial(boot=host.boot_id(), running=GOOD)
    trial_records.save_decision(host, Decision(trial=trial))
    write(host.root, "/proc/1/stat", f"1 (systemd) S{' 0' * 50}\n")
    for name in ("db", "web"):
        add_working_pod(pods, name, "node-a", host.timestamp())
    verify(host)
    for name in ("db", "web"):
        pods.end(name)
    verify(host)
    for name in ("db", "web"):
        pods.add(name, "node-a")
    pods.change("web", {"spec": {"securityContext": {"runAsGroup": 1000}}})
    poller = api_server_poll.ClusterPoller(host, is_enabled=True, on_trial=False)
    view = poller.poll_if_due(is_cluster_node=True, last=())
    assert isinstance(view, ClusterView), view
    assert [pod.has_template_started for pod in view.pods] == [True, False]


def test_finished_jobs_are_read_only_after_a_package_run_and_then_remembered(
    host: Host, server: ApiServer
) -> None:
    def list_starts() -> list[str]:
        return [pod.started_at for pod in api_server_poll.poll_cluster_view(host).jobs.started]

    now, pods = host.timestamp(), server.cluster.pods
    name = add_job_pod(pods, "backup", "node-a", now)
    report_end(pods, name, "Completed", now)
    assert list_starts() == []
    run = Transaction(
        key="1",
        manager="apt",
        boot=host.boot_id(),
        opened_at=0,
        time=now,
        state=PackageRunState.CLOSED,
        changes=basic_host_facts.Unknown("not read"),
    )
    JOURNAL.save(host, (run,))
    assert list_starts() == [now]
    pods.end(name)
    assert list_starts() == [now]


def test_no_api_request_is_sent_if_node_integration_is_disabled(
    host: Host, server: ApiServer
) -> None:
    assert verify(host, replace(CONFIG, node=NodeConfig(enabled=False))).outcome is Outcome.SOUND
    assert not server.log


def test_trial_gets_worse_verdict_if_node_is_not_ready(host: Host, server: ApiServer) -> None:
    reboot_into(host, server, flat_trial(phase=Phase.TRIAL), AHEAD)
    server.change("node-a", {"status": {"conditions": [NOT_READY]}}, "kubelet")
    verdict = verify(host)
    assert (verdict.outcome, verdict.elsewhere) == (Outcome.WORSE, False)
    assert verdict.reasons == ("the Node is not Ready, it was before: container runtime is down",)


def test_no_baseline_is_learned_while_node_is_not_ready(host: Host, server: ApiServer) -> None:
    server.change("node-a", {"status": {"conditions": [NOT_READY]}}, "kubelet")
    passed = Trial(boot=host.boot_id(), judged=Verdict(outcome=Outcome.SOUND, reasons=()))
    trial_records.save_decision(host, Decision(trial=passed))
    assert verify(host).outcome is Outcome.SOUND
    assert len(baseline_store.load_baselines(host)) == 1


def failed(*faults: str) -> Trial:
    comparison = KnownGoodComparisonState(result=KnownGoodComparison.PENDING, faults=faults)
    failure = Failure(fingerprint="f", release="r", why="", at="", comparison=comparison)
    return flat_trial(phase=Phase.CONDEMNED, condemned=(failure,))


@pytest.mark.parametrize(
    ("trial", "last_delivery", "outcome"),
    [
        (flat_trial(phase=Phase.TRIAL), AHEAD, Outcome.WORSE),
        (flat_trial(phase=Phase.TRIAL), "BootProven", Outcome.UNSURE),
        (failed("cluster"), AHEAD, Outcome.WORSE),
        (failed("link: eth0"), AHEAD, Outcome.UNSURE),
        (Trial(), AHEAD, Outcome.SOUND),
    ],
)
def test_api_outage_fails_trial_only_if_server_was_reachable_before_reboot(
    host: Host, server: ApiServer, trial: Trial, last_delivery: str, outcome: Outcome
) -> None:
    verify(host)
    reboot_into(host, server, trial, last_delivery)
    server.refuse_connections()
    verdict = verify(host)
    assert (verdict.outcome, verdict.elsewhere) == (outcome, outcome is Outcome.WORSE)


def test_trial_is_sound_if_api_server_poll_succeeds(host: Host, server: ApiServer) -> None:
    reboot_into(host, server, flat_trial(phase=Phase.TRIAL), AHEAD)
    assert verify(host).outcome is Outcome.SOUND
    assert not host.exists(MORE_POLLS), "the service would stay for nothing"


def test_unreachable_api_server_gives_unknown_result_without_raising(
    host: Host, server: ApiServer
) -> None:
    server.refuse_connections()
    api_server_request.poll_and_store_cluster_view(host)
    assert api_server_poll.poll_cluster_view(host).why.startswith(f"{server.url} did not answer")


@pytest.mark.parametrize(("status", "waits"), [(403, True), (500, False)])
def test_no_trial_begins_while_pods_are_refused(
    host: Host, server: ApiServer, status: int, waits: bool
) -> None:
    verify(host)
    server.fail_next(status, path="pods")
    api_server_poll.poll_cluster_view(host)
    assert read_baseline_facts(host).wait.why.partition(":")[0] == (
        "a trial would get no verdict, because this node's pods cannot be read" if waits else ""
    )
    api_server_poll.poll_cluster_view(host)
    assert read_baseline_facts(host).wait.why == ""


def test_refusal_holds_no_trial_that_needs_no_pods(host: Host, server: ApiServer) -> None:
    server.fail_next(403, path="pods")
    api_server_poll.poll_cluster_view(host)
    assert read_baseline_facts(host).wait.why == "", "the contract has no such line"
    verify(host)
    server.fail_next(403, path="pods")
    api_server_poll.poll_cluster_view(host)
    write(host.root, "/etc/trialboot/trialboot.toml", "[node]\nenabled = false\n")
    assert read_baseline_facts(host).wait.why == ""


@pytest.mark.parametrize("on_trial", [True, False])
def test_only_a_trial_leaves_workloads_to_the_soak(host: Host, on_trial: bool) -> None:
    names = ("daemonset ns/logs",)
    records.save(host, f"{daemon_paths.STATE}/work.json", KnownWorkloads(left_to_soak=names))
    poller = api_server_poll.ClusterPoller(host, is_enabled=True, on_trial=on_trial)
    view = poller.poll_if_due(is_cluster_node=True, last=())
    assert view.left_to_soak == (names if on_trial else ())
