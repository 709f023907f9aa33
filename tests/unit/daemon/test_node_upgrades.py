"""What the daemon does with a verdict whose verification has seen another k3s."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import AT, SOUND, STEADY, TRYING, WORSE, judged
from tests.unit.daemon.rig import Rig
from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.node_versions import VersionSighting, name_node_versions
from trialboot.core.packages.transaction import NO_MANAGER
from trialboot.core.verdict import Verdict
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
    find_place_of_failure,
)
from trialboot.records.package_records import JOURNAL, NODE_VERSIONS, PACKAGES, SIGHTING
from trialboot.records.verdict_records import JUDGEMENT

OLD, NEW = "v1.35.4+k3s1", "v1.36.3+k3s1"
RUNNING = replace(STEADY, judged=SOUND)


def import_notes(rig):
    rig.snapshots.runs.import_hook_notes()
    rig.snapshots.runs.delete_imported_notes()


def begin(rig: Rig) -> None:
    rig.judging.verifications.request()
    rig.settle()


def end(rig: Rig, verdict: Verdict, kubelet: str) -> bool:
    """End a verification, and return whether its verdict has counted."""
    versions, passed = name_node_versions(kubelet, ""), []
    rig.judging.follow_packages = lambda judgement: passed.append(judgement) or judgement
    SIGHTING.save(
        rig.host, VersionSighting(versions=versions, earliest=AT, latest=AT, confirmed_at=AT)
    )
    JUDGEMENT.save(rig.host, judged(verdict))
    rig.bus.end("verify")
    rig.settle()
    return bool(passed)


def verify(rig: Rig, verdict: Verdict, kubelet: str) -> bool:
    begin(rig)
    return end(rig, verdict, kubelet)


def list_upgrades(rig: Rig) -> list[str]:
    runs = (run for run in JOURNAL.load(rig.host) or () if run.manager == NO_MANAGER)
    return [f"{x.name} {x.before} {x.after}" for run in runs for x in run.changes]


def test_first_version_is_no_change_and_the_next_one_is_verified_again(start) -> None:
    rig = start(RUNNING)
    assert (verify(rig, SOUND, OLD), list_upgrades(rig)) == (True, [])
    assert not verify(rig, SOUND, NEW)
    assert "verify" in rig.bus.running
    assert (end(rig, SOUND, NEW), list_upgrades(rig)) == (True, [f"k3s {OLD} {NEW}"])


def test_worse_verdict_counts_at_once_with_its_run_in_the_journal(start) -> None:
    rig = start(RUNNING)
    verify(rig, SOUND, OLD)
    assert (verify(rig, WORSE, NEW), list_upgrades(rig)) == (True, [f"k3s {OLD} {NEW}"])
    assert rig.trial.judged == WORSE


def test_downgrade_repairs_a_failure_even_if_it_has_the_earlier_date(start) -> None:
    rig = start(RUNNING)
    verify(rig, SOUND, OLD)
    verify(rig, WORSE, NEW)
    failure = PackageFailure(
        at=rig.host.timestamp(),
        why="w",
        suspects=(f"k3s@{NEW}",),
        run=JOURNAL.load(rig.host)[-1].time,
    )
    verify(rig, SOUND, OLD)
    journal = JOURNAL.load(rig.host)
    assert journal[-1].time < failure.at
    assert journal[find_place_of_failure(journal, failure) :] == journal[-1:]


def test_kubelet_from_a_package_is_no_second_run(start) -> None:
    rig = start(RUNNING)
    verify(rig, SOUND, "v1.35.4")
    PACKAGES.save(rig.host, (Package(name="kubelet", architecture="all", version="1.36.3-1"),))
    assert (verify(rig, SOUND, "v1.36.3"), list_upgrades(rig)) == (True, [])
    assert NODE_VERSIONS.load(rig.host) == name_node_versions("v1.36.3", "")


def test_verdict_during_a_package_run_counts_if_no_version_has_changed(start) -> None:
    rig = start(RUNNING)
    verify(rig, SOUND, "v1.35.4")
    begin(rig)
    rig.begin_package_run()
    import_notes(rig)
    assert end(rig, WORSE, "v1.35.4")


def test_change_during_a_package_run_waits_for_its_packages(start) -> None:
    rig = start(RUNNING)
    verify(rig, SOUND, "v1.35.4")
    begin(rig)
    rig.begin_package_run()
    import_notes(rig)
    assert (end(rig, WORSE, "v1.36.3"), list_upgrades(rig)) == (False, [])


@pytest.mark.parametrize("has_package_run", [False, True])
@pytest.mark.parametrize(("kubelet", "in_doubt"), [(OLD, False), (NEW, True)])
def test_trial_with_a_new_k3s_fails_only_inconclusively(
    start, kubelet: str, in_doubt: bool, has_package_run: bool
) -> None:
    rig = start(TRYING)
    NODE_VERSIONS.save(rig.host, name_node_versions(OLD, ""))
    if has_package_run:
        rig.begin_package_run()
        import_notes(rig)
    verify(rig, WORSE, kubelet)
    assert rig.trial.judged.in_doubt is in_doubt
    assert bool(list_upgrades(rig)) is (in_doubt and not has_package_run)
