"""What a node remembers of its Jobs stays small, and outlasts their pods."""

from trialboot.core.sample.cluster_view import JobPods, NodePod
from trialboot.core.sample.job_history import MAX_APPLICATIONS, add_to_job_history
from trialboot.core.timestamp import add_seconds


def at(second):
    return add_seconds("2026-01-01T06:00:00Z", second)


def job(name, bound, started=None, **more):
    started_at = "" if started is None else at(started)
    return NodePod(
        uid=name, name=name, application=name, bound_at=at(bound), started_at=started_at, **more
    )


def list_waits(*polls):
    jobs = None
    for each in polls:
        jobs = add_to_job_history(jobs, [each])
    return [(one.since, one.precedes_first_poll) for one in jobs.waits]


def test_wait_lasts_until_the_same_application_starts():
    first, later = JobPods(waiting=(job("a", 5),)), JobPods(waiting=(job("a", 9),))
    for no_proof in (job("b", 6, 7), job("a", 1, 2)):
        assert list_waits(first, JobPods(started=(no_proof,)), later) == [(at(5), True)]
    assert list_waits(first, JobPods(started=(job("a", 5, 5),)), later) == [(at(9), False)]


def test_start_in_the_hosts_network_does_not_replace_the_last_test_of_the_cni():
    served, of_host = job("a", 3, 4), job("b", 5, 6, in_host_network=True)
    jobs = add_to_job_history(None, [JobPods(started=(served, job("c", 1, 5)))])
    assert add_to_job_history(jobs, [JobPods(started=(of_host,))]).started == (of_host, served)


def test_thousands_of_pods_leave_only_the_latest():
    failed = tuple(job(f"a{n % 500}", n) for n in range(1000))
    started = tuple(job("b", n, n) for n in range(1000))
    jobs = add_to_job_history(None, [JobPods(failed=failed), JobPods(started=started)])
    assert (jobs.failed, jobs.started) == (failed[-MAX_APPLICATIONS:], started[-1:])
    assert len(jobs.waits) == MAX_APPLICATIONS


def test_application_keeps_its_newest_failed_pod_and_the_time_of_its_oldest():
    jobs = add_to_job_history(None, [JobPods(failed=(job("a", 2), job("a", 1)))])
    assert (jobs.failed, jobs.waits[0].since) == ((job("a", 2),), at(1))
