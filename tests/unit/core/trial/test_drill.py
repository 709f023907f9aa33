"""A drill makes one boot fail, condemns nothing, and ends with the boot after it."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import stalled_trial as standstill
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import describe_reboot_obstacles
from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    GIVEN_BACK,
    GOOD,
    HERE,
    LATER,
    NEW,
    OBSERVE,
    OTHER,
    SOUND,
    STEADY,
    UNKEPT,
    UNSURE,
    WAITING,
    WORSE,
    booted,
    judged,
    last_line,
    seen,
    todo_of,
)
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.menus.menu import BOOT_WORD, KNOWN_GOOD, SYSTEMD_BOOT, Menu
from trialboot.core.protection.protection_assessment import hardware_watchdog_obstacles
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import Booted, DrillCalledOff, DrillWanted, Event, RolledBack
from trialboot.core.trial.execution.drill_boot import (
    AutomaticResetFacts,
    DrillBootFacts,
    drill_recovery_obstacles,
    why_failure_must_not_be_injected,
)
from trialboot.core.trial.execution.loader_handback import without_completed_actions
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.drill import DrillOrder
from trialboot.core.trial.state_machine.operator_requests import why_request_refused
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry, Drill, DrillFault, Hold
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.update.running_kernel import Kernel

OWN = replace(GOOD, entry=EntryId("own"))
KEPT = replace(GOOD, entry=KNOWN_GOOD)
RESTING = replace(STEADY, judged=SOUND)
PANIC = DrillWanted(at=AT, boot=HERE, failure=DrillFault.PANIC)
LAST_ANSWER = step(RESTING, PANIC, ARMED).trial
READY = step(LAST_ANSWER, seen(OWN, None), ARMED).trial


def decided(trial: Trial, event: Event, policy: TrialSettings = ARMED) -> tuple[Decision, str]:
    decision = step(trial, event, policy)
    assert decision.trial.condemned == ()
    return decision, todo_of(decision)


def back(
    running: BootSetWithEntry, failed_at: str = "", at: str = "2026-01-01T00:02:23Z"
) -> Booted:
    return replace(booted(running), failed_at=failed_at, at=at)


def test_drill_points_one_shot_at_hosts_own_menu_entry() -> None:
    decision, todo = decided(LAST_ANSWER, seen(OWN, None))
    assert todo == "PinKnownGood good, BootOnce own"
    assert decision.trial.phase is Phase.STEADY
    for once in (OWN, Unknown("unread")):
        assert decided(READY, seen(OWN, once)) == (Decision(trial=READY), "")
    assert decided(READY, seen(OWN, None))[1] == todo, "it was gone, and is set again"
    assert decided(READY, seen(Unknown("unread"), OWN))[0].trial.drill == READY.drill
    assert decided(READY, judged(SOUND))[0].trial.drill == READY.drill


@pytest.mark.parametrize(
    ("running", "failed_at", "survived", "text"),
    [
        (KEPT, AT, True, "this host survives a panic: back after 143 s"),
        (KEPT, "2026-01-01T01:00:00Z", True, "this host survives a panic"),
        (KEPT, "soon", True, "this host survives a panic"),
        (
            KEPT,
            "",
            False,
            "the drill did not take place: the known-good was booted, and not «own»",
        ),
        (OWN, "", False, "the drill's boot has come up, and did not end in a panic: "),
        (OWN, AT, False, "the drill has failed: after a panic this host did not come back by the"),
        (OTHER, AT, False, "the drill has failed: after a panic this host did not come back by"),
    ],
)
def test_next_boot_ends_drill_and_records_outcome(
    running: BootSetWithEntry, failed_at: str, text: str, *, survived: bool
) -> None:
    decision, todo = decided(READY, back(running, failed_at))
    assert todo == "ForgetOnce spent, cordon"
    assert last_line(decision).startswith(text)
    drilled = decision.trial.drilled
    assert drilled is not None
    assert (drilled.survived, drilled.text) == (survived, last_line(decision))
    assert (decision.trial.drill, decision.trial.phase) == (None, Phase.STEADY)
    assert decided(decision.trial, judged(SOUND, LATER))[1] == "uncordon"
    assert decided(decision.trial, back(running, failed_at))[1] == ""


def test_drill_stays_pending_until_next_boot() -> None:
    unknown = replace(READY, running=None)
    decision, todo = decided(unknown, booted(GOOD, HERE))
    assert (decision.trial.drill, todo) == (READY.drill, "")


# --- a boot without a network -------------------------------------------------------------------

LOST = flat_replace(
    READY, drill=Drill(failure=DrillFault.NETWORK, at=AT, boot=HERE, entry=EntryId("own"))
)
CUT = replace(booted(OWN), failed_at=AT, failed=booted(OWN).boot)
CUT_OFF = step(LOST, CUT, ARMED).trial
LEAVES = f"SecureRollback good, Reboot {CUT.boot}"
BACK = replace(back(KEPT, AT), boot=BootId("after it"))


def test_network_drill_reboots_after_worse_or_unsure_verdict() -> None:
    decision, todo = decided(LOST, CUT)
    assert (last_line(decision), todo) == (
        "drill: this boot has no network on purpose",
        "",
    )
    assert decided(CUT_OFF, CUT) == (Decision(trial=CUT_OFF), "")
    unknown = replace(CUT, running=Unknown("unread"))
    unread = decided(LOST, unknown)[0].trial
    assert unread.drill == CUT_OFF.drill, "what runs does not matter"
    known, todo = decided(unread, CUT)
    assert (known.trial.running, todo) == (OWN, "")
    assert decided(CUT_OFF, seen(NEW, OWN))[1] == "", "nothing is armed meanwhile"
    for verdict in (WORSE, UNSURE):
        left, todo = decided(CUT_OFF, judged(verdict, CUT.boot))
        assert todo == LEAVES
        assert left.trial.phase is Phase.STEADY
        assert decided(left.trial, judged(verdict, CUT.boot))[1] == "", "once"
        after, todo = decided(left.trial, BACK)
        assert last_line(after) == "this host survives a lost network: back after 143 s"
        assert todo == "ForgetOnce spent, cordon"


def test_network_drill_fails_if_outage_is_not_detected() -> None:
    left, todo = decided(CUT_OFF, judged(SOUND, CUT.boot))
    assert (last_line(left), todo) == (
        "the drill has failed: the lost network was not noticed",
        LEAVES,
    )
    for trial in (left.trial, CUT_OFF):
        after, _ = decided(trial, BACK)
        assert last_line(after).startswith("the drill has failed: after a lost network this host")
        assert after.trial.drilled is not None
        assert not after.trial.drilled.survived


def test_network_drill_reboots_if_cancelled_or_boot_store_fails_and_refuses_rollback() -> None:
    damaged = replace(UNKEPT, boot=CUT.boot)
    assert decided(CUT_OFF, damaged)[1] == f"Repair good, {LEAVES}"
    off = DrillCalledOff(at=AT, why="enough")
    assert decided(CUT_OFF, off)[1] == LEAVES
    assert decided(CUT_OFF, off, OBSERVE) == (Decision(trial=CUT_OFF), "")
    assert why_request_refused(CUT_OFF, off, OBSERVE).endswith("a reboot brings it back")
    rolled_back = RolledBack(at=AT, boot=CUT.boot, why="slow")
    for wish in (rolled_back, replace(PANIC, boot=CUT.boot)):
        assert why_request_refused(CUT_OFF, wish, ARMED).startswith(
            "this boot has no network, for a drill"
        )
    reasons = describe_reboot_obstacles(
        CUT_OFF, None, package_run="", unfinished=False, stale=False
    )
    assert reasons[0].startswith("this boot has no network, for a drill")


@pytest.mark.parametrize(
    ("event", "policy", "todo", "text"),
    [
        (seen(NEW, OWN), ARMED, "PinKnownGood good, Keep new, ForgetOnce, BootOnce new", "armed"),
        (
            seen(OWN, OTHER),
            ARMED,
            "",
            "the drill is called off: somebody has set «other»",
        ),
        (seen(KEPT, OWN), ARMED, "ForgetOnce", "the drill is called off: the menu has no entry"),
        (seen(OWN, OWN), OBSERVE, GIVEN_BACK, "observe mode: "),
        (UNKEPT, ARMED, "ForgetOnce", "the drill is called off: the known-good is damaged: "),
        (DrillCalledOff(at=AT, why="no"), ARMED, "ForgetOnce", "the drill is called off: no"),
    ],
)
def test_pending_drill_is_cancelled_by_conflicting_event_or_command(
    event: Event, policy: TrialSettings, todo: str, text: str
) -> None:
    decision, done = decided(READY, event, policy)
    assert (decision.trial.drill, done) == (None, todo)
    assert last_line(without_completed_actions(decision, len(decision.todo))).startswith(text)


def test_hold_or_obstacle_prevents_drill_one_shot() -> None:
    held = replace(READY, hold=Hold(at=AT, why="not now"))
    decision, todo = decided(held, seen(OWN, OWN))
    assert (decision.trial.drill, todo) == (None, "ForgetOnce")
    stuck = replace(OWN, obstacles=("no one-shot reaches it",))
    assert decided(LAST_ANSWER, seen(stuck, None))[1] == "", "the boot loader has none yet"


def test_rollback_cancels_pending_drill() -> None:
    two = flat_replace(READY, previous=OTHER.boot_set)
    after = step(two, RolledBack(at=AT, boot=HERE, why="slow"), ARMED).trial
    assert (after.phase, after.drill) == (Phase.CONDEMNED, None)


@pytest.mark.parametrize(
    ("trial", "policy", "why"),
    [
        (RESTING, ARMED, ""),
        (RESTING, OBSERVE, "this host is not armed"),
        (replace(RESTING, running=None), ARMED, "what runs is not known yet"),
        (replace(RESTING, boot=LATER), ARMED, "what runs is not known yet"),
        (flat_replace(RESTING, pinned=False), ARMED, "there is no known-good yet"),
        (WAITING, ARMED, "this host is in phase armed, not steady"),
        (replace(RESTING, running=OTHER), ARMED, "what runs is not the known-good"),
        (replace(RESTING, hold=Hold(at=AT, why="")), ARMED, "the operator holds all updates"),
        (replace(RESTING, judged=WORSE), ARMED, "this boot has no sound verdict"),
        (replace(RESTING, judged=None), ARMED, "this boot has no sound verdict"),
    ],
)
def test_refused_drill_request_gives_reason_and_starts_no_drill(
    trial: Trial, policy: TrialSettings, why: str
) -> None:
    assert why_request_refused(trial, PANIC, policy).startswith(why)
    assert bool(why) == bool(why_request_refused(trial, PANIC, policy))
    assert (step(trial, PANIC, policy).trial.drill is None) == bool(why)


def test_cancel_is_refused_without_pending_drill() -> None:
    off = DrillCalledOff(at=AT, why="no")
    assert why_request_refused(RESTING, off, ARMED) == "no drill is under way"
    assert why_request_refused(READY, off, ARMED) == ""
    assert decided(RESTING, off) == (Decision(trial=RESTING), "")


def test_pending_drill_is_listed_as_reboot_obstacle() -> None:
    reasons = describe_reboot_obstacles(READY, None, package_run="", unfinished=False, stale=False)
    assert reasons[0] == "a drill waits: the next boot ends in a panic on purpose"


# --- in the boot that is to fail ----------------------------------------------------------------

LINE = GOOD.boot_set.command_line
RESETS = AutomaticResetFacts(
    command_line=f"{LINE} panic=30", watchdogs=("i6300ESB timer",), watchdog_seconds=60.0
)
KERNEL = Kernel(
    release=GOOD.boot_set.release, version="", command_line=LINE, boot=BootId("the drill's")
)
OWN_ENTRY = replace(
    standstill.OWN, kernel="/vmlinuz", arguments=f"{BOOT_WORD}={GOOD.boot_set.fingerprint}"
)
MENU = Menu(loader=SYSTEMD_BOOT, entries=(OWN_ENTRY,), default_spec=KNOWN_GOOD)
ORDER = DrillOrder(at=AT, boot=HERE)
NOW = DrillBootFacts(
    armed=True, trial=READY, order=ORDER, kernel=KERNEL, reset=RESETS, menu=MENU, boot_next=""
)


def test_failure_is_injected_in_drill_boot() -> None:
    assert why_failure_must_not_be_injected(NOW) == ""


@pytest.mark.parametrize(
    ("now", "why"),
    [
        (replace(NOW, trial=Unknown("damaged")), "what runs is not known"),
        (replace(NOW, kernel=Unknown("unread")), "what runs is not known"),
        (replace(NOW, armed=False), "no drill is under way"),
        (replace(NOW, armed=Unknown("unread")), "no drill is under way"),
        (replace(NOW, trial=None), "no drill is under way"),
        (replace(NOW, trial=RESTING), "no drill is under way"),
        (replace(NOW, order=None), "there is no order"),
        (replace(NOW, order=Unknown("damaged")), "there is no order"),
        (replace(NOW, order=replace(ORDER, at="before")), "there is no order"),
        (replace(NOW, order=replace(ORDER, boot=LATER)), "there is no order"),
        (replace(NOW, order=replace(ORDER, failed_at=AT)), "a boot was made to fail already"),
        (replace(NOW, kernel=replace(KERNEL, boot=HERE)), "this is the boot in which the drill"),
        (
            replace(NOW, kernel=replace(KERNEL, command_line=f"{BOOT_WORD}=1f {LINE}")),
            "the known-good's own entry runs",
        ),
        (replace(NOW, kernel=replace(KERNEL, release="6.1")), "another entry runs"),
        (replace(NOW, kernel=replace(KERNEL, command_line="single")), "another entry runs"),
        (replace(NOW, kernel=replace(KERNEL, by_kexec=True)), "another entry runs"),
        (replace(NOW, reset=replace(RESETS, command_line=LINE)), "panic= is not on the drill"),
        (replace(NOW, menu=Unknown("unread")), "the boot loader cannot be read"),
        (replace(NOW, boot_next="PXE"), "«PXE» is to be booted once more"),
    ],
)
def test_failure_is_not_injected_unless_all_preconditions_hold(
    now: DrillBootFacts, why: str
) -> None:
    assert why_failure_must_not_be_injected(now).startswith(why)


def test_hang_drill_requires_watchdog_armed_by_systemd() -> None:
    assert drill_recovery_obstacles(DrillFault.HANG, RESETS) == ()
    off = replace(RESETS, watchdog_seconds=0.0)
    assert drill_recovery_obstacles(DrillFault.PANIC, off) == ()
    assert drill_recovery_obstacles(DrillFault.HANG, off) == (
        "RuntimeWatchdogSec of systemd is off: no watchdog runs",
    )
    none = replace(RESETS, watchdogs=())
    assert drill_recovery_obstacles(DrillFault.HANG, none) == hardware_watchdog_obstacles(())


def test_network_drill_requires_local_root_filesystem() -> None:
    assert drill_recovery_obstacles(DrillFault.NETWORK, RESETS) == ()
    for remote, why in (
        ("nfs", "the root lies on the network: nfs"),
        (Unknown("unread"), "whether the root lies on the network is not known: unread"),
    ):
        assert drill_recovery_obstacles(
            DrillFault.NETWORK, replace(RESETS, remote_root=remote)
        ) == (why,)


def test_second_drill_is_refused_while_first_is_pending() -> None:
    again = DrillWanted(at=AT, boot=READY.boot, failure=DrillFault.HANG)
    assert "waits for its boot already" in why_request_refused(READY, again, ARMED)
    assert decided(READY, again) == (Decision(trial=READY), "")


def test_drill_is_abandoned_at_boot_in_observe_mode() -> None:
    decision, todo = decided(READY, back(KEPT, AT), OBSERVE)
    assert (decision.trial.drill, todo) == (None, "ForgetOnce spent")
    assert last_line(decision) == "observe mode: the drill was given up"
