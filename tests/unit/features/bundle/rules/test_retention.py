"""Which verdicts a node keeps."""

from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Verdict
from trialboot.features.bundle.rules.retention import (
    KeptVerdict,
    choose_file_for_verdict,
    choose_for_report,
    list_replaced_bundles,
    parse_file_names,
)

SOUND, WORSE, UNSURE = (Verdict(outcome=outcome, reasons=()) for outcome in Outcome)


def boot(kept: list[KeptVerdict], name: str, *verdicts: Verdict, is_trial: bool = False) -> None:
    for before, verdict in zip((None, *verdicts), verdicts, strict=False):
        if new := choose_file_for_verdict(kept, name, verdict, before, is_candidate=is_trial):
            gone = list_replaced_bundles(kept, new)
            kept[:] = parse_file_names(["new", *(x.name for x in (new, *kept) if x not in gone)])


def test_failed_trial_outlasts_its_own_later_verdicts_and_any_number_of_boots() -> None:
    kept: list[KeptVerdict] = []
    boot(kept, "bad", WORSE, UNSURE, SOUND, is_trial=True)
    for number in range(20):
        boot(kept, str(number), SOUND, WORSE, SOUND)
    assert choose_for_report(kept) == (1, "trial", "bad")
    assert [one.boot for one in kept] == ["bad", "18", "18", "19", "19"]
    assert choose_for_report(kept[1:])[1:] == ("fault", "19")


def test_last_four_failed_trials_are_kept() -> None:
    kept: list[KeptVerdict] = []
    for name in "abcdef":
        boot(kept, name, WORSE, is_trial=True)
    assert [one.boot for one in kept] == [*"cdef"]


def test_repeated_verdict_is_written_only_if_its_boot_has_no_file() -> None:
    first = choose_file_for_verdict([], "a", SOUND, SOUND, is_candidate=False)
    assert first
    assert not choose_file_for_verdict([first], "a", SOUND, SOUND, is_candidate=False)
