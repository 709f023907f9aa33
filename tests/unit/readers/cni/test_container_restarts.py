"""Only a process of this host shows that a container runs in this boot."""

import os
from dataclasses import replace
from pathlib import Path

from tests.unit.core.checks.cluster_views import pod, unready, view
from tests.unit.readers.cni.nodes import BEGAN, CILIUM, Node, identity, slice_of
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.cluster_view import JobPods, PodContainer
from trialboot.readers.cni.container_restarts import with_container_age_and_restarts

REPORTED = PodContainer(name="main", identity=identity("a"))
VIEW = view(replace(pod("csi"), uid=CILIUM, containers=(REPORTED,)))


def container(node: Node) -> PodContainer:
    return with_container_age_and_restarts(node.host, VIEW).pods[0].containers[0]


def test_container_age_is_age_of_oldest_process(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.process(20, "probe", slice_of(CILIUM, identity("a")), age=1)
    node.process(30, "driver", slice_of(CILIUM, identity("a")), age=200)
    node.process(40, "probe", slice_of(CILIUM, identity("a")), age=2)
    assert round(container(node).age) == 200


def test_container_without_local_process_is_not_marked_running(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.process(20, "driver", slice_of(CILIUM, identity("b")))
    assert container(node) == REPORTED


def test_restart_count_excludes_earlier_boots(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.log(f"ns_csi_{CILIUM}", "main", 6, at=BEGAN - 60)
    for attempt in (7, 8, 9):
        node.log(f"ns_csi_{CILIUM}", "main", attempt)
    assert (container(node).restarts, container(node).has_started) == (2, True)


def test_container_age_and_restarts_are_unknown_if_proc_is_unreadable(tmp_path: Path) -> None:
    node = Node(tmp_path)
    (tmp_path / "proc/uptime").unlink()
    assert isinstance(with_container_age_and_restarts(node.host, VIEW), Unknown)


def test_starting_pod_shows_its_sandbox_and_the_cpu_time_of_its_children(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.process(20, "make) -j", slice_of(CILIUM, identity("a")))
    stat, second = tmp_path / "proc/20/stat", f" {os.sysconf('SC_CLK_TCK')}"
    stat.write_text(stat.read_text().replace(f"S{' 0' * 14}", f"S{' 0' * 10}{second * 4}"))
    seen = with_container_age_and_restarts(node.host, view(unready(VIEW.pods[0]), pod("other")))
    found = [(one.has_sandbox, one.containers[0].cpu_seconds) for one in seen.pods]
    assert found == [(True, 4.0), (False, 0.0)]


def test_folder_for_logs_shows_that_the_volumes_are_mounted(tmp_path: Path) -> None:
    node, waiting = Node(tmp_path), view(replace(VIEW.pods[0], awaits_mounts=True))
    assert with_container_age_and_restarts(node.host, waiting).pods[0].awaits_mounts
    (tmp_path / f"var/log/pods/ns_csi_{CILIUM}").mkdir(parents=True, exist_ok=True)
    assert not with_container_age_and_restarts(node.host, waiting).pods[0].awaits_mounts


def test_waiting_job_shows_its_sandbox_also_on_a_node_without_other_pods(tmp_path: Path) -> None:
    node, jobs = Node(tmp_path), JobPods(waiting=(VIEW.pods[0], pod("other")))
    node.process(20, "pause", slice_of(CILIUM, identity("b")))
    seen = with_container_age_and_restarts(node.host, replace(view(), jobs=jobs))
    assert [one.has_sandbox for one in seen.jobs.waiting] == [True, False]
