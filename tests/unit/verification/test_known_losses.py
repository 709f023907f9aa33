"""Only a boot of the known-good makes a loss known, and only if no package is to blame."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.samples import rule
from tests.unit.core.trial.samples import GOOD, NEW
from tests.unit.verification.simulated_node import K3S, WELL, Moment, learned
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.verdict import list_known_losses
from trialboot.features.bundle.replay import replay_bundle
from trialboot.package_rollout.failures.package_results import PackageFailure, PackageResults
from trialboot.records.package_records import JOURNAL
from trialboot.records.package_result_records import RESULTS

WITH_RULE = Moment(K3S.plus(rules=(rule(200, source="192.0.2.0/24"),)))
RULE = "rule: from 192.0.2.0/24 lookup 200"


def judge_twice(node):
    return [node.verify(WELL).outcome for _ in range(2)]


def run_packages(node):
    run = Transaction(
        key="1",
        manager="apt",
        boot=node.trial.boot,
        opened_at=node.clock.seconds,
        time=node.host.timestamp(),
        state=PackageRunState.CLOSED,
        changes=Unknown("not read"),
    )
    JOURNAL.save(node.host, (run,))


@pytest.mark.parametrize("armed", [True, False], ids=["armed", "observing"])
def test_update_passes_without_what_the_boot_before_it_has_lacked(tmp_path, armed):
    node = learned(tmp_path, WITH_RULE, armed=armed)
    run_packages(node)
    node.boot(GOOD)
    assert judge_twice(node) == ["worse", "sound"]
    node.boot(NEW)
    verdict = node.verify(WELL)
    assert (verdict.outcome, list_known_losses(verdict)) == ("sound", (RULE,))
    assert replay_bundle(node.last_bundle()).checks == verdict.checks


@pytest.mark.parametrize("armed", [True, False], ids=["armed", "observing"])
def test_update_does_not_excuse_its_own_loss(tmp_path, armed):
    node = learned(tmp_path, WITH_RULE, armed=armed)
    node.boot(NEW)
    assert judge_twice(node) == ["worse", "worse"]


@pytest.mark.parametrize("is_young", [False, True])
def test_loss_on_a_running_node_does_not_become_known(tmp_path, is_young):
    node = learned(tmp_path, WITH_RULE)
    if is_young:  # its boot has been sound, but has not taught a baseline
        node.boot(GOOD)
        assert node.verify(Moment(WITH_RULE.node.with_agent(age=200))).outcome == "sound"
    assert judge_twice(node) == ["worse", "worse"]
    assert node.trial.judged.is_mere_loss


def test_baseline_of_this_boot_shows_that_a_loss_did_not_come_with_it(tmp_path):
    node = learned(tmp_path, WITH_RULE)
    node.trial = replace(node.trial, judged=None, passed=())  # the daemon has lost its record
    assert judge_twice(node) == ["worse", "worse"]


def test_loss_that_counts_against_packages_does_not_become_known(tmp_path):
    node = learned(tmp_path, WITH_RULE)
    failure = PackageFailure(at=node.host.timestamp(), why="", suspects=("a@1",), losses=(RULE,))
    RESULTS.save(node.host, PackageResults(failures=(failure,)))
    node.boot(GOOD)
    assert judge_twice(node) == ["worse", "worse"]


def test_package_run_in_the_same_boot_is_cleared_first(tmp_path):
    node = learned(tmp_path, WITH_RULE)
    node.boot(GOOD)
    run_packages(node)
    assert judge_twice(node) == ["worse", "worse"]
    RESULTS.save(node.host, replace(PackageResults(), old_losses=(RULE,)))
    assert judge_twice(node) == ["worse", "sound"]
