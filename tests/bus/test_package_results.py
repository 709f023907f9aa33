"""The real daemon and workers keep package results, also with a wrong clock or a power cut."""

import re

import pytest

from tests.bus.cluster_member import Member, member
from tests.bus.states_before_upgrade import (
    DAY,
    describe,
    downgrade,
    get,
    hear_of_failure,
    install,
    offer,
    repair,
    run,
    verify,
)
from tests.fakes.pod_states import add_working_pod, report_crash_loop, report_running
from trialboot.core.daemon_paths import SPOOL

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]


def set_clock_back(node: Member, seconds: float) -> None:
    node.power.close()
    node.clock -= seconds
    node.start_daemon()
    node.wait(60)


def test_retry_withdraws_failure_and_turn_after_the_clock_was_ahead() -> None:
    with member() as node:
        node.wait(30 * DAY, step=30 * DAY)
        for step in (offer, run("may-upgrade"), get("no rule"), install):
            step(node)
        set_clock_back(node, 30 * DAY)
        assert describe(node) >= {"failure", "turn"}
        assert "may be installed and booted again" in node.trialboot("retry")[1]
        node.wait(120)
        assert describe(node) >= {"no-failure", "no-turn", "worse"}
        repair(node)
        verify(node)
        get("no forwarding")(node)
        node.install(vim="2")
        assert "vim@2" in node.server.board["node.a"]


def test_power_cut_in_dpkg_keeps_the_turn_and_the_suspects_until_the_run_is_finished() -> None:
    with member() as node:
        offer(node)
        run("may-upgrade")(node)
        node.power.close()
        node.run_apt("unattended-upgrade", {"systemd": "2"})
        node.remove(f"{SPOOL}/1.ev")  # its end
        status, before = node.host.read_text("/var/lib/dpkg/status"), "systemd\nStatus: install ok"
        unpacked = status.replace(f"{before} installed", f"{before} unpacked")
        node.write("/var/lib/dpkg/status", unpacked)
        node.restart()
        node.wait(7200, step=1800)
        assert describe(node) >= {"sound", "turn"}
        get("no forwarding")(node)
        node.run_apt("dpkg --configure -a", {})
        node.wait(120)
        assert "failure" in describe(node)
        assert node.server.board["node.a"].count("systemd@2") == 2, "in the turn and the failure"


def test_pod_that_crashes_in_the_soak_stops_the_version_that_is_put_back() -> None:
    with member() as node:
        pods = node.server.cluster.pods
        add_working_pod(pods, "web", node.name, node.host.timestamp())
        for step in (verify, offer, run("may-upgrade"), install):
            step(node)
        node.wait(600, step=150)
        assert describe(node) >= {"sound", "turn", "no-failure"}
        report_crash_loop(pods, "web", node.host.timestamp())
        node.wait(300, step=150)
        assert describe(node) >= {"sound", "no-turn", "failure", "no-cordoned"}
        (failure,) = node.state()["package_failures"]
        named = {f"{x['name']}@{x['after']}" for x in failure["suspects"]}
        assert named == set(re.findall(r"\w+@\w+", node.server.board["node.a"])) != set()
        downgrade(node)
        report_running(pods, "web", node.host.timestamp())
        verify(node)
        code, screen = node.trialboot("may-upgrade")
        assert (code, "systemd@2 has failed on a: applications" in screen) == (3, True)
        node.offered = {"glibc": "2", "systemd": "3"}
        run("may-upgrade")(node)


def test_reboot_waits_for_a_stopped_version_before_any_verdict_on_its_run() -> None:
    with member() as node:
        node.verifies = False
        install(node)
        hear_of_failure(node)
        code, screen = node.trialboot("may-reboot --no-reserve")
        assert (code, "systemd@2 has failed on c" in screen) == (3, True)
