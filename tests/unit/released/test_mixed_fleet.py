"""Nodes of a release and of today share one board: each reads what the other has written.

0.1.0 knows no board.
"""

import json
import os
import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest

from tests.unit.features.fleet.rules.package_polls import NOW, PROOF, failed, upgrading
from tests.unit.features.fleet.rules.samples import NEW, altered, at, board, says
from tests.vm.released import RELEASES
from trialboot.core.rollout.board_entries import (
    COMPARISON,
    ApplicationComparisonReport,
    Entry,
    Failed,
    Stalled,
)
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.board.board_format import parse_board
from trialboot.features.fleet.rules.board.board_format import serialize_entry as entry_text
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry as joined
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission as ask
from trialboot.features.fleet.rules.turns.etcd_quorum import new_control_plane_turn

_ASK: Final = """
import json, sys
from trialboot.core.fleet.board import Candidate, Entry
from trialboot.core.fleet.decision import ask
from trialboot.core.fleet.messages import entry_text, parse_board
from trialboot.core.words import Said
board = parse_board(json.loads(sys.argv[1]), "1")
candidate = Candidate(parts=("kernel 2",), like="ice")
leave = ask(board, "old", candidate, now="2026-01-01T10:00:00Z")
entry = Entry(node="old", said=Said.WORSE, at="2026-01-01T10:00:00Z", candidate=candidate, why="w")
print(json.dumps([list(board.unread), leave.answer, leave.why, entry_text(entry)]))
"""
_ASK_SINCE_0_4: Final = (
    _ASK.replace("core.fleet.board", "core.gate.board")
    .replace("core.fleet", "features.fleet.rules")
    .replace("import ask", "import decide_permission as ask")
    .replace("import entry_text", "import serialize_entry as entry_text")
)
_ASK_SINCE_0_6: Final = _ASK_SINCE_0_4.replace(
    "Candidate, Entry", "Candidate\nfrom trialboot.core.gate.entries import Failed"
).replace('Entry(node="old", said=Said.WORSE,', 'Failed(node="old",')
_ASK_SINCE_0_8: Final = (
    _ASK_SINCE_0_6.replace("gate.board import", "update_on_board import BoardUpdate as")
    .replace("gate.entries", "rollout.board_entries")
    .replace("rules.decision", "rules.turn_decision")
    .replace("rules.messages", "rules.board_format")
    .replace("from trialboot.core.words import Said", "")
)
_MOVED_IN_0_11: Final = {
    "core.update_on_board": "core.update.update_on_board",
    "rollout.package_results": "rollout.packages.package_results",
    "rules.board_entry": "rules.own_node_facts",
    "rules.board_format": "rules.board.board_format",
    "rules.poll_and": "rules.polls.poll_and",
    "rules.turn_decision": "rules.trials.turn_decision",
    "claim=": "last_turn=",
    "like=": "node_group=",
    "candidate=": "update=",
}


@pytest.fixture(scope="module", params=[version for version in RELEASES if version != "0.1.0"])
def older(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    release = RELEASES[request.param]
    if why := release.why_missing():
        pytest.skip(why)
    root = tmp_path_factory.mktemp("older")
    release.unpack(root, "agent")
    return root / "agent"


def knows_second_trials(older: Path) -> bool:
    return is_0_6_or_newer(older) or any(older.glob("trialboot/core/trial/**/doubt.py"))


def is_0_6_or_newer(older: Path) -> bool:
    return is_0_8_or_newer(older) or (older / "trialboot/core/gate/entries.py").exists()


def is_0_8_or_newer(older: Path) -> bool:
    return (older / "trialboot/core/rollout").exists()


def follow_moves(script: str, older: Path) -> str:
    """Give a script for 0.8.0 the names that this release has."""
    if (older / "trialboot/core/rollout/packages").exists():
        for before, after in _MOVED_IN_0_11.items():
            script = script.replace(before, after)
    return script


def asks(older: Path, *entries: Entry | None) -> Any:
    """Let a node of the release read these entries, ask, and write that it has failed."""
    data = {f"node.{entry.node}": entry_text(entry) for entry in entries if entry}
    script = _ASK_SINCE_0_4 if (older / "trialboot/features").exists() else _ASK
    if is_0_6_or_newer(older):
        script = _ASK_SINCE_0_8 if is_0_8_or_newer(older) else _ASK_SINCE_0_6
    done = subprocess.run(
        [sys.executable, "-c", follow_moves(script, older), json.dumps(data)],
        env={**os.environ, "PYTHONPATH": str(older)},
        check=True,
        capture_output=True,
        text=True,
    )
    return json.loads(done.stdout)


def test_an_older_node_waits_for_who_tries_and_keeps_off_what_failed(older: Path) -> None:
    worse, proven = (
        says("new", BoardReportKind.WORSE),
        says("new", BoardReportKind.SOUND, 0, "kernel 1"),
    )
    tries_it = joined(
        says("new", BoardReportKind.TRYING), says("new", BoardReportKind.WORSE, 0, "kernel 1")
    )
    silent = "new is (silent|not reporting): it is not back from its trial, and may hang"
    unread, answer, why, _ = asks(older, tries_it)  # after ten hours
    assert (unread, answer) == ([], "wait")
    assert re.fullmatch(silent if is_0_6_or_newer(older) else "new tries it first", why)
    beside = joined(proven, worse, says("new", BoardReportKind.NEXT, 0, "kernel 3"))
    assert asks(older, beside)[:3] == [[], "failed", "it failed on new"]


def test_a_node_of_today_keeps_off_what_failed_on_an_older_one(older: Path) -> None:
    *_, text = asks(older)
    read = parse_board({"node.old": text}, "1")
    assert not read.unread
    assert ask(read, "new", NEW, now=at(600)).answer is BoardAnswer.FAILED
    assert read == replace(
        board(replace(says("old", BoardReportKind.WORSE, 600), why="w")), size=len(text)
    )


def test_an_older_node_keeps_off_an_inconclusive_failure_of_a_control_plane_node(
    older: Path,
) -> None:
    inconclusive = altered(
        says("new", BoardReportKind.WORSE), inconclusive_count=1, retries=True, shared=True
    )
    entry = joined(new_control_plane_turn("new", Trial(), at(5)), inconclusive)
    assert asks(older, entry)[:2] == [[], "wait" if knows_second_trials(older) else "failed"]


def test_an_older_node_holds_back_for_faults_that_the_known_good_shares(older: Path) -> None:
    shared = (altered(says(name, BoardReportKind.TRYING), shared=True) for name in "ab")
    assert asks(older, *shared)[:2] == [[], "failed" if knows_second_trials(older) else "wait"]


def test_an_older_node_reads_the_reports_of_a_bad_soak_and_a_second_trial(older: Path) -> None:
    second = replace(says("new", BoardReportKind.SOUND), boot="b", inconclusive_at=at(0))
    reports = (
        second.as_kind(Stalled, why="pods crash", relapsed=True, days=1),
        second.as_kind(Failed, is_unhealthy=True),
        second,
    )
    answers = [asks(older, each)[:2] for each in reports]
    assert answers == [[[], "wait"], [[], "failed"], [[], "go"]]


def test_an_older_node_ignores_questions_and_answers_about_applications(older: Path) -> None:
    asking = replace(says("a", BoardReportKind.SOUND), since=at(0), failing=("d",))
    answer = ApplicationComparisonReport(
        node="b", at=at(599), update=COMPARISON, worked=("d",), broken=("e",)
    )
    assert asks(older, asking, answer)[:2] == [[], "go"]


_POLL: Final = """
import json, sys
from dataclasses import replace
from tests.unit.core.trial.samples import HERE, SOUND, STEADY, WAITING
from tests.unit.features.fleet.rules.samples import NEW
from trialboot.features.fleet.rules.board_entry import OwnNodeFacts
from trialboot.features.fleet.rules.board_format import parse_board
from trialboot.features.fleet.rules.poll_and_shutdown_decisions import decide_poll
now, boards = json.load(sys.stdin)

def poll(board, trial, **more):
    this = OwnNodeFacts(node="old", trial=replace(trial, judged=SOUND), claim=None, **more)
    return decide_poll(board, this, None, renews=False, boot=HERE, clock=now, now=now).asked

def list_waits(board):
    yield from board.unread
    if not poll(board, WAITING, wanted=NEW).permission.is_granted:
        yield "trial"
    if poll(board, STEADY).reboot_waits:
        yield "reboot"
    if "packages" in OwnNodeFacts.__slots__:
        from trialboot.core.rollout.package_results import PackageFacts, UpgradeRequest
        for version in ("systemd@2", "curl@2"):
            facts = PackageFacts(request=UpgradeRequest(at=now, plan=(version,)))
            if wait := poll(board, STEADY, packages=facts).upgrade_wait:
                yield version + " stopped" * wait.is_stopped

print(json.dumps({name: [*list_waits(parse_board(data, "1"))] for name, data in boards.items()}))
"""


@pytest.mark.parametrize("version", ["0.8.0", "0.9.0", "0.10.0", "0.11.0"])
def test_poll_of_an_older_node_reads_the_reports_on_packages(tmp_path: Path, version: str) -> None:
    """0.8.0 takes no turns for packages. Later releases heed a soak and a failing application."""
    if why := RELEASES[version].why_missing():
        pytest.skip(why)
    RELEASES[version].unpack(tmp_path, "agent", "tests/unit")
    notes = replace(PROOF, node="new", wanted=("abc123",), failing=("d",), worked=("e",))
    crash = replace(
        failed("new"), is_unhealthy=True, is_in_service=True, applications=True, failing=("d",)
    )
    entries = {
        "proof": notes,
        "soak": joined(replace(upgrading("new"), proven=("abc123",)), notes),
        "crash": joined(crash, notes),
        "blamed crash": joined(replace(crash, blamed=("d",)), notes),
        "recovery": replace(failed("new", inconclusive_count=1), failing=("d",)),
    }
    boards = {name: {"budget": "1", "node.new": entry_text(x)} for name, x in entries.items() if x}
    waits = subprocess.check_output(
        [sys.executable, "-c", follow_moves(_POLL, tmp_path / "agent")],
        env={**os.environ, "PYTHONPATH": f"{tmp_path}/agent:{tmp_path}"},
        cwd=tmp_path,
        input=json.dumps([NOW, boards]).encode(),
    )
    expected: dict[str, list[str]] = {name: [] for name in entries}
    if version != "0.8.0":
        expected["soak"] = ["trial", "systemd@2", "curl@2"]
        expected["crash"] = expected["blamed crash"] = ["systemd@2 stopped"]
    if version in {"0.10.0", "0.11.0"}:  # the node whose crash is blamed also fills the budget
        expected["blamed crash"] = ["trial", "systemd@2 stopped", "curl@2"]
    if version == "0.11.0":  # a crash that no version is blamed for only makes it wait
        expected["crash"] = ["systemd@2"]
    assert json.loads(waits) == expected
