"""The command, kured's sentinel, the metrics and the screens agree on whether to reboot."""

import json
import tempfile
from dataclasses import replace
from pathlib import Path

from hypothesis import example, given, settings
from hypothesis import strategies as st

from tests.unit.cli.shell import Shell
from tests.unit.core.trial import samples
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import HELD, NEXT_BOOT
from tests.unit.report.states import state
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import LastBoardAnswer, PackageWait, Permission
from trialboot.core.rollout.reboot_holds import REBOOT_HOLDS
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.queries.next_reboot import is_reboot_of_no_use
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.status_with_advice import READY
from trialboot.report.metrics import render_metrics_page

NOW = Shell(Path("/nowhere")).host.timestamp()
TRIALS = st.sampled_from(
    [
        samples.STEADY,
        samples.WAITING,
        samples.TRYING,
        samples.BACK,
        samples.RECOVERED,
        samples.STRANDED,
        HELD,
        replace(samples.STEADY, broken="no runc"),
        replace(samples.WAITING, broken="no runc"),
        flat_replace(samples.STEADY, wants_reboot="recalled"),
    ]
)
NEXT_BOOTS = st.sampled_from(
    [
        None,
        NEXT_BOOT,
        replace(NEXT_BOOT, wanted=samples.GOOD, next_entry=samples.GOOD.entry, changes=()),
        replace(NEXT_BOOT, wanted=Unknown("no menu"), changes=Unknown("no menu")),
        replace(NEXT_BOOT, damage=("its initrd is gone",)),
    ]
)
PERMISSIONS = st.builds(Permission, answer=st.sampled_from(BoardAnswer), why=st.just("it says so"))
ANSWERS = st.builds(
    LastBoardAnswer,
    at=st.just(NOW),
    permission=PERMISSIONS,
    fingerprint=st.just(samples.NEW.boot_set.fingerprint),
    return_turn=PERMISSIONS,
    reboot_waits=st.sampled_from(["", "w1 is broken"]),
    quorum_waits=st.sampled_from(["", "s2 is away"]),
    storage_waits=st.sampled_from(["", "", "the last replica"]),
    package_wait=st.sampled_from([None, None, PackageWait("it has failed", "systemd")]),
)
RARELY = st.sampled_from([False, False, False, True])
FACTS = st.fixed_dictionaries(
    {
        "next_boot": NEXT_BOOTS,
        "asked": st.none() | ANSWERS,
        "mode": st.sampled_from(["armed", "observe"]),
        "package_run": RARELY.map(lambda runs: "apt" * runs),
        "stale": RARELY,
        "unfinished": RARELY,
        "without_change": RARELY,
    }
)
CODES = {"": 0, "other": 1, "turn": 3, "held_back": 3}


FAILED_UPDATE = LastBoardAnswer(
    at=NOW,
    permission=Permission(answer=BoardAnswer.FAILED, why="it has failed"),
    fingerprint=samples.NEW.boot_set.fingerprint,
)


def beside_failed_update(**holds):
    """Return an example in which a package's request would turn the no for a trial into a yes."""
    return example(
        samples.WAITING, {"next_boot": NEXT_BOOT, "asked": replace(FAILED_UPDATE, **holds)}
    )


def check_request_of_package(trial, facts, holds, *, is_libc_told_yes):
    """A request waives only that no trial will come: never the budget, servers or storage."""
    asked = facts["asked"] or FAILED_UPDATE
    if asked.reboot_waits or asked.quorum_waits or asked.storage_waits or asked.package_wait:
        assert holds
        assert not is_libc_told_yes
    elif not holds or (trial, facts) == (
        samples.WAITING,
        {"next_boot": NEXT_BOOT, "asked": asked},
    ):
        assert is_libc_told_yes
    if is_libc_told_yes:
        has_failed = asked.permission.answer is BoardAnswer.FAILED
        assert {*holds} <= ({"held_back", "rollout"} if has_failed else {"held_back"})


@settings(deadline=None)
@given(TRIALS, FACTS)
@beside_failed_update()
@beside_failed_update(reboot_waits="w1 is broken")
@beside_failed_update(quorum_waits="s2 is away")
@beside_failed_update(storage_waits="the last replica")
@beside_failed_update(package_wait=PackageWait("the budget is used up", "systemd"))
def test_command_sentinel_metrics_and_screens_agree(trial, facts):
    made = state(trial, at=NOW, is_member=facts["asked"] is not None, **facts)
    with tempfile.TemporaryDirectory() as root:
        shell = Shell(Path(root), daemon=made)
        code = shell.run("may-reboot", "--json", "--no-reserve")
        said = json.loads(shell.out)
        is_kured_told_yes = shell.run("kured", "sentinel", "--no-reserve") == 0
        shell.write("/run/reboot-required", "")
        is_libc_told_yes = shell.run("kured", "sentinel", "--no-reserve", "--reboot-required") == 0
        shell.knows(made)
        shell.run("status", "--verbose")
        screen = " ".join(shell.out.split())
    is_yes, holds = code == 0, said["holds"]
    assert (said["answer"], not holds, not said["reasons"]) == (is_yes,) * 3
    codes = {CODES[hold.refusal] for hold in REBOOT_HOLDS if hold.name in holds}
    assert code == min(codes, default=0)

    assert is_kured_told_yes == (is_yes and made["next"]["boots_another"] is True)
    assert not (is_kured_told_yes and is_reboot_of_no_use(trial, facts["next_boot"]))
    check_request_of_package(trial, facts, holds, is_libc_told_yes=is_libc_told_yes)

    page = render_metrics_page(made, 0.0).decode()
    assert f"\ntrialboot_may_reboot {is_yes:.1f}\n" in page
    lines = [line for line in page.splitlines() if line.startswith("trialboot_reboot_hold{")]
    assert sorted(lines) == sorted(f'trialboot_reboot_hold{{hold="{x}"}} 1.0' for x in holds)

    advice = choose_most_urgent_status(made)
    assert is_yes or advice.word != READY
    assert not advice.command.startswith("systemctl reboot")
    of_cluster = ("broken_nodes", "control_plane", "board_away", "storage", "packages")
    assert all(holds.get(name, "") in screen for name in of_cluster)
