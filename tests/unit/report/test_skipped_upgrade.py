"""A skipped automatic upgrade shows in `status` and in the metrics."""

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.report.states import PROVEN, state, trial, unchanged
from trialboot.core.status_enums import Phase
from trialboot.package_rollout.stops.skipped_upgrade import SkippedUpgrade
from trialboot.records.skipped_upgrade_records import save_skipped_upgrade
from trialboot.report.metrics import render_metrics_page

SKIPPED = SkippedUpgrade(at="2026-01-01T06:30:00Z", why="the rollout is paused", taker="")


def steady(**facts):
    return state(trial(Phase.STEADY, judged=PROVEN), next_boot=unchanged(), **facts)


def test_status_names_the_reason_instead_of_saying_ok(tmp_path):
    shell = Shell(tmp_path)
    shell.knows(steady(is_member=True, skipped_upgrade=SKIPPED))
    shell.run("status")
    assert shell.out.startswith("ATTENTION: the last automatic upgrade was skipped")
    assert "the automatic upgrade, at 01-01 06:30: the rollout is paused" in shell.out


def test_status_shows_a_skip_that_the_dead_daemon_could_not_publish(tmp_path):
    shell = Shell(tmp_path)
    shell.knows(steady(is_member=True))
    shell.write("/sys/fs/cgroup/system.slice/cgroup.procs", "")
    save_skipped_upgrade(shell.host, "the rollout is paused", "")
    shell.run("status")
    assert ("trialbootd does not run" in shell.out, "is paused" in shell.out) == (True, True)


@pytest.mark.parametrize(
    ("facts", "value"),
    [
        ({"is_member": True}, 1),
        ({"is_member": False}, 0),
        ({"is_member": True, "mode": "observe"}, 0),
    ],
)
def test_metric_counts_a_skip_only_while_the_node_takes_turns(facts, value):
    page = render_metrics_page(steady(skipped_upgrade=SKIPPED, **facts), 0.0).decode()
    assert f"\ntrialboot_upgrade_skipped {value}.0\n" in page
