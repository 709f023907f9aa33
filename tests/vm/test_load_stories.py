"""The story of the load test: a kernel refuses what a CNI has compiled, before any CNI runs."""

from __future__ import annotations

from datetime import datetime

import pytest

from tests.vm import stories
from tests.vm.node import Node
from tests.vm.stories import COMPILES, KEPT

pytestmark = pytest.mark.vm

# As Cilium names them: one that 7.x refuses, and one as large as any that it takes.
NAMES = {"bpf_sock.o": "set_retval", "bpf_lxc.o": "large"}
# What the kubelet starts comes after it; this CNI has no kubelet.
AFTER_THE_LOAD_TEST = "[Unit]\nAfter=trialboot-load-test.service\n"
AT_ONCE = 60.0  # seconds, far from the deadline of 240


def test_rollback_happens_before_cni_starts_if_kernel_refuses_bpf_object(node: Node) -> None:
    """S8: the CNI would take its time on 7.x; its compiled object is refused before it starts."""
    stories.boot_known_good(node)
    stories.write_objects(node, NAMES)
    stories.repair_cni(node, COMPILES)
    node.write("/etc/systemd/system/testcni.service.d/kubelet.conf", AFTER_THE_LOAD_TEST)
    node.exec("systemctl daemon-reload && systemctl restart testcni.service")
    node.say("the CNI was upgraded: it gives bpf_set_retval a number, and compiles")
    stories.upgrade(node)
    node.wait_cluster("both objects kept", lambda: _kept(node) == set(NAMES))
    node.say(f"kept, and tried on {node.good}: {', '.join(NAMES)}")
    # All is over before it begins: one that is whole by then is no reason to go.
    stories.repair_cni(node, f"{COMPILES} START_DELAY=100")

    trial = stories.reboot_into_trial(node)
    stories.fall_back(node, trial)
    stories.repair_cni(node, COMPILES)  # at its usual pace again
    node.exec("systemctl restart --no-block testcni.service")
    stories.assert_failure_was_reported(node, trial)
    stories.recover(node)
    reasons = stories.reasons(node)
    assert "bpf_sock.o" in reasons[0], reasons
    assert "R1 is not a scalar" in reasons[0], reasons
    assert not any("bpf_lxc.o" in reason for reason in reasons), reasons
    _assert_it_came_first(node, trial)
    _assert_at_once(node)


def _kept(node: Node) -> set[str]:
    if not node.exists(KEPT):
        return set()
    return {row["name"].rpartition("/")[2] for row in node.record(KEPT)["objects"]}


def _assert_it_came_first(node: Node, trial: str) -> None:
    """It had ended before the CNI was started, and the kernel was left before the CNI was up."""
    tested = node.time_of_log_line(trial, "trialboot-load-test", "Finished ")
    began = node.time_of_log_line(trial, "testcni", "Starting ")
    node.say(f"in the trial: the load test ended {began - tested:.1f} s before the CNI started")
    assert tested < began
    assert "node is ready" not in node.log(trial, "testcni")


def _assert_at_once(node: Node) -> None:
    """From the trial's first sign of life to its verdict, by the daemon's own clock."""
    trial = node.trial()
    began = next(m["at"] for m in trial["story"] if m["text"].startswith("trial: "))
    times = (trial["condemned"][0]["at"], began)
    ended, began = (datetime.strptime(text, "%Y-%m-%dT%H:%M:%S%z") for text in times)
    took = (ended - began).total_seconds()
    node.say(f"condemned {took:.0f} s after the daemon saw the trial")
    assert took < AT_ONCE
