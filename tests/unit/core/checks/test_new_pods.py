"""Which stuck pods show that a package run has left a node that starts nothing."""

from dataclasses import replace

import pytest

from tests.fakes.runtime_errors import (
    FAULTS_OF_NODE,
    MISTAKES_IN_POD,
    NAMED_FAULTS_OF_NODE,
    WRONG_CONTENT,
)
from tests.unit.core.checks.cluster_views import crashing, down, pod, pulling, refused, view
from tests.unit.core.checks.nodes import FLANNEL
from tests.unit.core.checks.stories import learned_from
from trialboot.core.baseline.baseline import NO_AMENDMENTS, BaselineAmendments
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.container_starts import (
    has_container_started_since,
    has_new_pod_started_since,
)
from trialboot.core.checks.failed_work import list_failed_work
from trialboot.core.checks.new_pods import add_failure_of_new_pods
from trialboot.core.checks.pod_state import is_refused
from trialboot.core.sample.cluster_view import JobPods
from trialboot.core.sample.job_history import add_to_job_history
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.verdict import BrokenItemFinding, make_check

BEFORE, BEGAN, DURING, ENDED, AFTER = (f"2026-01-01T06:0{x}:00Z" for x in range(5))
RUN = (BEGAN, ENDED)
NEXT_NIGHT = ("2026-01-02T06:01:00Z", "2026-01-02T06:03:00Z")
STARTS = "containers: start"


def application(name, bound_at=AFTER, **more):
    return replace(pod(name, ""), application=name, bound_at=bound_at, **more)


def without_sandbox(one, **more):
    return replace(pulling(one), has_sandbox=False, **more)


OLD, OLDER = application("old", BEFORE), application("older", BEFORE)
NEW = A, B = application("a"), application("b")
RETURNED = tuple(replace(x, has_template_started=True) for x in NEW)
STUCK = tuple(map(without_sandbox, NEW))
REFUSED = tuple(map(refused, NEW))
RESTARTED = replace(OLDER, started_at=AFTER)


def check(seen, runs=(RUN,), amendments=NO_AMENDMENTS, before=(OLD, OLDER)):
    baseline = learned_from(replace(FLANNEL, cluster=view(*before)))
    sample = NodeSample(network=FLANNEL.network, cni=FLANNEL.cni, modules=(), cluster=seen)
    checks, _ = compare_with_baseline(
        baseline, sample, amendments, on_trial=False, package_runs=runs
    )
    return next(one for one in checks if one.name == "workloads")


FAILS = {
    "no sandbox": STUCK,
    "refused": REFUSED,
    "not creatable": [down(x, "CreateContainerError", "runc failed") for x in RETURNED],
    "two releases": [replace(x, release=f"ns/{x.application}") for x in STUCK],
    "one of each": (STUCK[0], refused(OLDER)),
    "they came during the run": [replace(x, bound_at=DURING) for x in STUCK],
    "they came as the run began": [replace(x, bound_at=BEGAN) for x in STUCK],
    "they were refused as the run began": [replace(x, bound_at=BEGAN) for x in REFUSED],
    "two DaemonSets": [replace(x, workload=f"daemonset {x.name}", application="") for x in STUCK],
    "restarts are refused": (refused(OLDER), REFUSED[0]),
    "a restart needs no sandbox": (*STUCK, RESTARTED),
    "a pod in the host's network needs no CNI": (*STUCK, application("c", in_host_network=True)),
    "a pod started during the run": (*STUCK, application("c", DURING)),
    "a container started during the run": (*REFUSED, replace(OLDER, started_at=DURING)),
    "a sandbox is no container": (*REFUSED, pulling(application("c"))),
    "the kubelet has yet to accept a pod": (*STUCK, without_sandbox(application("c", ""))),
    "an old pod waits for a Secret": (*STUCK, without_sandbox(OLDER, awaits_mounts=True)),
    "an old pod was always refused": (*REFUSED, refused(application("c", BEFORE))),
}
PASSES = {
    "no pod has come": (),
    "they start": NEW,
    "slow pulls": [pulling(x) for x in NEW],
    "no registry": [down(x, "ImagePullBackOff") for x in NEW],
    "volumes": [replace(x, has_volumes=True) for x in STUCK],
    "Secrets for volumes": [replace(x, awaits_mounts=True) for x in STUCK],
    "their own sysctls": [replace(x, may_break_its_sandbox=True) for x in STUCK],
    "Secrets for variables": [
        down(x, "CreateContainerConfigError", 'secret "s" not found') for x in NEW
    ],
    "bad commands": [
        down(x, trouble, 'exec: "x": executable file not found')
        for x in NEW
        for trouble in ("StartError", "CreateContainerError")
    ],
    "crashes": [crashing(x) for x in NEW],
    "one application is refused": (REFUSED[0], replace(REFUSED[0], uid="second")),
    "one application gets no sandbox": (STUCK[0], replace(STUCK[0], uid="second")),
    "one release": [replace(x, release="ns/shop") for x in (STUCK[0], REFUSED[1])],
    "one release with a DaemonSet": [
        replace(x, release="ns/shop")
        for x in (STUCK[0], replace(STUCK[1], workload="daemonset b"))
    ],
    "one has started before, the other has not": [
        down(x, "CreateContainerError", "runc failed") for x in (RETURNED[0], B)
    ],
    "the addresses ran out before the run": (*STUCK, without_sandbox(OLDER)),
    "a burst takes the last address": (*STUCK, pulling(application("c"))),
    "a pod got its sandbox as the run ended": (*STUCK, pulling(application("c", ENDED))),
    "another new pod runs": (*REFUSED, application("c")),
    "an old pod has restarted": (*REFUSED, RESTARTED),
    "they were refused before the run": [replace(x, bound_at=BEFORE) for x in REFUSED],
}


@pytest.mark.parametrize("pods", FAILS.values(), ids=FAILS)
def test_stuck_pods_of_two_applications_are_failed_work_although_an_old_pod_runs(pods):
    for runs in ((RUN,), (RUN, NEXT_NIGHT)):
        found = check(view(OLD, *pods), runs)
        assert (list_failed_work(found), found.clear) == ({STARTS}, (STARTS,))
    assert check(view(OLD, *pods), runs=()).answer == "pass"


@pytest.mark.parametrize("pods", PASSES.values(), ids=PASSES)
def test_pods_that_wait_for_another_cause_blame_no_package_run(pods):
    assert check(view(OLD, *pods)).answer == "pass"


def judge_error(message):
    """Return whether an error fails the node's work: in new, returned and old pods."""
    found = {
        tuple(
            list_failed_work(check(view(*others, *(down(x, trouble, message) for x in pods))))
            == {STARTS}
            for pods in (NEW, RETURNED, (OLD, OLDER))
        )
        for trouble in ("StartError", "CreateContainerError")
        for others in ((), (application("bystander", BEFORE),))
    }
    (same,) = found
    return same


@pytest.mark.parametrize("name", FAULTS_OF_NODE)
def test_fault_of_the_node_needs_an_earlier_start_unless_its_words_name_the_node(name):
    assert judge_error(FAULTS_OF_NODE[name]) == (name in NAMED_FAULTS_OF_NODE, True, True)


@pytest.mark.parametrize("message", WRONG_CONTENT.values(), ids=WRONG_CONTENT)
def test_image_or_secret_that_has_changed_under_its_template_never_fails_the_node(message):
    assert judge_error(message) == (False, False, False)


def test_refusal_is_conclusive_unless_it_names_an_image_or_a_secret():
    errors = FAULTS_OF_NODE | WRONG_CONTENT
    found = {name for name in errors if is_refused(down(OLD, "StartError", errors[name]))}
    assert found == {*FAULTS_OF_NODE}


@pytest.mark.parametrize("message", MISTAKES_IN_POD.values(), ids=MISTAKES_IN_POD)
def test_rejected_setting_fails_the_node_only_if_the_template_has_worked_with_it(message):
    assert judge_error(message) == (False, True, True)


@pytest.mark.parametrize(
    ("one", "does_work_fail"),
    [
        (down(A, "CreateContainerError", "unheard of"), False),
        (down(RETURNED[0], "CreateContainerError", "unheard of"), True),
        (down(A, "CreateContainerError", FAULTS_OF_NODE["apparmor_parser"]), True),
        (without_sandbox(A), True),
        (without_sandbox(A, may_break_its_sandbox=True), False),
        (without_sandbox(OLDER, may_break_its_sandbox=True), True),
    ],
)
def test_pod_beside_pods_that_wait_for_volumes_needs_the_same_evidence(one, does_work_fail):
    pods = (without_sandbox(OLD, has_volumes=True), one)
    assert bool(list_failed_work(check(view(*pods), runs=()))) is does_work_fail


def test_reason_names_a_stuck_pod_and_its_fault():
    start = "no pod starts since a package run, and 2 are stuck: ns/a-x7k2p"
    assert check(view(OLD, *STUCK)).reasons == (f"{start} gets no sandbox",)
    assert check(view(OLD, *REFUSED)).reasons == (
        f"{start}: container main: CrashLoopBackOff: error loading seccomp filter",
    )


def test_node_that_was_empty_at_its_last_sound_verdict_fails_too():
    assert check(view(*STUCK), before=()).broken == (STARTS,)


def test_loss_is_named_once_if_the_old_pods_are_down_too():
    assert check(view(refused(OLD), *REFUSED)).broken == (STARTS,)


def test_stuck_pods_add_to_what_the_check_has_found():
    found = make_check(CheckName.WORKLOADS, [BrokenItemFinding("agent", "it is refused")])
    found = replace(found, clear=("agent",), may_recover=True)
    both = add_failure_of_new_pods(found, learned_from(FLANNEL), view(OLD, *STUCK), (RUN,))
    assert (both.broken, both.clear) == ((STARTS, "agent"), ("agent", STARTS))
    assert (both.reasons[1:], both.may_recover) == (("it is refused",), False)


def test_sandbox_without_a_process_may_be_pulling():
    assert check(replace(view(OLD, *STUCK), hides_sandboxes=True)).answer == "pass"


def test_ignored_line_or_absent_api_server_fails_nothing():
    assert check(view(OLD, *STUCK), amendments=BaselineAmendments(ignore=(STARTS,))).broken == ()
    assert check(Unknown("no answer")).broken == ()


@pytest.mark.parametrize(
    ("one", "has_started"),
    [
        (OLD, False),
        (RESTARTED, True),
        (A, True),
        (replace(A, containers=()), True),
        (crashing(A), True),
        (pulling(A), False),
        (refused(A), False),
    ],
)
@pytest.mark.parametrize("kind", ["pods", "tasks", "agents"])
def test_any_container_that_has_started_tests_the_runtime(one, has_started, kind):
    assert has_container_started_since(replace(view(), **{kind: (one,)}), ENDED) is has_started


def test_container_that_starts_as_the_run_ends_tests_the_runtime():
    assert has_container_started_since(view(replace(OLD, started_at=ENDED)), ENDED)


# --- Jobs ---------------------------------------------------------------------------------------

DONE = application("done", is_ready=False, containers=(), started_at=AFTER, has_sandbox=True)
GAVE_UP = tuple(replace(x, has_sandbox=True) for x in REFUSED)
OLD_JOB = replace(STUCK[0], application="old-job", bound_at=BEFORE)


def with_jobs(*polls, pods=(), is_upgrade=False):
    jobs = None if is_upgrade else JobPods()
    for each in polls:
        jobs = add_to_job_history(jobs, [each])
    return replace(view(OLD, *pods), jobs=jobs)


def earlier(pods):
    return tuple(replace(x, bound_at=BEFORE) for x in pods)


JOBS_FAIL = {
    "no sandbox": with_jobs(JobPods(waiting=STUCK)),
    "refused again and again": with_jobs(JobPods(waiting=REFUSED)),
    "refused for good": with_jobs(JobPods(failed=GAVE_UP)),
    "they came as the run began": with_jobs(
        JobPods(failed=tuple(replace(x, bound_at=BEGAN) for x in GAVE_UP))
    ),
    "a Job and a Deployment": with_jobs(JobPods(waiting=STUCK[:1]), pods=STUCK[1:]),
    "an old Job excuses no Deployments": with_jobs(JobPods(waiting=(OLD_JOB,)), pods=STUCK),
    "a Job in the host's network needs no CNI": with_jobs(
        JobPods(waiting=STUCK, started=(replace(DONE, in_host_network=True),))
    ),
}
JOBS_PASS = {
    "one CronJob": with_jobs(JobPods(waiting=(STUCK[0], REFUSED[0]), failed=GAVE_UP[:1])),
    "slow pulls": with_jobs(JobPods(waiting=tuple(map(pulling, NEW)))),
    "their own mistake": with_jobs(
        JobPods(failed=tuple(down(x, "StartError", MISTAKES_IN_POD["directory"]) for x in GAVE_UP))
    ),
    "another Job has run": with_jobs(JobPods(waiting=STUCK, failed=GAVE_UP, started=(DONE,))),
    "a finished Job had a sandbox": with_jobs(JobPods(started=(DONE,)), pods=STUCK),
    "a finished Job was not refused": with_jobs(JobPods(started=(DONE,)), pods=REFUSED),
    "their waits are forgotten": replace(view(OLD), jobs=JobPods(waiting=STUCK)),
    "a refused Job had a sandbox": with_jobs(JobPods(failed=GAVE_UP[:1]), pods=STUCK),
    "the addresses ran out before the run": with_jobs(JobPods(waiting=(OLD_JOB, *STUCK))),
    "earlier pods got no sandbox": with_jobs(
        JobPods(waiting=earlier(STUCK)), JobPods(), JobPods(waiting=STUCK)
    ),
    "earlier pods were refused": with_jobs(
        JobPods(failed=earlier(GAVE_UP[:1])), JobPods(failed=GAVE_UP)
    ),
    "an older release did not see them": with_jobs(
        JobPods(waiting=STUCK), JobPods(waiting=STUCK), is_upgrade=True
    ),
}


@pytest.mark.parametrize("seen", JOBS_FAIL.values(), ids=JOBS_FAIL)
def test_stuck_jobs_of_two_applications_are_failed_work(seen):
    assert list_failed_work(check(seen)) == {STARTS}
    assert check(seen, runs=()).answer == "pass"


@pytest.mark.parametrize("seen", JOBS_PASS.values(), ids=JOBS_PASS)
def test_jobs_with_another_cause_blame_no_package_run(seen):
    assert check(seen).answer == "pass"


@pytest.mark.parametrize(
    ("name", "answer"),
    [("no sandbox", "fail"), ("refused again and again", "fail"), ("refused for good", "pass")],
)
def test_only_a_job_that_is_still_retried_outlasts_the_next_run(name, answer):
    assert check(JOBS_FAIL[name], (RUN, NEXT_NIGHT)).answer == answer


@pytest.mark.parametrize(
    ("one", "is_container", "is_new_pod"),
    [
        (DONE, True, True),
        (replace(DONE, bound_at=ENDED), True, True),
        (replace(DONE, bound_at=BEFORE), True, False),
        (replace(DONE, in_host_network=True), True, False),
        (replace(DONE, started_at=""), False, False),
    ],
)
def test_finished_job_has_tested_the_runtime_and_perhaps_the_cni(one, is_container, is_new_pod):
    seen = with_jobs(JobPods(started=(one,)))
    assert has_container_started_since(seen, ENDED) is is_container
    assert has_new_pod_started_since(seen, ENDED) is is_new_pod
