"""What tools read of the fleet: the answer, and what nodes say, the worst first."""

from dataclasses import replace

from tests.unit.features.fleet.rules.samples import altered, at, says
from tests.unit.report.fleet_states import FAILED, LAST_ANSWER
from trialboot.core.status_enums import BoardReportKind
from trialboot.report.to_json.board_answer_json import MAX_ENTRIES, fleet_answer_to_json


def test_fleet_state_contains_answer_and_lists_worst_nodes_first() -> None:
    state = fleet_answer_to_json(LAST_ANSWER)
    assert state is not None
    said = [(entry["node"], entry["says"]) for entry in state.pop("entries")]
    assert said == [("worker-9", "worse"), ("worker-2", "trying"), ("worker-1", "sound")]
    assert state == {
        "at": "2026-01-01T00:07:00Z",
        "answer": "failed",
        "why": "it failed on worker-9: no network",
        "fingerprint": "f" * 64,
        "changes": ["kernel 2"],
        "like": "ice",
        "counts": {"worse": 1, "refused": 0, "trying": 1, "next": 0, "sound": 1},
        "trying_since": "2026-01-01T00:00:00Z",
        "mistakes": [],
        "return_waits": "",
        "must_reserve": False,
        "reserved_at": None,
        "waits_until": None,
        "was_missed": False,
        "control_plane": False,
        "quorum_waits": "",
        "reboot_waits": "",
        "package_waits": [],
        "storage_unknown": "",
        "storage_unread": False,
        "tests_new_pods": False,
        "has_given_up": False,
        "soak_trouble": "",
        "trouble_of_packages": False,
        "failing_applications": [],
        "spacing": 0.0,
    }


def test_large_fleet_has_truncated_entry_list_but_complete_counts() -> None:
    proofs = tuple(says(f"worker-{number}", BoardReportKind.SOUND) for number in range(1000, 6000))
    state = fleet_answer_to_json(replace(LAST_ANSWER, entries=(*proofs, FAILED)))
    assert state is not None
    assert (len(state["entries"]), state["counts"]["sound"]) == (MAX_ENTRIES, 5000)
    assert state["entries"][0]["node"] == "worker-9"


def test_start_of_oldest_running_trial_is_reported_even_in_large_fleet() -> None:
    failed = tuple(says(f"worker-{number}", BoardReportKind.WORSE) for number in range(100, 130))
    trying = (
        says("worker-1", BoardReportKind.TRYING, 5),
        says("worker-2", BoardReportKind.TRYING, 2),
    )
    state = fleet_answer_to_json(replace(LAST_ANSWER, entries=(*failed, *trying)))
    assert state is not None
    assert state["trying_since"] == at(2)
    # On trial itself, the node waits for nobody.
    own = fleet_answer_to_json(replace(LAST_ANSWER, fingerprint=None, entries=trying))
    assert own is not None
    assert own["trying_since"] is None


def test_fleet_member_before_first_poll_has_null_answer() -> None:
    state = fleet_answer_to_json(None, is_member=True)
    assert state is not None
    assert (state["at"], state["answer"], state["entries"]) == (None, None, [])


def test_node_that_has_not_confirmed_by_end_of_its_soak_is_reported_as_silent() -> None:
    soaking = (altered(says("worker-1", BoardReportKind.SOUND), soaking=True),)
    states = (
        fleet_answer_to_json(replace(LAST_ANSWER, at=at(minute), soak=soak, entries=soaking))
        for minute, soak in ((29, 1800.0), (40, 1800.0), (40, 1e12))
    )
    found = [(each["trying_since"], each["entries"][0]["silent"]) for each in states if each]
    assert found == [(None, False), (at(30), True), (None, False)]


def test_worker_that_goes_alone_or_rolls_back_reserves_nothing() -> None:
    asked = replace(LAST_ANSWER, must_reserve=True)
    assert fleet_answer_to_json(asked)["must_reserve"]
    assert not fleet_answer_to_json(asked, is_exempt=True)["must_reserve"]
    assert fleet_answer_to_json(replace(asked, control_plane=True), is_exempt=True)["must_reserve"]
