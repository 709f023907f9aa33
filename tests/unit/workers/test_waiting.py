"""Whether a node asks others before a trial, as its configuration and its records say."""

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.core.rollout.board import BoardMembership
from trialboot.records import fleet_records
from trialboot.snapshot.update_awaiting_turn import needs_fleet_permission


@pytest.mark.parametrize(
    ("config", "seen", "asks"),
    [
        ("", False, False),
        ("", True, True),
        ("[node]\nenabled = false\n", True, False),
        ('[fleet]\nlock = "https://lock.example"\n', False, True),
        ("mode =\n", True, True),
        ("mode =\n", False, False),
    ],
)
def test_permission_is_needed_if_fleet_lock_or_rollout_board_is_in_use(
    tmp_path, config, seen, asks
):
    host = folder_host(tmp_path)
    write(tmp_path, "/etc/trialboot/trialboot.toml", config)
    fleet_records.MEMBERSHIP.save(host, BoardMembership(seen=seen))
    assert needs_fleet_permission(host) is asks
