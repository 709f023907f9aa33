"""kured's sentinel says yes only to a safe reboot that changes what runs."""

from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.report.states import NEW, state, trial
from trialboot.core.errors import HostError
from trialboot.core.gate.board import Asked, Permission
from trialboot.core.words import Answer, Phase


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


@pytest.mark.parametrize(
    ("answer", "packages", "code"),
    [
        (None, "libc6", 0),
        (None, None, 0),
        (Answer.FAILED, "linux-image-2\nlibc6", 0),
        (Answer.FAILED, "linux-image-2\nlinux-base", 1),
        (Answer.WAIT, "libc6", 1),
    ],
)
def test_option_reboots_for_libc_unless_a_trial_will_come(
    shell: Shell, answer: Answer | None, packages: str | None, code: int
) -> None:
    shell.daemon = state(trial(Phase.STEADY))
    if answer:
        asked = Asked(
            at=shell.host.timestamp(),
            permission=Permission(answer=answer, why="no"),
            must_reserve=True,
        )
        armed = trial(Phase.ARMED, candidate=NEW)
        shell.daemon = state(armed, asked=asked, no_permission="no", against_reboot=("no",))
    shell.daemon["next"]["boots_another"] = False
    assert shell.run("kured", "sentinel", "--reboot-required") == 1
    shell.write("/run/reboot-required", "")
    if packages:
        shell.write("/run/reboot-required.pkgs", packages)
    assert shell.run("kured", "sentinel") == 1
    assert shell.run("kured", "sentinel", "--reboot-required") == code
    assert shell.run("kured", "reserve", "--reboot-required") == code
