"""One command undoes the packages behind a fault only if it undoes nothing else."""

from dataclasses import replace

from tests.unit.core.packages.changed_packages import k3s, row, run
from tests.unit.core.trial.samples import SOUND, STEADY, WORSE
from trialboot.package_rollout.failures.explain_fault import find_packages_behind_fault
from trialboot.package_rollout.failures.package_results import PackageFailure

FAILING = replace(STEADY, judged=WORSE)
FAILURE = PackageFailure(at="6", why="w", suspects=("runc@2",), is_complete=True, losses=("a",))


def explain(trial, *runs, failures=()):
    return find_packages_behind_fault(trial, runs, failures, since="4", now="9")


def test_sound_node_has_nothing_to_explain():
    assert explain(replace(STEADY, judged=SOUND), run(row("runc"))) is None


def test_suspects_are_undone_only_if_nothing_else_has_changed():
    alone = explain(FAILING, run(row("runc")), failures=[FAILURE])
    assert (alone.are_suspects, alone.undo.split()[-1]) == (True, "runc=1")
    beside = explain(FAILING, run(row("runc")), run(row("vim"), time="7"), failures=[FAILURE])
    assert (beside.undo, beside.why_no_undo) == ("", "other packages have changed too")


def test_without_a_failure_all_changes_since_the_last_sound_verdict_are_listed():
    found = explain(FAILING, run(row("tzdata"), time="3"), run(row("runc")))
    assert (found.are_suspects, [x.name for x in found.changed.rows]) == (False, ["runc"])


def test_what_no_package_has_installed_is_neither_undone_nor_held():
    found = explain(FAILING, run(k3s()))
    assert (found.undo, found.why_no_undo, found.hold) == ("", "no package has installed k3s", "")
