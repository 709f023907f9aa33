"""Which package runs make the checks of a running node strict, and what happened in them."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.samples import baseline
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.package_run_losses import has_package_run_followed_baseline
from trialboot.core.packages.run_times_and_restarts import (
    is_during_package_run,
    list_services_that_may_explain,
    list_times_of_package_runs,
)
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import Timestamp
from trialboot.core.verdict import Check, CheckAnswer, Verdict

RUN = Transaction(
    key="1",
    manager="apt",
    boot="here",
    opened_at=1000,
    closed_at=1600,
    time=Timestamp("2026-01-01T06:00:00Z"),
    state=PackageRunState.CLOSED,
    changed=1,
    settled=True,
)


@pytest.mark.parametrize(
    ("run", "learned", "is_strict"),
    [
        (RUN, 940, True),
        (RUN, 1899, True),
        (RUN, 1900, False),
        (replace(RUN, closed_at=None), 1300, False),
        (replace(RUN, closed_at=None, state=PackageRunState.OPEN), 9000, True),
        (replace(RUN, boot="earlier"), 940, False),
        (replace(RUN, changed=None), 940, False),
        (replace(RUN, changed=None, settled=False), 940, True),
        (replace(RUN, changes=Unknown("no database")), 940, True),
    ],
)
def test_run_counts_until_a_baseline_is_learned_five_minutes_after_it(run, learned, is_strict):
    newest = replace(baseline(), boot="here", uptime=learned, learned_at="2031-01-01T00:00:00Z")
    assert has_package_run_followed_baseline((run,), newest, "here") is is_strict


def test_baseline_of_an_earlier_boot_precedes_each_run_of_this_one():
    newest = replace(baseline(), boot="earlier", uptime=9000)
    assert has_package_run_followed_baseline((RUN,), newest, "here")


def test_times_are_listed_for_the_runs_of_this_boot_that_changed_something():
    journal = (replace(RUN, boot="earlier"), replace(RUN, changed=None), RUN)
    assert list_times_of_package_runs(journal, "here") == ((RUN.time, "2026-01-01T06:10:00Z"),)


@pytest.mark.parametrize(
    ("at", "is_during"),
    [("05:59:59", False), ("06:00:00", True), ("06:11:00", True), ("06:11:01", False)],
)
def test_run_includes_the_hooks_of_the_next_minute(at, is_during):
    times = list_times_of_package_runs((RUN,), "here")
    assert is_during_package_run(Timestamp(f"2026-01-01T{at}Z"), times) is is_during


@pytest.mark.parametrize(
    ("failed", "services"),
    [("rules", ["systemd-networkd"]), ("node", ["containerd", "crio", "docker"]), ("raids", [])],
)
def test_restart_explains_only_the_faults_that_it_can_cause(failed, services):
    checks = (
        Check(name="routes", answer=CheckAnswer.PASS),
        Check(name=failed, answer=CheckAnswer.FAIL),
    )
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(), checks=checks)
    assert list_services_that_may_explain(verdict) == services
