"""Whatever the order of steps: a bad candidate is booted once, and a good one gets everywhere."""

import pytest

from tests.mutation.mutants import mutants_of
from tests.unit.core.trial.samples import HERE
from tests.unit.features.fleet.rules import rollout
from tests.unit.features.fleet.rules.rollout import (
    LOOKS,
    MORE,
    NOW,
    SECOND,
    Fleet,
    Rollout,
    Stage,
    explore,
    shortest,
)
from tests.unit.features.fleet.rules.samples import says
from trialboot.core.rollout.board import ENOUGH, BoardUpdate
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.rules.board import evidence_on_update
from trialboot.features.fleet.rules.entries import board_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    build_state_for_next_poll,
    decide_entry_and_permission,
)
from trialboot.features.fleet.rules.polls.poll_state import has_own_entry_changed
from trialboot.features.fleet.rules.trials import trial_report, turn_decision

pytestmark = pytest.mark.deep


def _booted_twice(rollout: Rollout) -> list[str]:
    """Return a story in which the first kernel is booted twice; empty if there is none."""
    found = explore(rollout)
    return next((shortest(found, fleet) for fleet in found if fleet.tried > 1), [])


def _stuck(rollout: Rollout) -> list[str]:
    """Return a story after which not all nodes can come to run the candidate any more."""
    found = explore(rollout)
    before: dict[Fleet, list[Fleet]] = {fleet: [] for fleet in found}
    for fleet, steps in found.items():
        for _, after in steps:
            before[after].append(fleet)
    todo = [fleet for fleet in found if all(n.stage is Stage.SOUND for n in fleet.nodes)]
    reached = set(todo)
    while todo:
        new = {*before[todo.pop()]} - reached
        reached |= new
        todo += new
    return next((shortest(found, fleet) for fleet in found if fleet not in reached), [])


@pytest.mark.parametrize("node_groups", ["aa", "ab", "aaa", "aab", "aaB", "aaaa", "aabb", "aaBB"])
def test_bad_candidate_is_booted_at_most_once_in_the_fleet(node_groups: str) -> None:
    assert not _booted_twice(Rollout(node_groups, bad="ab"))


@pytest.mark.parametrize("node_groups", ["aa", "aB", "aaa", "aab", "aBB", "aabb", "aaBB"])
def test_good_candidate_can_always_reach_all_nodes(node_groups: str) -> None:
    assert not _stuck(Rollout(node_groups))


@pytest.mark.parametrize("node_groups", ["aa", "ab", "aab"])
def test_false_alarms_never_block_rollout_permanently(node_groups: str) -> None:
    assert not _stuck(Rollout(node_groups, moody="ab"))


@pytest.mark.parametrize(("node_groups", "newer"), [("aa", "a"), ("ab", "ab"), ("abb", "a")])
def test_failed_kernel_stays_blocked_while_nodes_move_to_newer_kernel(
    node_groups: str, newer: str
) -> None:
    assert not _booted_twice(Rollout(node_groups, bad="ab", newer=newer))


@pytest.mark.parametrize("node_groups", ["aa", "aB"])
def test_newer_kernel_reaches_all_nodes_regardless_of_earlier_result(node_groups: str) -> None:
    assert not _stuck(Rollout(node_groups, newer="ab"))
    assert not _stuck(Rollout(node_groups, moody="ab", newer="ab"))


@pytest.mark.parametrize("nature", ["bad", "moody"])
def test_repeated_poll_is_idempotent_and_leaves_nothing_to_publish(nature: str) -> None:
    """Else a node would write to the board, or start its worker, again and again."""
    story = Rollout("aa", newer="a", **{nature: "a"})
    looks = {
        (fleet.board, number, node)
        for fleet in explore(story)
        for number, node in enumerate(fleet.nodes)
        if node.stage in LOOKS
    }
    for words, number, node in looks:
        seen, name = story.board(words), str(number)
        wanted, claim = story.candidate(number, node.has), story.claim(number, node)
        member = OwnNodeFacts(
            node=name, trial=node.trial, last_turn=claim, wanted=wanted, needs_reboot_request=True
        )
        found = decide_entry_and_permission(seen, member, now=NOW)
        settled = seen.with_entry(name, found.entry)
        assert decide_entry_and_permission(settled, member, now=NOW).entry == found.entry
        last = build_state_for_next_poll(settled, member, found, boot=HERE, now=NOW)
        assert not has_own_entry_changed(last, member, now=NOW)


@pytest.mark.parametrize("more", [SECOND, MORE], ids=["newer", "more"])
def test_earlier_failures_do_not_block_the_next_candidate(more: BoardUpdate) -> None:
    assert not _stuck(Rollout("aa", worse="a", newer="a", next=more))
    assert not _booted_twice(Rollout("aa", worse="a", newer="a", next=more))


def test_rollout_does_not_stall_just_below_success_threshold() -> None:
    proven = tuple(
        says(f"note.{n}", BoardReportKind.SOUND, node_group="a") for n in range(ENOUGH - 1)
    )
    assert not _stuck(Rollout("aa", moody="a", witnesses=proven))


# --- a wrong rule is found out ------------------------------------------------------------------

RULES = (turn_decision, evidence_on_update, board_entry, trial_report, rollout)
MUTANTS = {mutant.name: mutant for module in RULES for mutant in mutants_of(module)}
BAD_TWICE = {
    "the board takes what was decided by an older one": (
        "rollout._write: node._replace(stage=Stage.TOO_LATE) if node.stage is Stage.CLAIMS else "
        "node -> node"
    ),
    "nobody waits for a node that tries it": (
        "turn_decision._holds_turn: return other.is_under_way or "
        "_has_requested_reboot_first(question, other) -> return ()"
    ),
    "a failure is forgotten when its node tries a newer kernel": (
        "board_entry.select_still_valid_reports: yield (each if replace(report, at=each.at, "
        "why=each.why) == each else report) -> pass"
    ),
    "a node on trial takes its entry back": (
        "trial_report.build_trial_result_report: _is_permitted_trial_in_progress(trial, "
        "last_turn, now) -> False"
    ),
}
_AGE = "max((seconds_between(at, question.now) for at in times))"
STUCK = {
    "a permission that was not used is never given back": (
        "trial_report.build_trial_result_report: _is_permitted_trial_in_progress(trial, "
        "last_turn, now) -> True"
    ),
    "a success counts as trying for ever": (
        "turn_decision._holds_turn: return not is_confirmed_success(other, "
        "board.rules, question.now) -> return True"
    ),
    "nobody is ever late enough": (
        f"turn_decision._start_singly: {_AGE} < question.late -> {_AGE} >= question.late"
    ),
}


@pytest.mark.parametrize("name", BAD_TWICE.values(), ids=BAD_TWICE)
def test_rollout_model_catches_mutant_that_boots_bad_candidate_twice(name: str) -> None:
    with MUTANTS[name].alive():
        assert _booted_twice(Rollout("aa", bad="a", newer="a"))


@pytest.mark.parametrize("name", STUCK.values(), ids=STUCK)
def test_rollout_model_catches_mutant_that_stalls_good_candidate(name: str) -> None:
    with MUTANTS[name].alive():
        assert _stuck(Rollout("aB"))


def test_rollout_model_catches_mutant_that_deadlocks_failed_nodes() -> None:
    rule = "unless and {*unless} <= {*update.parts}"
    with MUTANTS[f"evidence_on_update._applies_to: {rule} -> False"].alive():
        assert _stuck(Rollout("aa", worse="a", newer="a", next=MORE))
