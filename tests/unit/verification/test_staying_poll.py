"""In a trial, one process answers all polls of the API server, each with a new request."""

from dataclasses import replace

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import Clock, folder_host
from tests.unit.workers.debian_host import debian
from trialboot.core.basic_host_facts import Unknown
from trialboot.records.cluster_view_records import MORE_POLLS, VIEW
from trialboot.verification.api_server_poll import ClusterPoller, poll_cluster_view
from trialboot.verification.api_server_request import poll_while_verification_asks

ANSWER = Unknown("the service's answer")


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return pki.make(tmp_path_factory.mktemp("pki"))


@pytest.fixture
def server(keys):
    with ApiServer(keys) as made:
        made.add_node("node-a")
        yield made


def serve(root, keys, server, *, is_announced, events=()):
    """Run the service while each event happens at its second; return how long it has stayed."""
    clock, due = Clock(), dict(events)

    def sleep(seconds):
        clock.sleep(seconds)
        due.pop(int(clock.seconds), lambda _: None)(host)

    host = replace(debian(root).host, monotonic=clock.monotonic, sleep=sleep)
    kubelet.install(root, keys, server.url)
    if is_announced:
        MORE_POLLS.save(host, value=True)
    poll_while_verification_asks(host)
    assert host.exists(VIEW)
    return int(clock.seconds)


def test_service_ends_after_one_poll_if_no_more_are_announced(tmp_path, keys, server):
    assert serve(tmp_path, keys, server, is_announced=False) == 0
    assert len(server.log) == 1


def test_service_polls_for_each_deleted_result_until_verification_ends(tmp_path, keys, server):
    events = {5: VIEW.remove, 10: VIEW.remove, 12: MORE_POLLS.remove}
    assert serve(tmp_path, keys, server, is_announced=True, events=events) == 12
    assert len(server.log) == 3


def test_service_ends_by_itself_if_verification_was_killed(tmp_path, keys, server):
    assert serve(tmp_path, keys, server, is_announced=True) == 110
    assert len(server.log) == 1


def with_service(root, *runs, result="success"):
    """Return a host whose service does, at each start, what the next of `runs` says."""
    (root / "run/systemd/system").mkdir(parents=True)
    started, stopped = [], []

    def call(_name, _path, _interface, member, *words):
        if member == "StartUnit":
            started.append(runs[len(started)])
            if started[-1] == "answers and stays":
                VIEW.save(host, ANSWER)
        elif member == "StopUnit":
            stopped.append(words[0])
        job = (0, "/") if started[-1] == "ends" else (7, "/job/7")
        return {"Job": job, "Result": result}.get(words[-1], "/unit")

    host = folder_host(root, call=call)
    return host, started, stopped


@pytest.mark.parametrize("runs", [["answers and stays"], ["ends", "answers and stays"]])
def test_answer_is_taken_while_service_stays_even_if_it_was_just_leaving(tmp_path, runs):
    host, started, stopped = with_service(tmp_path, *runs)
    assert poll_cluster_view(host) == ANSWER
    assert (started, stopped) == (runs, [])


def test_failed_service_is_not_started_again(tmp_path):
    host, _, _ = with_service(tmp_path, "ends", result="oom-kill")
    assert poll_cluster_view(host).why.endswith("no result, it ended with «oom-kill»")


def test_poll_that_hangs_is_stopped_and_earlier_answer_is_not_used(tmp_path):
    host, _, stopped = with_service(tmp_path, "hangs")
    VIEW.save(host, ANSWER)
    assert poll_cluster_view(host).why.endswith("did not end within 65 s")
    assert stopped == ["trialboot-view-cluster.service"]


@pytest.mark.parametrize("on_trial", [True, False])
def test_only_a_trial_announces_more_polls(tmp_path, on_trial):
    host, _, _ = with_service(tmp_path, "answers and stays")
    ClusterPoller(host, is_enabled=True, on_trial=on_trial).poll_if_due(
        is_cluster_node=True, last=()
    )
    assert host.exists(MORE_POLLS) is on_trial
