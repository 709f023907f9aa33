"""The pods of Jobs show whether a node starts new pods, at a bounded cost for the API server."""

from dataclasses import replace

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.pod_states import add_job_pod, add_working_pod, report_end
from tests.fakes.runtime_errors import FAULTS_OF_NODE, MISTAKES_IN_POD
from tests.unit.core.checks.nodes import FLANNEL
from tests.unit.core.checks.stories import learned_from
from trialboot.cluster.api import ApiClient
from trialboot.cluster.parse_node_and_pods import parse_job_pods
from trialboot.cluster.read_node_and_pods import read_cluster_view
from trialboot.core.check_table import CheckName
from trialboot.core.checks.container_starts import find_last_container_start
from trialboot.core.checks.new_pods import add_failure_of_new_pods
from trialboot.core.checks.started_templates import with_earlier_starts
from trialboot.core.sample.cluster_view import ClusterView, JobPods
from trialboot.core.verdict import make_check

BOOT = "this-boot"
BEFORE, BEGAN, ENDED, AFTER, LATER = (f"2026-01-01T06:0{x}:00Z" for x in range(5))
EPOCH = "1970-01-01T00:00:00Z"
BASELINE = learned_from(FLANNEL)


class Night:
    """A node with one old application, and its polls around a package run."""

    def __init__(self, server: ApiServer, api: ApiClient) -> None:
        self.server, self.api, self.pods = server, api, server.cluster.pods
        server.cluster.report_boot("node-a", BOOT)
        server.cluster.set_dns("10.96.0.10", "10.244.2.5")
        self.view = read_cluster_view(api, "node-a", BOOT, None)

    def add(self, *jobs: str, at: str = AFTER) -> list[str]:
        return [add_job_pod(self.pods, job, "node-a", at) for job in jobs]

    def poll(self) -> ClusterView:
        self.server.log.clear()
        self.view = read_cluster_view(self.api, "node-a", BOOT, self.view, ENDED)
        running = (replace(pod, has_sandbox=True) for pod in self.view.pods)  # as the host shows
        return with_earlier_starts(replace(self.view, pods=tuple(running)), ())

    def fails(self) -> bool:
        passed, runs = make_check(CheckName.WORKLOADS), ((BEGAN, ENDED),)
        return bool(add_failure_of_new_pods(passed, BASELINE, self.poll(), runs).stops_work)


@pytest.fixture
def night(server: ApiServer, api: ApiClient) -> Night:
    add_working_pod(server.cluster.pods, "web", "node-a", BEFORE)
    return Night(server, api)


def test_stuck_cron_jobs_fail_the_node_also_under_its_cordon_until_one_finishes(night) -> None:
    night.add("backup-29453760", "backup-29453765", "backup-manual-abc")
    assert not night.fails()
    (report,) = night.add("report-29453760")
    assert night.fails()
    night.server.change("node-a", {"spec": {"unschedulable": True}}, "kubectl")
    assert night.fails()
    report_end(night.pods, report, "Completed", LATER)
    assert not night.fails()


@pytest.mark.parametrize(
    ("reason", "started", "message", "fails"),
    [
        ("StartError", EPOCH, FAULTS_OF_NODE["seccomp"], True),
        ("ContainerCannotRun", LATER, FAULTS_OF_NODE["seccomp"], True),
        ("StartError", EPOCH, MISTAKES_IN_POD["directory"], False),
        ("Error", LATER, "", False),
        ("ContainerStatusUnknown", EPOCH, "", False),
    ],
)
def test_failed_jobs_count_only_if_the_runtime_refused_them(
    night, reason, started, message, fails
) -> None:
    for name in night.add("backup-1", "report-1"):
        report_end(night.pods, name, reason, started, message)
    assert night.fails() is fails


def test_cron_jobs_that_failed_before_the_run_stay_excused_when_those_pods_are_gone(night) -> None:
    for at in (BEFORE, AFTER):
        names = night.add(f"backup-{at[15]}", f"report-{at[15]}", at=at)
        for name in names:
            report_end(night.pods, name, "StartError", EPOCH, FAULTS_OF_NODE["seccomp"])
        assert not night.fails()
        for name in names:
            night.pods.end(name)


@pytest.mark.parametrize(
    ("last_end", "directory", "fails"),
    [("Completed", "/", True), ("Completed", "tmp", False), ("StartError", "/", False)],
)
def test_unknown_error_counts_in_cron_jobs_that_have_succeeded_here_with_the_same_settings(
    night, last_end, directory, fails
) -> None:
    def run(number: int, at: str, folder: str, end: str) -> None:
        for name in night.add(f"backup-{number}", f"report-{number}", at=at):
            main = {"name": "main", "image": name[:6], "workingDir": folder, "args": [at]}
            night.pods.change(name, {"spec": {"containers": [main]}})
            report_end(night.pods, name, end, at, "unheard of" * (end != "Completed"))

    run(1, BEFORE, "/", last_end)
    run(2, AFTER, directory, "StartError")
    assert night.fails() is fails


def test_upgrade_from_a_release_that_saw_no_jobs_blames_nothing(night) -> None:
    night.view = ClusterView(is_of_this_boot=True)
    night.add("backup-1", "report-1")
    assert not night.fails()
    night.add("backup-2", "report-2", at=LATER)
    assert not night.fails()


def test_finished_job_is_a_start_and_ends_the_extra_request(night) -> None:
    assert (find_last_container_start(night.poll()) < BEGAN, len(night.server.log)) == (True, 6)
    (name,) = night.add("backup-1")
    report_end(night.pods, name, "Completed", LATER)
    assert find_last_container_start(night.poll()) == LATER
    night.pods.end(name)
    assert (find_last_container_start(night.poll()), len(night.server.log)) == (LATER, 5)


def test_too_many_finished_jobs_are_asked_for_once_and_hide_no_waiting_one(night) -> None:
    for number in range(20):
        night.pods.add(f"old{number}", "node-a", owner="Job", size=1 << 20)
        report_end(night.pods, f"old{number}", "Completed", BEFORE)
    night.add("backup-1", "report-1")
    assert night.fails()
    received = night.api.received
    assert (night.fails(), len(night.server.log)) == (True, 5)
    assert night.api.received - received < 10_000


@pytest.mark.usefixtures("compared")
def test_request_for_ended_pods_leaves_out_those_that_run(server, api) -> None:
    server.cluster.pods.add("job", "node-a", owner="Job")
    night = Night(server, api)
    assert (night.poll().jobs, len(server.log)) == (JobPods(), 6)


def parse(job: str = "a", kind: str = "Job", deleted: str = "", **status: object) -> JobPods:
    metadata = {"namespace": "ns", "ownerReferences": [{"kind": kind, "name": job}]}
    pod = {
        "metadata": metadata | {"deletionTimestamp": deleted},
        "status": {"startTime": AFTER, **status},
    }
    return parse_job_pods({"items": [pod]}, "node-a")


@pytest.mark.parametrize(
    ("job", "application"),
    [
        ("s3-sync-29453760", "ns/s3-sync"),
        ("s3-sync-manual-abc", "ns/s3-sync"),
        ("scale-worker-bxkzq", "ns/scale-worker"),
        ("scan-f0a1b2c3-dead-beef", "ns/scan"),
        ("f0a1b2c3-dead-beef", "ns/"),
        ("migrate-database", "ns/migrate-database"),
    ],
)
def test_jobs_with_generated_names_are_one_application(job: str, application: str) -> None:
    assert [pod.application for pod in parse(job).waiting] == [application]


@pytest.mark.parametrize(
    "facts",
    [{"kind": "Runner"}, {"deleted": LATER}, {"startTime": None}, {"phase": "Failed"}],
    ids=["no Job", "being deleted", "not accepted yet", "evicted"],
)
def test_pod_that_the_runtime_does_not_owe_a_start_is_not_waiting(facts) -> None:
    assert parse(**facts) == JobPods()


@pytest.mark.parametrize(
    ("status", "started"),
    [
        ({"phase": "Succeeded"}, AFTER),
        ({"conditions": [{"type": "Ready", "status": "True"}]}, AFTER),
        ({"initContainerStatuses": [{"state": {"running": {"startedAt": LATER}}}]}, LATER),
        ({"containerStatuses": [{"lastState": {"terminated": {"startedAt": LATER}}}]}, LATER),
    ],
)
def test_start_of_any_pod_that_never_restarts_counts(status, started) -> None:
    assert [pod.started_at for pod in parse(kind="Runner", **status).started] == [started]
