"""0.11.0 stored a pod's last words without marks. They stay on the node, and go nowhere else."""

import json
from pathlib import Path
from typing import Final

from tests.fakes.folder import folder_host
from tests.unit.released.lives import FOLDER
from tests.unit.report.states import state
from trialboot.cluster.update_node_object import decide_condition_patch
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.features.fleet.rules.board.board_format import (
    entry_key,
    is_same_on_board,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.host import records
from trialboot.records import trial_records
from trialboot.report import state_file

NODE: Final = folder_host(FOLDER / "0.11.0/quoted-pod")
REASON: Final = "daemonset default/x is not ready, it was before: container main: CrashLoopBackOff"
WORDS: Final = "+ mysql -pTr0ub4dor"


def assert_dropped(found: object) -> None:
    assert REASON in str(found)
    assert WORDS not in str(found)


def test_state_file_has_the_reason_and_only_root_gets_the_quote(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    state_file.write_state_and_login_message(host, state(trial_records.read_trial(NODE)))
    public = state_file.read_state(host)
    assert_dropped(public)
    assert f"{REASON}: {WORDS}" in str(state_file.with_quotes_for_root(host, public))


def test_node_gets_the_reason() -> None:
    desired = records.load(NODE, "/var/lib/trialboot/wish.json", DesiredNodeState)
    assert WORDS in desired.message
    assert_dropped(decide_condition_patch({}, desired))


def test_quote_on_the_board_is_not_read_and_its_author_removes_it_once() -> None:
    own = records.load(NODE, "/var/lib/trialboot/looked.json", PollState).entry
    written = serialize_entry(own)
    assert_dropped(written)
    older = json.dumps(json.loads(written) | {"why": own.why})
    before, after = (parse_board({entry_key("a"): x}, "1").entries[0] for x in (older, written))
    assert WORDS in older
    assert_dropped(before)
    assert not is_same_on_board(own, before)
    assert is_same_on_board(own, after)
    assert serialize_entry(before) == written
