"""Twice the budget may get an update before it has lasted on a node."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, NEW, at, board
from trialboot.core.rollout.board import BoardSettings, Budget, NodeObjectFacts
from trialboot.core.rollout.board_entries import Failed, Proven, Soaking
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.rules.entries.board_entry import CROWDED
from trialboot.features.fleet.rules.entries.deleted_node_entries import find_obsolete_entries
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

GO, WAIT, FAILED = BoardAnswer.GO, BoardAnswer.WAIT, BoardAnswer.FAILED
NOW, LAST_WEEK = at(600), "2025-12-25T00:00:00Z"
NEARLY_THREE_HOURS_AGO = at(421)
GPU = replace(NEW, node_group="gpu")


def passed(names, when=NEARLY_THREE_HOURS_AGO, **values):
    return [Proven(**{"node": n, "at": when, "update": NEW, "boot": "b", **values}) for n in names]


def cluster(entries, gone="", down="", budget=Budget(2), soak=1800.0):  # noqa: B008  it is frozen
    facts = NodeObjectFacts(gone=frozenset(gone), down=frozenset(down), count=12)
    return replace(board(*entries, rules=BoardSettings(budget=budget, soak=soak)), nodes=facts)


OLD, DAY_OLD = passed("z", at(420)), passed("z", LAST_WEEK, days=1)
DEAD = passed("abcd", LAST_WEEK)
ROWS = {
    "three have got it": (passed("abc"), {}, GO),
    "four have": (passed("abcd"), {}, WAIT),
    "one of them for three hours": ([*passed("abc"), *OLD], {}, GO),
    "and hangs now": ([*passed("abc"), *OLD], {"down": "z"}, WAIT),
    "or was reset since": ([*passed("abc"), replace(OLD[0], since=at(500))], {}, WAIT),
    "a larger budget": (passed("abcd"), {"budget": Budget(3)}, GO),
    "a shorter soak": (passed("abcd"), {"soak": 600.0}, GO),
    "they are of several groups": ([*passed("ab"), *passed("cd", update=GPU)], {}, WAIT),
    "it has lasted in another group only": (
        [*passed("abcd"), replace(OLD[0], update=GPU)],
        {},
        WAIT,
    ),
    "one is deleted": ([*passed("abc"), *OLD], {"gone": "a"}, WAIT),
    "and outlived by a day": ([*passed("abc"), *DAY_OLD], {"gone": "a"}, GO),
    "or after a day of its own": (
        [*passed("abcd"), *OLD, *passed("e", days=1)],
        {"gone": "e"},
        GO,
    ),
    "one is deleted in its soak": (
        [*passed("ab"), *OLD, DEAD[3].as_kind(Soaking)],
        {"gone": "d"},
        WAIT,
    ),
    "three are deleted": (DEAD[:3], {"gone": "abc"}, GO),
    "all four are": (DEAD, {"gone": "abcd"}, FAILED),
    "all four of this group are": (
        [*DEAD, replace(DAY_OLD[0], update=GPU)],
        {"gone": "abcd"},
        FAILED,
    ),
}


@pytest.mark.parametrize(("entries", "how", "expected"), ROWS.values(), ids=ROWS)
def test_young_update_reaches_twice_the_budget(entries, how, expected):
    assert decide_permission(cluster(entries, **how), "x", NEW, now=NOW).answer is expected


def test_update_is_young_for_a_day_at_most():
    found = cluster(passed("abcd", "2025-12-30T00:00:00Z", days=1), soak=25 * 3600.0)
    assert decide_permission(found, "x", NEW, now=NOW).is_granted


def test_answers_name_a_node():
    boards = (cluster([*passed("abc", at(500)), *passed("d")]), cluster(DEAD, gone="abcd"))
    assert [decide_permission(each, "x", NEW, now=NOW).why for each in boards] == [
        "twice the budget have got it, and it has not run long enough on d",
        "all 4 nodes that got it were deleted within a day, such as a",
    ]


def test_next_kernel_starts_anew_although_it_shares_the_firmware():
    dead = passed("abcd", LAST_WEEK, update=replace(NEW, parts=(FIRMWARE, KERNEL)))
    wanted = replace(NEW, parts=(FIRMWARE, "kernel 3"))
    assert decide_permission(cluster(dead, gone="abcd"), "x", wanted, now=NOW).is_granted


def test_crowded_board_keeps_no_such_success():
    found = cluster(DEAD[:1], gone="a")
    assert find_obsolete_entries(replace(found, size=CROWDED + 1), NOW) == ["a"]


def test_node_that_has_rolled_back_does_not_count():
    back = DEAD[3].as_kind(Failed, inconclusive_count=1)
    assert decide_permission(cluster([*passed("abc"), back]), "x", NEW, now=NOW).is_granted


@pytest.mark.parametrize(
    ("others", "names"), [([], []), ([replace(DAY_OLD[0], update=GPU)], []), (DAY_OLD, ["a"])]
)
def test_success_of_a_deleted_node_stays_until_its_group_has_outlived_it(others, names):
    assert find_obsolete_entries(cluster([DEAD[0], *others], gone="a"), NOW) == names
