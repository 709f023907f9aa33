"""The manual's commands for an urgent fix leave the board as they found it."""

import json
import re
from pathlib import Path

from trialboot.features.fleet.rules.board.board_settings import parse_board_settings

PAGE = Path(__file__).parents[4] / "docs/operations/steering.md"


def test_second_command_restores_all_that_the_first_has_shortened():
    text = PAGE.read_text(encoding="utf-8").partition("## Ship an urgent kernel fix")[2]
    urgent, usual, *_ = (json.loads(x)["data"] for x in re.findall(r"-p '(.*)'", text))
    assert parse_board_settings(urgent) != parse_board_settings({})
    assert parse_board_settings(urgent | usual) == parse_board_settings({})
