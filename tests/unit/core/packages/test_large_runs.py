"""The work on a failure's suspects grows no faster than the package runs."""

from functools import partial

from tests.unit.call_counts import assert_work_grows_linearly
from trialboot.core.packages.package_changes import PackageChange, group_by_source
from trialboot.core.packages.transaction import Transaction
from trialboot.core.timestamp import add_seconds
from trialboot.package_rollout.failures.package_failure_suspects import list_suspects
from trialboot.package_rollout.failures.package_results import PackageFailure
from trialboot.package_rollout.repair.repair_progress import (
    find_start_of_repair,
    list_downgrades_before_last,
)
from trialboot.package_rollout.suspect_packages import list_changed_packages

START, END = "2027-01-05T06:00:00Z", "2027-01-06T06:00:00Z"


def run(numbers, before="1", after="2", second=0):
    rows = tuple(
        PackageChange(name=f"p{n}", architecture="amd64", before=before, after=after)
        for n in numbers
    )
    time = add_seconds(START, second)
    return Transaction(key="k", manager="apt", boot="b", opened_at=1.0, time=time, changes=rows)


def failure(count):
    return PackageFailure(at=END, why="", suspects=tuple(f"p{n}@2" for n in range(count)))


def test_suspects_that_a_later_run_has_replaced():
    def prepare(count):
        journal = (run(range(count)), run(range(count), "2", "3", second=1))
        return partial(list_suspects, journal, (failure(count),), "", None)

    assert [(x.before, x.after) for x in prepare(2)().sources] == [("1", "2")] * 2
    assert_work_grows_linearly(prepare, 20)


def test_suspects_that_the_journal_has_lost():
    def prepare(count):
        journal = (run(range(count), "3", "4"),)
        return partial(list_suspects, journal, (failure(count),), "", None)

    assert_work_grows_linearly(prepare, 20)


def test_many_small_runs():
    def prepare(count):
        journal = tuple(run((n,), second=n) for n in range(count))
        return partial(list_changed_packages, journal)

    assert_work_grows_linearly(prepare, 40)


def test_repair_that_has_downgraded_all_suspects():
    def prepare(count):
        back, versions = run(range(count), "2", "1", 1), {(f"p{n}", "2") for n in range(count)}
        journal, repairs = (run(range(count)), back), group_by_source(back.changes)
        return lambda: (
            list_downgrades_before_last(journal, versions),
            find_start_of_repair(journal, (), repairs),
        )

    assert_work_grows_linearly(prepare, 100)
