"""Settings on the board: the forms of a duration, and mistakes that must not let anybody go."""

import pytest

from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.rollout.board import BoardSettings, Budget
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.rules.board.board_format import parse_board
from trialboot.features.fleet.rules.board.board_settings import find_recalled_part
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission


@pytest.mark.parametrize(("text", "seconds"), [("1h30m", 5400), ("30 m", 1800), ("86400s", 86400)])
def test_soak_accepts_compound_and_legacy_duration_formats(text: str, seconds: int) -> None:
    board = parse_board({"soak": text}, "1")
    assert (board.rules.soak, board.unread) == (seconds, ())


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("Gate", "closed"),
        ("RECALL", "6.1"),
        ("recall", "kernel"),
        ("recall", "x y"),
        ("recall", "kernel 6.1 and 6.2"),
    ],
)
def test_typo_in_gate_or_recall_is_reported_and_blocks_trials(key: str, value: str) -> None:
    board = parse_board({key: value}, "1")
    assert [text.partition(":")[0] for text in board.unread] == [key]
    assert decide_permission(board, "me", NEW, now=at(0)).answer is BoardAnswer.WAIT


def test_unknown_setting_is_reported_but_does_not_block_trials() -> None:
    board = parse_board({"colour": "red"}, "1")
    assert board.unread == ("colour: no such setting",)
    assert decide_permission(board, "me", NEW, now=at(0)).is_granted


@pytest.mark.parametrize(
    ("data", "rules"),
    [
        ({"budjet": "2"}, BoardSettings(budget=Budget(1))),
        ({"board.budget": "2", "budget": "50%"}, BoardSettings(budget=Budget(1))),
        ({"bugdet": "2", "budget": "0"}, BoardSettings(budget=Budget(0))),
        ({"servers-wait": "1h"}, BoardSettings(servers_wait=86400)),
        ({"serversWait": "1h", "servers_wait": "2d"}, BoardSettings(servers_wait=2 * 86400)),
        ({"saok": "2h"}, BoardSettings(soak=86400)),
        ({"owner": "ops"}, BoardSettings()),
    ],
)
def test_misspelt_limit_counts_as_an_invalid_one(
    data: dict[str, str], rules: BoardSettings
) -> None:
    board = parse_board(data, "1")
    assert (board.rules, len(board.unread)) == (rules, 1)


@pytest.mark.parametrize(
    "key",
    ["recalls", "recalled", "recakl", "recallKernel", "gates", "gaet", "firzt", "first_nodes"],
)
def test_misspelt_stop_stops_all_trials(key: str) -> None:
    permission = decide_permission(parse_board({key: "x"}, "1"), "me", NEW, now=at(0))
    assert not permission.is_granted
    assert f"«{key}» on the board must be" in permission.why


@pytest.mark.parametrize(
    "key", ["budget_comment", "recall-reason", "gateClosedBy", "date", "gateway", "aggregate"]
)
def test_remark_or_other_word_changes_no_rule(key: str) -> None:
    board = parse_board({"budget": "5", key: "x"}, "1")
    assert (board.rules, board.unread) == (
        BoardSettings(budget=Budget(5)),
        (f"{key}: no such setting",),
    )


@pytest.mark.parametrize("text", ["0", "0%"])
def test_budget_of_zero_starts_no_trial(text: str) -> None:
    board = parse_board({"budget": text}, "1")
    assert not board.unread
    assert decide_permission(board, "me", NEW, now=at(0)).answer is BoardAnswer.WAIT


def test_list_settings_are_split_at_commas_and_newlines() -> None:
    data = {"first": "a, b\ncanary-*", "recall": "6.12.9-amd64, argument console=tty0,9600\n \n"}
    rules = parse_board(data, "1").rules
    assert rules.first == ("a", "b", "canary-*")
    assert rules.recall == ("kernel 6.12.9-amd64", "argument console=tty0,9600")


@pytest.mark.parametrize(
    "text",
    [
        "6.12.8-amd64,6.12.9-amd64",
        "6.12.9-amd64,",
        "kernel 6.12.8; kernel 6.12.9",
        "kernel 6.12.8 6.12.9",
        "6.12.*",
        "kernel 6.12.9-amd64 # INC-7",
        "6.12.9 #4711",
        '["6.12.8", "kernel 6.12.9"]',
        "argument quiet,kernel 6.12.9",
        "kernel 6.12.9-amd64 #1 SMP",
    ],
)
def test_recall_is_understood_as_people_type_it(text: str) -> None:
    board = parse_board({"recall": text}, "1")
    assert not board.unread
    assert find_recalled_part(board.rules, ["kernel 6.12.9-amd64 #1 SMP"])
    assert not find_recalled_part(board.rules, ["kernel 6.120.9-amd64 #1 SMP"])


@pytest.mark.parametrize("text", ["[w1, w[23]]", "w1;w[23]", '"w1", "w[23]" # canaries'])
def test_first_is_understood_as_people_type_it(text: str) -> None:
    board = parse_board({"first": text}, "1")
    assert (board.rules.first, board.unread) == (("w1", "w[23]"), ())


def test_first_that_cannot_name_a_node_is_reported() -> None:
    assert parse_board({"first": "role=canary"}, "1").unread == (
        "first: «role=canary» cannot be the name of a Node",
    )
