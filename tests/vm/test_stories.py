"""The stories, each on a fresh overlay of one image, on a really booted machine.

CI runs only the rollback: on two cores without KVM a story takes ten minutes or more.

Nothing here is simulated but the API server, which answers as the recordings of a real one do.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.vm import atrest, loaderfiles, stories
from tests.vm.hosts import BASE
from tests.vm.node import Node

pytestmark = pytest.mark.vm


def test_good_upgrade_is_blessed(node: Node) -> None:
    """S1: from 6.12 to 7.x, with a CNI whose programs both take."""
    old, new = node.good, node.newer
    stories.boot_known_good(node)
    stories.repair_cni(node)
    node.wait_cluster("BootProven", lambda: node.condition().get("status") == "True")

    stories.upgrade(node)
    words = node.trialboot("next")
    assert words.startswith(f"TRIAL: the next boot is {new}"), words
    assert f"{old} → {new}" in words
    assert "missing" not in words, "modules that are built in now, or part of others, are there"
    assert node.default_release() == old
    assert node.once_kernel() == f"/boot/vmlinuz-{new}"
    assert not node.is_cordoned()

    boot = stories.reboot_into_trial(node)
    node.wait_cluster("a cordon during the trial", node.ownership)
    assert node.is_cordoned()
    assert not node.grubenv().get("next_entry")

    stories.wait_blessed(node)
    assert node.state()["boot"] == boot
    loaderfiles.assert_default_is_whole(node, new)
    assert not node.is_cordoned()
    assert not node.ownership()
    assert (node.condition()["status"], node.condition()["reason"]) == ("True", "BootProven")
    stories.choose_once(node, old)
    node.reboot_into(old)
    node.say(f"{old} is still bootable")


def test_rollback_is_automatic_if_kernel_breaks_cni(fresh: Node, package: Path) -> None:
    """S2: 7.x refuses the CNI's programs; the node goes back, and does not try 7.x again."""
    node = fresh
    node.rebuild_initrd()
    node.install_and_arm(package)
    stories.incident(node)

    cordons = [r for r in node.writes() if stories.is_cordon(r.body)]
    assert cordons
    assert all(r.content_type == "application/merge-patch+json" for r in cordons)
    statuses = [r for r in node.writes() if "/status" in r.path]
    assert all(r.content_type == "application/strategic-merge-patch+json" for r in statuses)
    why = node.trialboot("why").splitlines()
    assert len(why) < 24
    assert why[0].startswith(f"RECOVERED: {node.newer} failed at "), why
    assert why[2].split()[0] == "cause", why
    assert "refuse" in why[2], why
    stories.assert_left_once(node)


@pytest.mark.long
def test_rollback_works_during_api_outage_and_cordon_is_delivered_later(armed: Node) -> None:
    """S5: it refuses connections until after the rollback."""
    armed.api.refuse_connections()
    trial = armed.boot()
    armed.assert_runs(armed.newer)
    armed.say(f"{armed.newer} is up; the API server refuses connections")
    armed.wait_serial(f"Linux version {armed.good}", stories.ROLLBACK_SECONDS)
    assert not armed.is_cordoned()
    assert not armed.writes()
    armed.say("the known-good starts; the API server is back")
    armed.api.accept_connections()
    stories.fall_back(armed, trial)
    desired = armed.record("/var/lib/trialboot/wish.json")
    assert desired["cordoned"] is True
    assert {n["reason"] for n in desired["notices"]} >= {"TrialRunning", "TrialFailed"}
    armed.wait_cluster("the cordon that was kept on disk", armed.ownership)
    armed.say("the cordon that was kept on disk is delivered")
    stories.recover(armed)
    for reason in ("TrialRunning", "TrialFailed", "Recovered"):
        assert len(armed.events(reason)) == 1, reason
    assert len([r for r in armed.writes() if stories.is_cordon(r.body)]) == 1

    armed.reboot_into(armed.good)
    armed.say("rebooted once more: still the known-good")
    assert armed.wait_judged()["phase"] == "recovered"
    stories.assert_left_once(armed)


_NODE_WORKER_HANGS_ON_CANDIDATE = """\
mkdir -p /etc/systemd/system/trialboot-node.service.d
cat > /etc/systemd/system/trialboot-node.service.d/hang.conf << 'UNIT'
[Service]
ExecStartPre=/bin/sh -c 'case %v in 7.*) sleep infinity ;; esac'
UNIT
"""


@pytest.mark.long
def test_failure_is_reported_after_rollback_if_node_worker_hangs(armed: Node) -> None:
    atrest.change(armed, BASE, _NODE_WORKER_HANGS_ON_CANDIDATE)
    trial = armed.boot()
    armed.assert_runs(armed.newer)
    stories.fall_back(armed, trial)
    assert not armed.events("TrialFailed")
    stories.assert_failure_was_reported(armed, trial)
    stories.recover(armed)
    assert len(armed.events("TrialFailed")) == 1
    stories.assert_left_once(armed)


@pytest.mark.long
def test_power_cut_in_trial_ends_on_new_kernel_after_next_reboot(node: Node) -> None:
    stories.boot_known_good(node)
    stories.repair_cni(node)
    stories.upgrade(node)
    node.write("/etc/trialboot/trialboot.d/pause.toml", "boot.second_trial_pause_seconds = 0\n")
    stories.reboot_into_trial(node)
    node.wait_phase("trial")
    node.kill()
    node.say("the power is cut")

    node.boot()
    node.assert_runs(node.good)
    node.wait_state("armed again", lambda s: s["phase"] == "armed" and s["may_reboot"]["answer"])
    (inconclusive,) = node.trial()["forgiven"]
    assert inconclusive["why"] == f"{node.newer} went down before its verdict"
    node.wait_uncordoned()
    node.show("status")

    stories.reboot_into_trial(node)
    stories.wait_accepted(node)
    node.wait_uncordoned()
    assert (node.trial()["condemned"], node.trial()["forgiven"]) == ([], [])
    assert node.state()["counters"].get("reboots", 0) == 0
