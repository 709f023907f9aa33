"""Tests the notifications of observe mode, and of a trial that ends inconclusively."""

from dataclasses import replace

import pytest

from tests.unit.report.states import AT, NEW, WORSE, condemned, observed, trial
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Journal, PackageRunState, Transaction
from trialboot.core.status_enums import Phase
from trialboot.core.trial.execution.observe_mode import OutcomeIfArmed
from trialboot.core.trial.state import Trial
from trialboot.features.notify.rules.events import derive_notifications
from trialboot.features.notify.rules.notification import StateBehindNotifications

QUIET = StateBehindNotifications(trial=Trial())


def sent(
    before: StateBehindNotifications, after: StateBehindNotifications, runs: Journal = ()
) -> list[str]:
    return [f"{one.event}: {one.text}" for one in derive_notifications(before, after, AT, runs)]


@pytest.mark.parametrize(
    ("result", "line"),
    [
        (OutcomeIfArmed.KEEP, "would-keep: an armed node would have kept 6.1-new"),
        (
            OutcomeIfArmed.NOT_TRY,
            "would-not-try: an armed node would not have tried 6.1-new: no ice",
        ),
    ],
)
def test_result_is_sent_once_for_each_boot(result: OutcomeIfArmed, line: str) -> None:
    first, second = (replace(QUIET, observed=observed(result, "no ice", boot=b)) for b in "ab")
    assert (sent(QUIET, first), sent(first, first), sent(first, second)) == ([line], [], [line])


def test_bad_result_names_the_package_run_and_comes_before_the_alarm() -> None:
    kernel = PackageChange(name="linux-image-6.1-new", architecture="amd64", before="", after="1")
    run = Transaction(
        key="k",
        manager="apt",
        boot="b",
        opened_at=1.0,
        state=PackageRunState.CLOSED,
        changes=(kernel,),
    )
    after = StateBehindNotifications(
        trial=Trial(judged=WORSE), observed=observed(OutcomeIfArmed.ROLL_BACK, "lost")
    )
    assert sent(QUIET, after, (run,)) == [
        "would-roll-back: an armed node would have rolled back 6.1-new, which came with apt: lost",
        "network-worse: the node is worse than it was: eBPF a is missing (and 1 more)",
    ]


def test_inconclusive_failure_is_not_called_a_failure_and_announces_the_second_trial() -> None:
    inconclusive = (replace(condemned()[0], why="no trace", in_doubt=True),)
    back, well = (
        StateBehindNotifications(trial=trial(phase, candidate=NEW, condemned=inconclusive))
        for phase in (Phase.CONDEMNED, Phase.RECOVERED)
    )
    assert [
        *sent(StateBehindNotifications(trial=trial(Phase.ARMED)), back),
        *sent(back, well),
    ] == [
        "trial-failed: 6.1-new did not pass, and the node is back on 6.1-good: no trace",
        (
            "recovered: the node is back in service on 6.1-good, and a later reboot tries 6.1-new "
            "once more: no trace"
        ),
    ]
