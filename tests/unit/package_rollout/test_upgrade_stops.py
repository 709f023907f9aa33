"""What a node remembers of refused upgrades, and whose turn it may give back."""

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.timestamp import NEVER, add_seconds
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    UpgradeRequest,
    find_turn_to_give_back,
)
from trialboot.package_rollout.stops.skipped_upgrade import SkippedUpgrade, is_skip_recent
from trialboot.package_rollout.stops.upgrade_stops import (
    UpgradeStops,
    find_remembered_stop,
    select_versions_to_leave_out,
)
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn

AT, LATER = "2026-01-01T00:00:00Z", "2026-01-01T00:09:00Z"
STOPPED = UpgradeStops(versions=("runc@2", "systemd@2"))


@pytest.mark.parametrize(
    ("stops", "plan", "expected"),
    [
        (None, ("systemd@2",), None),
        (STOPPED, ("systemd@3", "curl@2"), None),
        (STOPPED, ("curl@2", "systemd@2"), ("systemd@2 has failed", True)),
        (STOPPED, Unknown("apt has failed"), ("runc@2 has failed", True)),
        (UpgradeStops(pause="paused"), ("curl@2",), ("paused", False)),
        (
            Unknown("torn"),
            ("a@2",),
            ("upgrades were stopped, and the reason is lost: torn", False),
        ),
    ],
)
def test_remembered_stop_holds_only_the_upgrades_that_it_may_concern(stops, plan, expected):
    found = find_remembered_stop(stops, plan)
    assert (found and (found.why, found.is_stopped)) == expected


@pytest.mark.parametrize(("days", "is_recent"), [(0, True), (7, True), (9, False), (-9, False)])
def test_skipped_upgrade_is_shown_until_a_weekly_timer_would_have_run(days, is_recent):
    skipped = SkippedUpgrade(at=AT, why="paused", taker="")
    assert is_skip_recent(skipped, add_seconds(AT, days * 86400)) is is_recent


@pytest.mark.parametrize(
    ("takers", "asker", "expected"),
    [
        (("timer",), None, AT),
        (("",), "timer", NEVER),
        (("", "timer"), None, NEVER),
        ((), None, AT),
        (None, "timer", LATER),
        (None, "", NEVER),
        (None, None, NEVER),
    ],
)
def test_only_the_taker_gives_a_turn_back(takers, asker, expected):
    facts = PackageFacts(
        turn=None if takers is None else UpgradeTurn(at=AT, plan=(), takers=takers),
        request=None if asker is None else UpgradeRequest(at=LATER, plan=(), taker=asker),
    )
    assert find_turn_to_give_back(facts, "timer") == expected


@pytest.mark.parametrize(
    ("incomplete", "left_out"),
    [((), ("runc@2",)), (("systemd@2",), ("runc@2",)), (("runc@2",), ())],
)
def test_stopped_versions_are_left_out_only_if_all_their_suspects_are_known(incomplete, left_out):
    stops = UpgradeStops(versions=STOPPED.versions, incomplete=incomplete)
    assert select_versions_to_leave_out(stops, ("curl@2", "runc@2", "systemd@3")) == left_out
