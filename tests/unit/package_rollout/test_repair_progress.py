"""What the journal of package runs tells of a repair."""

from dataclasses import replace

import pytest

from tests.unit.core.packages.changed_packages import row, run
from trialboot.core.basic_host_facts import Unknown
from trialboot.package_rollout.repair.repair_progress import (
    find_places_of_versions,
    find_repair_progress,
    find_start_of_repair,
    list_downgrades_before_last,
    list_downgrades_in_effect,
)

UPGRADE = run(row("runc"), row("tzdata"), time="3")
DOWN, UP = run(row("runc", "2", "1"), time="4"), run(row("runc"), time="5")


def names(sources):
    return [source.name for source in sources]


@pytest.mark.parametrize(
    ("later", "untried", "downgraded"),
    [
        ((), "runc tzdata", ""),
        ((DOWN,), "tzdata", "runc"),
        ((DOWN, UP), "tzdata", ""),
        ((run(row("runc", "2", "0"), time="4"),), "tzdata", "runc"),
        ((run(row("runc", "2", "3"), time="4"),), "runc tzdata", ""),
        ((run(row("runc", "2", ""), time="4"),), "runc tzdata", ""),
        ((run(row("vim", "2", "1"), time="4"),), "runc vim tzdata", ""),
        ((replace(DOWN, changes=Unknown("unread")),), "runc tzdata", ""),
    ],
)
def test_suspect_is_tried_once_it_was_downgraded(later, untried, downgraded):
    found = find_repair_progress((UPGRADE, *later), 0, "b", None)
    assert (names(found.untried), names(found.downgraded)) == (untried.split(), downgraded.split())


@pytest.mark.parametrize(
    ("later", "earlier"),
    [
        ((DOWN,), []),
        ((DOWN, run(row("tzdata", "2", "1"), time="6")), ["runc"]),
        ((DOWN, UP, run(row("tzdata", "2", "1"), time="6")), []),
        ((run(row("runc", "2", "1"), row("tzdata", "2", "1"), time="4"),), []),
    ],
)
def test_downgrade_was_a_wrong_guess_if_another_has_had_to_follow(later, earlier):
    found = list_downgrades_before_last((UPGRADE, *later), {("runc", "2"), ("tzdata", "2")})
    assert names(found) == earlier


def test_downgrade_to_a_version_of_the_suspected_period_counts():
    journal = (run(row("runc", "0", "1"), time="1"), UPGRADE, DOWN)
    assert find_repair_progress(journal, 0, "b", None).tried == {"runc"}


@pytest.mark.parametrize(("boot", "has_rebooted"), [("b", False), ("later", True)])
def test_reboot_counts_only_after_the_downgrade(boot, has_rebooted):
    assert find_repair_progress((UPGRADE, DOWN), 0, boot, None).has_rebooted is has_rebooted


def test_downgrades_of_one_source_are_joined():
    both = (row("a", source="s"), row("b", source="s"))
    steps = (run(replace(x, before="2", after="1"), time="6") for x in both)
    (found,) = find_repair_progress((run(*both), *steps), 0, "b", None).downgraded
    assert sorted((x.name, x.before) for x in found.packages) == [("a", "2"), ("b", "2")]


def test_suspects_begin_with_the_last_run_that_brought_them_before_the_failure():
    journal = (run(row("runc"), time="1"), UPGRADE, DOWN, UP)
    assert find_places_of_versions(journal[:3], {("runc", "2"), ("runc", "9")}) == {
        ("runc", "2"): 1
    }


def test_repair_begins_after_the_last_suspect_or_earlier_repair_before_the_failure():
    journal, tzdata = (run(row("sed"), time="1"), UPGRADE, DOWN), {("sed", "2"), ("tzdata", "2")}
    repaired = list_downgrades_in_effect(journal, {("runc", "2")})
    assert find_start_of_repair(journal, tzdata, ()) == 2
    assert find_start_of_repair(journal, tzdata, repaired) == 3
    assert find_start_of_repair(journal[:2], tzdata, repaired) == 2


def test_downgrade_is_a_try_although_it_is_dated_before_the_upgrade():
    journal = (UPGRADE, replace(DOWN, time="1"), run(row("tzdata", "2", "1"), time="0"))
    assert find_repair_progress(journal, 0, "b", None, repair_start=1).tried == {"runc", "tzdata"}
    assert names(list_downgrades_before_last(journal, {("runc", "2"), ("tzdata", "2")})) == [
        "runc"
    ]


def test_downgrade_is_in_effect_until_another_version_comes():
    assert names(list_downgrades_in_effect((UPGRADE, DOWN), {("runc", "2")})) == ["runc"]
    assert list_downgrades_in_effect((UPGRADE, DOWN), {("runc", "9")}) == ()
    assert list_downgrades_in_effect((UPGRADE, DOWN, UP), {("runc", "2"), ("runc", "1")}) == ()
