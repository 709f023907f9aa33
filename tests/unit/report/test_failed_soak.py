"""What the screens say of an update that has failed its soak."""

from dataclasses import replace

from tests.unit.core.trial.samples import AT, GOOD, NEW, booted, seen
from tests.unit.core.trial.updates import after, passes, update
from tests.unit.report.shown import why
from tests.unit.report.states import state
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import Recalled
from trialboot.core.trial.state import without_previous_known_good
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status

BAD = replace(
    update("argument a=1"),
    boot_set=replace(GOOD.boot_set, command_line=f"{GOOD.boot_set.command_line} a=1"),
)
FAILED = Recalled(at=AT, fingerprint=BAD.boot_set.fingerprint, why="pods crash", in_soak=True)
CHANGED = "changed argument a=1 (new)"


def test_argument_is_named_before_the_next_snapshot():
    assert CHANGED in why(state(after(passes(BAD), FAILED), next_boot=None))


def test_argument_is_named_when_only_the_failure_is_left():
    back = after(passes(BAD), FAILED, seen(BAD), booted(GOOD, "back"))
    assert CHANGED in why(state(without_previous_known_good(back), next_boot=None))


def test_newer_update_does_not_hide_that_the_running_one_has_failed():
    armed = after(passes(BAD), FAILED, seen(NEW))
    situation = choose_most_urgent_status(state(armed))
    assert armed.phase is Phase.ARMED
    assert (situation.word, "pods crash" in situation.text) == ("ATTENTION", True)
    assert f"that reboot tries {NEW.boot_set.release}" in situation.todo
