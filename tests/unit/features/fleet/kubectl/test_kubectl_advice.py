"""The plugin says what follows a failure, and advises nothing that would do harm."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules.clusters import (
    FAILURE,
    PACKAGE_FAILURE,
    RECOVERED,
    STEADY,
    TWO_SUSPECTS,
    data,
    node,
    upgrading,
)
from tests.unit.features.fleet.rules.package_polls import PROOF
from trialboot.core.rollout.board_entries import Undecided
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.packages.package_reports import digest_version

UNWELL = replace(PACKAGE_FAILURE, is_unhealthy=True)


def ask(line, *entries, first=None, **settings):
    """Return the answer of the plugin in one line, for a cluster of w1 and w2."""
    laptop = Laptop("steady")
    laptop.nodes = [first or node("w1", STEADY), node("w2", STEADY)]
    laptop.board = data(*entries, **settings)
    assert laptop.type(line) == 0
    return " ".join(laptop.text.split())


@pytest.mark.parametrize(
    ("entry", "headline", "command"),
    [
        (UNWELL, "PACKAGE FAILED: w1: forwarding is off", "On w1, run: trialboot why"),
        (
            merge_reports_into_entry(upgrading("w1"), UNWELL),
            "PACKAGE FAILED: w1: forwarding is off",
            "On w1, run: trialboot why",
        ),
        (PACKAGE_FAILURE, "REPAIRED: w1: it had failed with systemd@", "kubectl trialboot status"),
    ],
)
def test_node_on_which_a_package_has_failed_is_not_steady(entry, headline, command):
    said = ask("why w1", entry)
    assert said.startswith(headline)
    assert said.endswith(command)


def test_new_turn_of_a_repaired_node_is_shown():
    entry = merge_reports_into_entry(upgrading("w1"), PACKAGE_FAILURE)
    assert ask("why w1", entry).startswith("UPGRADING: w1")


def test_turn_names_only_versions_that_still_need_a_soak():
    turn = upgrading("w1")
    soaked = replace(PROOF, node="w2", proven=tuple(map(digest_version, turn.suspects)))
    assert "it soaks systemd@" in ask("why w1", turn)
    assert "it soaks" not in ask("why w1", turn, soaked)
    assert "it soaks" not in ask("why w1", turn, soak="0")


def test_soak_of_packages_does_not_hide_why_a_node_is_worse():
    worse = node("w1", STEADY, reason="NetworkWorse", message="forwarding is off")
    said = ask("status", upgrading("w1"), first=worse)
    assert "forwarding is off" in said
    assert "it soaks" not in said


def test_lasting_loss_has_a_headline_even_if_it_stops_no_version():
    assert ask("status", replace(UNWELL, inconclusive_count=1)).startswith(
        "FAILED: a package has failed on w1"
    )


@pytest.mark.parametrize(
    ("failure", "has_advice", "has_command"),
    [
        (PACKAGE_FAILURE, True, True),
        (UNWELL, True, False),  # the repair may still free it
        (TWO_SUSPECTS, True, False),
        (replace(PACKAGE_FAILURE, suspects=("linux-meta@5.15.0.130.128",)), True, False),
        (replace(PACKAGE_FAILURE, suspects=("linux@5.15.0-130.140",)), True, False),
        (replace(PACKAGE_FAILURE, inconclusive_count=1), False, False),
    ],
)
def test_status_advises_to_hold_a_stopped_version_for_the_play(failure, has_advice, has_command):
    said = ask("status", failure)
    assert ("hold the stopped ones before you run it again" in said) == has_advice
    assert ("apt-mark hold '?installed?source-package(^" in said) == has_command
    assert ("unhold it when a newer version is out" in said) == has_command


def test_status_advises_no_hold_for_a_version_that_no_package_installs():
    said = ask("status", replace(PACKAGE_FAILURE, suspects=("k3s@v1.36.3+k3s1",)))
    assert "no package installs k3s@v1.36.3+k3s1" in said
    assert "hold" not in said


@pytest.mark.parametrize("line", ["status", "why w1"])
@pytest.mark.parametrize(
    ("reason", "todo"),
    [
        ("Recovered", "to do nothing, if kured or a timer reboots your nodes"),
        ("FaultElsewhere", "to do repair the fault, or accept the loss"),
    ],
)
def test_inconclusive_trial_says_what_follows_and_who_is_needed(line, reason, todo):
    first = node("w1", replace(RECOVERED, in_doubt=True), reason)
    said = ask(line, replace(FAILURE, inconclusive_count=1, retries=True), first=first)
    assert "follows a second trial on w1" in said
    assert (todo in said, said.count("to do")) == (True, 1)


@pytest.mark.parametrize("entry", [FAILURE.as_kind(Undecided), replace(FAILURE, shared=True)])
def test_update_that_is_not_to_blame_and_gets_no_second_trial_needs_a_retry(entry):
    assert ask("why w1", entry, first=node("w1", RECOVERED)).endswith(
        "No further trial follows by itself. Once the fault is repaired: "
        "kubectl trialboot retry w1"
    )


def test_failure_with_too_many_suspects_is_shown_for_as_long_as_it_holds_all_upgrades():
    old = replace(PACKAGE_FAILURE, at="2025-01-01T00:00:00Z", suspects=(), overflows=True)
    screen = ask("status", old)
    assert screen.startswith("STOPPED: all upgrades wait: more versions have failed on w1")
    assert "kubectl trialboot retry w1" in screen
