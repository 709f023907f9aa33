"""The packages that wait for a stopped version show in `status` and in the metrics."""

from dataclasses import asdict

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.report.states import PROVEN, state, trial, unchanged
from trialboot.core.status_enums import Phase
from trialboot.package_rollout.stops.waiting_packages import (
    Step,
    WaitCause,
    WaitingPackage,
    WaitingPackages,
)
from trialboot.report.metrics import render_metrics_page
from trialboot.report.rows.waiting_package_rows import describe_waiting_packages


def waiting(version, cause="failed", since="1970-01-02T00:00:00Z", what="upgrade"):
    return WaitingPackage(what=what, version=version, since=since, cause=WaitCause(cause))


def steady(*packages, steps=(), **facts):
    return state(
        trial(Phase.STEADY, judged=PROVEN),
        next_boot=unchanged(),
        waiting_packages=WaitingPackages(packages=packages, steps=steps),
        **{"is_member": True, **facts},
    )


def show(tmp_path, found):
    shell = Shell(tmp_path)
    shell.knows(found)
    shell.run("status")
    return " ".join(shell.out.split())


def test_status_names_the_packages_their_time_and_the_step(tmp_path):
    step = Step("If a@3 is the fix:", "kubectl trialboot retry w1")
    screen = show(tmp_path, steady(waiting("b@2"), waiting("c@2", "kept_back"), steps=(step,)))
    assert screen.startswith("ATTENTION: upgrades leave out packages that have failed")
    assert "left out b@2, since 01-02 00:00 kept back c@2, since 01-02 00:00" in screen
    assert screen.endswith("If a@3 is the fix: kubectl trialboot retry w1")


def test_freed_package_is_still_named_but_needs_no_attention(tmp_path):
    screen = show(tmp_path, steady(waiting("b@2", "freed")))
    assert (screen[:3], "b@2, since 01-02 00:00; no longer stopped" in screen) == ("OK:", True)


def test_each_day_has_a_row_and_each_version_its_longest_wait():
    later = "1970-01-09T00:00:00Z"
    packages = (waiting("a@2"), waiting("a@2", since=later), waiting("b@2", since=later))
    assert list(describe_waiting_packages(map(asdict, packages))) == [
        ("left out", "a@2, since 01-02 00:00"),
        ("left out", "b@2, since 01-09 00:00"),
    ]


@pytest.mark.parametrize(
    ("facts", "is_there"),
    [({}, True), ({"is_member": False}, False), ({"mode": "observe"}, False)],
)
def test_metric_has_the_start_of_the_wait_while_the_node_takes_turns(facts, is_there):
    page = render_metrics_page(steady(waiting("b@2", what="reboot"), **facts), 0.0).decode()
    labels = 'package="b",reason="failed",what="reboot"'
    assert (f"left_out_timestamp_seconds{{{labels}}} 86400.0\n" in page) is is_there
