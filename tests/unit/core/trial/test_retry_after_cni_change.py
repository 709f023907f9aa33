"""A boot set whose kernel refused the CNI's programs is tried once more with each other set."""

from dataclasses import replace

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    GOOD,
    LATER,
    NEW,
    OBSERVE,
    OTHER,
    RECOVERED,
    RETRY,
    SOUND,
    STEADY,
    TRYING,
    WAITING,
    WORSE,
    booted,
    judged,
    last_line,
    seen,
    todo_of,
)
from trialboot.core.trial.events import CniProgramsAccepted
from trialboot.core.trial.machine.step import step
from trialboot.core.trial.policy import Policy
from trialboot.core.trial.state import Trial
from trialboot.core.trial.values import MAX_CNI_RETRIES, Choice
from trialboot.core.words import Phase


def refused(programs: str, trial: Trial = TRYING) -> Trial:
    """Let the candidate fail, because its kernel refuses these programs."""
    verdict = replace(WORSE, refused_programs=programs)
    return step(trial, judged(verdict, trial.boot), ARMED).trial


def back(trial: Trial) -> Trial:
    """Let the known-good run again, and prove itself."""
    trial = step(trial, booted(GOOD, LATER), ARMED).trial
    return step(trial, judged(SOUND, LATER), ARMED).trial


def cure(programs: str, what: Choice = NEW) -> CniProgramsAccepted:
    return CniProgramsAccepted(at=AT, fingerprint=what.boot_set.fingerprint, programs=programs)


def tried_again(trial: Trial, programs: str) -> Trial:
    """Let the CNI have other programs, and the candidate boot with them."""
    trial = step(step(trial, cure(programs), ARMED).trial, seen(NEW), ARMED).trial
    assert trial.phase is Phase.ARMED
    return step(replace(trial, boot=LATER), booted(NEW, TRYING.boot), ARMED).trial


def is_changed_by(trial: Trial, event: CniProgramsAccepted, policy: Policy = ARMED) -> bool:
    return step(trial, event, policy).trial != trial


def test_failed_boot_set_is_rearmed_when_kernel_accepts_new_cni_programs() -> None:
    failed = back(refused("old"))
    assert failed.condemned[0].programs == ("old",)
    decision = step(failed, cure("new"), ARMED)
    assert (decision.trial.condemned, decision.todo) == ((), ())
    assert last_line(decision) == (
        f"{NEW.boot_set.release} may be tried again: its kernel refused programs of the CNI, "
        "and accepts those that the CNI has now"
    )
    armed = step(decision.trial, seen(NEW), ARMED)
    assert armed.trial.phase is Phase.ARMED
    assert todo_of(armed).endswith("BootOnce new")


def test_failed_boot_set_is_tried_only_once_per_version_of_cni_programs() -> None:
    again = back(refused("newer", tried_again(back(refused("old")), "new")))
    assert again.condemned[0].programs == ("old", "new", "newer")
    assert again.cures == ()
    for programs in ("old", "new", "newer"):
        assert not is_changed_by(again, cure(programs))
    assert is_changed_by(again, cure("newest"))


def test_automatic_retries_stop_at_limit_until_operator_retries() -> None:
    failed = back(refused("0"))
    for count in range(1, MAX_CNI_RETRIES):
        failed = back(refused(str(count), tried_again(failed, str(count))))
    assert not is_changed_by(failed, cure("another"))
    assert step(failed, RETRY, ARMED).trial.condemned == ()


def test_failure_unrelated_to_cni_programs_is_not_retried() -> None:
    assert not is_changed_by(back(refused("")), cure("new"))
    second = tried_again(back(refused("old")), "new")
    assert not is_changed_by(back(refused("", second)), cure("newer"))
    never_up = step(replace(second, running=None), booted(GOOD, LATER), ARMED).trial
    assert never_up.condemned[0].programs == ()


def test_automatic_retry_needs_armed_host_at_rest_with_known_boot_set() -> None:
    failed = back(refused("old"))
    assert is_changed_by(flat_replace(failed, phase=Phase.STEADY), cure("new"))
    assert not is_changed_by(failed, cure("new"), OBSERVE)
    assert not is_changed_by(replace(failed, running=None), cure("new"))
    for phase in (Phase.TRIAL, Phase.CONDEMNED, Phase.STRANDED):
        assert not is_changed_by(flat_replace(failed, phase=phase), cure("new"))
    for trial in (STEADY, WAITING, RECOVERED, failed):
        assert not is_changed_by(trial, cure("new", OTHER))


def test_retry_command_clears_history_of_tried_programs() -> None:
    cured = step(back(refused("old")), cure("new"), ARMED).trial
    assert [kept.programs for kept in cured.cures] == [("old", "new")]
    assert step(cured, RETRY, ARMED).trial.cures == ()


def test_automatic_retry_history_keeps_only_newest_boot_sets() -> None:
    trial = back(refused("old"))
    (mark,) = trial.condemned
    marks = [replace(mark, fingerprint=f"{count:064}") for count in range(MAX_CNI_RETRIES + 1)]
    trial = replace(trial, condemned=tuple(marks))
    for each in marks:
        event = CniProgramsAccepted(at=AT, fingerprint=each.fingerprint, programs="new")
        trial = step(trial, event, ARMED).trial
    assert [kept.fingerprint for kept in trial.cures] == [each.fingerprint for each in marks[1:]]
