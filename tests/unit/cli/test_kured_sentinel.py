"""kured's sentinel says yes only to a safe reboot that changes what runs."""

from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.report.states import NEW, state, trial
from trialboot.core.errors import HostError
from trialboot.core.words import Phase


@pytest.mark.parametrize("against", [(), ("a package run is under way (apt)",)])
@pytest.mark.parametrize("boots_another", [True, False, None])
def test_sentinel_exits_0_only_if_reboot_is_safe_and_next_boot_differs(
    tmp_path: Path, against: tuple[str, ...], *, boots_another: bool | None
) -> None:
    made = state(trial(Phase.ARMED, candidate=NEW), against_reboot=against)
    made["next"]["boots_another"] = boots_another
    shell = Shell(tmp_path, daemon=made)
    shell.knows(made)
    assert shell.run("kured", "sentinel") == (0 if boots_another and not against else 1)


def test_sentinel_fails_if_daemon_is_unreachable(tmp_path: Path) -> None:
    shell = Shell(tmp_path, broken=HostError("no such name on the bus"))
    assert shell.run("kured", "sentinel") == HostError.exit_code
