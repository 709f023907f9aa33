"""The suspects of a failure are found in the journal, with their old and new versions."""

from dataclasses import replace

from tests.unit.core.packages.changed_packages import row, run
from tests.unit.core.trial.samples import SOUND, STEADY, WORSE
from trialboot.core.trial.state import Trial
from trialboot.package_rollout.failures.package_failure_suspects import (
    is_failure_superseded,
    list_lasting_failures,
    list_suspects,
    would_suspects_be_recorded,
)
from trialboot.package_rollout.failures.package_results import PackageFailure

FAILURE = PackageFailure(at="6", why="w", suspects=("runc@2",), is_complete=True, losses=("a",))


def named(journal, last_sound="", **failure):
    found = list_suspects(journal, [replace(FAILURE, **failure)], last_sound, None)
    return [f"{x.name} {x.before}>{x.after}" for x in found.sources], bool(found.why_incomplete)


def test_only_suspects_are_named_and_also_after_their_downgrade():
    journal = (run(row("runc"), row("tzdata")), run(row("runc", "2", "1"), time="7"))
    assert named(journal) == (["runc 1>2"], False)
    assert named(journal, is_complete=False) == (["runc 1>2"], True)


def test_fault_of_a_boot_goes_back_to_the_last_sound_one():
    journal = (run(row("runc", "0", "1"), time="3"), run(row("runc")))
    assert named(journal, "2")[0] == ["runc 1>2"]
    assert named(journal, "2", followed_boot=True)[0] == ["runc 0>2"]


def test_suspect_that_was_downgraded_before_the_verdict_keeps_its_versions():
    assert named((run(row("runc")), run(row("runc", "2", "1"), time="6")))[0] == ["runc 1>2"]


def test_source_with_two_suspect_versions_is_named_with_the_installed_one():
    journal = (run(row("runc"), time="3"), run(row("runc", "2", "3")))
    assert named(journal, suspects=("runc@3", "runc@2")) == (["runc 1>3"], False)


def test_suspect_is_named_even_if_the_journal_is_lost():
    assert named(()) == (["runc >2"], True)


def test_failure_lasts_unless_the_node_has_recovered():
    of_application = replace(FAILURE, is_of_applications=True)
    failures = (FAILURE, of_application, replace(FAILURE, losses=()))
    assert list_lasting_failures(failures, "unsure") == [FAILURE, of_application]
    assert list_lasting_failures(failures, "sound") == [of_application]


def test_only_a_newer_version_supersedes_a_failure():
    later = [(), *((run(row("runc", "2", version), time="7"),) for version in ("1", "", "3"))]
    assert [is_failure_superseded(x, FAILURE) for x in later] == [False, False, False, True]


def test_record_has_the_last_word_only_on_an_armed_node_that_has_been_sound():
    trials = (replace(STEADY, judged=SOUND), replace(STEADY, judged=WORSE), Trial(judged=SOUND))
    assert [*map(would_suspects_be_recorded, trials)] == [True, False, False]
