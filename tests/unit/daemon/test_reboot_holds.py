"""The daemon gives the rules all that it knows when it is asked whether the node may reboot."""

import json
from types import SimpleNamespace

import pytest

from tests.bus.conftest import BOOT, GOOD
from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.flat import flat_trial
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.state import Decision
from trialboot.daemon.process import Daemon
from trialboot.records import fleet_records, trial_records


def ask_daemon(root, *, is_member=True, answer=BoardAnswer.GO, **waits):
    """Return the holds of a daemon whose last poll has left this answer."""
    write(root, "/proc/sys/kernel/random/boot_id", f"{BOOT}\n")
    write(root, "/proc/uptime", "500.00 900.00\n")
    write(root, "/etc/trialboot/trialboot.toml", 'mode = "armed"\n')
    host = folder_host(root)
    trial = flat_trial(known_good=GOOD.boot_set, pinned=True, boot=BOOT, running=GOOD)
    trial_records.save_decision(host, Decision(trial=trial))
    fleet_records.MEMBERSHIP.save(host, BoardMembership(seen=is_member))
    permission = Permission(answer=answer, why="down")
    asked = LastBoardAnswer(at=host.timestamp(), permission=permission, **waits)
    fleet_records.LAST_ANSWER.save(host, asked)
    nothing = lambda *_: ""  # noqa: E731  each method of the bus
    bus = SimpleNamespace(acquire_name=nothing, watch_jobs=nothing, unit_job_path=nothing)
    daemon = Daemon(host, bus)
    daemon._read_settings()
    holds = json.loads(daemon._publisher.state_as_json())["may_reboot"]["holds"]
    daemon._loop.close()
    return [name for name in holds if name != "busy"]  # it has taken no snapshot yet


@pytest.mark.parametrize(
    ("facts", "holds"),
    [
        ({}, []),
        ({"reboot_waits": "w1 is broken"}, ["broken_nodes"]),
        ({"quorum_waits": "s2 is away"}, ["control_plane"]),
        ({"answer": BoardAnswer.AWAY}, ["board_away"]),
        ({"reboot_waits": "w1 is broken", "is_member": False}, []),
    ],
)
def test_last_poll_holds_a_plain_reboot(tmp_path, facts, holds):
    assert ask_daemon(tmp_path, **facts) == holds
