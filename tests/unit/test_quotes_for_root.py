"""A pod's words are put into each text, and only root's screens show them."""

import json
import shlex
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.outputs import EXITS, states
from tests.unit.report.states import state, trial
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.text.pod_quotes import quote_for_root
from trialboot.core.verdict import Verdict
from trialboot.features.fleet.rules.overview.node_summary import (
    SUMMARY_ANNOTATION,
    NodeSummary,
    format_summary_annotation,
)
from trialboot.features.fleet.rules.overview.parse_node_objects import CONDITION, parse_node
from trialboot.records.skipped_upgrade_records import load_skipped_upgrade, save_skipped_upgrade
from trialboot.report import state_file
from trialboot.report.advice.accept_command_hint import build_accept_command
from trialboot.report.layout.screen_layout import SuggestedCommand, TerminalStyle, render_blocks

WORDS: Final = "mysql -pTr0ub4dor"
MARKED: Final = f" flanneld keeps exiting: {quote_for_root(WORDS)} "
UNMARKED: Final = f" flanneld keeps exiting: {WORDS} "
SCREENS: Final = {"laid_out_screens", "doctor"}


@pytest.mark.parametrize("text", [MARKED, UNMARKED])
@pytest.mark.parametrize("name", EXITS)
def test_only_screens_show_a_quote(name: str, text: str) -> None:
    shown = EXITS[name](text)
    assert "flanneld keeps exiting" in shown
    assert ("Tr0ub4dor" in shown) == (name in SCREENS)
    assert "⟦" not in shown


def test_files_that_all_users_may_read_have_no_quote(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    for each in states(MARKED):
        state_file.write_state_and_login_message(host, each)
        state_file.write_package_run_notice(host, each)
        files = (x for x in tmp_path.rglob("*") if x.is_file() and "Tr0ub" in x.read_text())
        assert [(x, x.stat().st_mode & 0o777) for x in files] == [
            (host.path(state_file.QUOTES_FOR_ROOT), 0o600)
        ]


def test_reason_of_a_skipped_upgrade_has_no_quote(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    save_skipped_upgrade(host, MARKED, "")
    assert load_skipped_upgrade(host).why.strip() == "flanneld keeps exiting"


def _failing(*reasons: str) -> dict[str, Any]:
    return state(trial(Phase.STEADY, judged=Verdict(outcome=Outcome.WORSE, reasons=reasons)))


def test_root_gets_the_quotes_of_the_same_state_only(tmp_path: Path) -> None:
    host, quoting, other = folder_host(tmp_path), _failing(MARKED), _failing("a link is gone")
    state_file.write_state_and_login_message(host, quoting)
    assert state_file.with_quotes_for_root(host, state_file.read_state(host)) == quoting
    assert state_file.with_quotes_for_root(host, other) == other
    assert not state_file.are_quotes_hidden(host)
    state_file.write_state_and_login_message(host, other)
    assert not host.exists(state_file.QUOTES_FOR_ROOT)
    assert not state_file.are_quotes_hidden(host)


def test_quotes_count_as_hidden_if_the_reader_cannot_open_them(tmp_path: Path) -> None:
    host, public = folder_host(tmp_path), _failing("a link is gone")
    write(tmp_path, f"{state_file.QUOTES_FOR_ROOT}/unreadable")  # no mode would stop root
    assert state_file.with_quotes_for_root(host, public) == public
    assert state_file.are_quotes_hidden(host)


def test_annotation_has_no_quote_and_the_plugin_shows_none_of_an_older_node() -> None:
    assert "Tr0ub" not in format_summary_annotation(NodeSummary(failure=MARKED))
    summary = json.dumps({"phase": "steady", "failure": UNMARKED})
    found = parse_node(
        {
            "metadata": {"annotations": {SUMMARY_ANNOTATION: summary}},
            "status": {"conditions": [{"type": CONDITION, "message": UNMARKED}]},
        }
    )
    assert found.message == found.summary.failure == " flanneld keeps exiting"


def _offering(subject: str) -> dict[str, Any]:
    return _failing("a") | {
        "losses": {"accepted": [], "offered": [subject], "frees_update": False}
    }


def test_command_is_printed_exactly_as_it_was_quoted() -> None:
    subject = "mount: /mnt/my secret 'x' $(touch marker) «a» my secret 'x'"
    (line,) = render_blocks([build_accept_command(_offering(subject))], TerminalStyle())
    assert shlex.split(line.partition(": ")[2]) == ["trialboot", "accept", subject]


@pytest.mark.parametrize("name", ["a\nb", "a\x1bb", "a⟦b"])
def test_command_that_cannot_be_printed_exactly_is_left_out(name: str) -> None:
    (line,) = render_blocks([SuggestedCommand(shlex.join(["rm", name]))], TerminalStyle())
    assert line.startswith("No command is shown")


def test_masked_name_gets_no_command() -> None:
    assert build_accept_command(_offering("mount: /mnt/token=***")) is None
