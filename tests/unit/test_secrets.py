"""Secrets are planted in each text, as an older release stored them, and each output is searched.

The bundle and the verify worker's files are searched in features/bundle/test_bundles.py.
"""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.planted import PLANTED, SECRET
from tests.unit.outputs import EXITS, states
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import (
    entry_key,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.overview.node_summary import (
    NodeSummary,
    format_summary_annotation,
)
from trialboot.report import state_file

ALL = f" {' '.join(PLANTED)} "


def assert_masked(text: str) -> None:
    assert "***" in text, "nothing that was planted arrives here"
    assert [word for word in text.split() if SECRET[:4] in word] == []


@pytest.mark.parametrize("name", EXITS)
def test_no_output_has_a_secret(name: str) -> None:
    assert_masked(EXITS[name](ALL))


def test_state_file_and_notices_have_no_secret(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    for state in states(ALL):
        state_file.write_state_and_login_message(host, state)
        state_file.write_package_run_notice(host, state)
        assert_masked("".join(x.read_text() for x in tmp_path.rglob("*") if x.is_file()))


def test_state_file_of_an_older_daemon_is_masked_when_it_is_read(tmp_path: Path) -> None:
    write(tmp_path, state_file.STATE_FILE, json.dumps(next(states(ALL))))
    assert_masked(str(state_file.read_state(folder_host(tmp_path))))


@pytest.mark.parametrize("text", PLANTED)
def test_board_and_annotation_have_no_secret(text: str) -> None:
    change = BoardUpdate(parts=(f"argument {text}",), node_group="")
    row = {"is": "worse", "parts": change.parts, "why": text, "unless": change.parts}
    board = parse_board({entry_key("a"): json.dumps(row)}, "1")
    assert_masked(str(board))  # an older node wrote it
    entry = replace(board.entries[0], update=change, why=text, unless=change.parts)
    assert_masked(serialize_entry(entry))
    assert_masked(format_summary_annotation(NodeSummary(failure=text)))
