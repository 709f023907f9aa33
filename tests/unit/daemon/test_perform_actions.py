"""Step, remember, perform: whatever happens between two effects, the end is the same."""

import json
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import product
from typing import Final, get_args

import pytest

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace, flat_trial
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.errors import HostError, NotGivenBackError, StoreError, TrialbootError
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import (
    PIN_ACTIONS,
    Action,
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Reboot,
    Repair,
    SecureRollback,
    Unpin,
    UpdateNode,
)
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import (
    Booted,
    BootPartitionFull,
    Damaged,
    Event,
    Judgement,
    KeepFailed,
    Retried,
    RolledBack,
    SnapshotTaken,
)
from trialboot.core.trial.execution.loader_handback import without_completed_actions
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry, Failure
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict
from trialboot.daemon.perform_actions import decide_and_perform, perform_remaining_actions

AT: Final = "2026-01-01T00:00:00Z"
NOW, LATER = BootId("boot-now"), BootId("boot-later")
GOOD, NEW, OTHER = (
    BootSetWithEntry(entry=EntryId(f"entry-{name}"), boot_set=boot_set(name))
    for name in ("good", "new", "other")
)
ARMED, OBSERVE = TrialSettings(armed=True), TrialSettings()


class PowerCutError(BaseException):
    """The machine lost its power."""


@dataclass
class World:
    """A host with its disk, loader, boot store and Node; it loses power after so many effects."""

    boot: BootId = NOW
    disk: str = ""
    held: str = ""
    """What this boot alone remembers, for the disk did not take it."""
    default: str = ""
    once: str = ""
    boot_store: set[str] = field(default_factory=set)
    desired: DesiredNodeState | None = None
    reboots: list[BootId] = field(default_factory=list)
    effects: int = 0
    power: int = -1
    """How many effects still happen; -1 is for ever."""
    broken: dict[str, TrialbootError] = field(default_factory=dict)
    """What each hand raises instead of doing its work."""

    def persist_decision(self, decision: Decision) -> None:
        self._effect("save")
        self.disk, self.held = json.dumps(to_json_value(decision)), ""

    def persist_decision_for_this_boot(self, decision: Decision) -> None:
        self._effect("hold")
        self.held = json.dumps(to_json_value(decision))

    def perform_pin_actions(self, actions: Sequence[Action]) -> None:
        # The pin worker reads them from the disk, so they must be the next ones there.
        assert tuple(actions) == self.stored().todo[: len(actions)]
        for action in actions:
            self._effect("pin")
            self._touch(action)

    def _touch(self, action: Action) -> None:
        match action:
            case Keep(kept, _):
                self.boot_store.add(kept.release)
            case PinKnownGood(kept) | Repair(kept):
                assert kept.release in self.boot_store, "only what is kept can be pinned"
                self.default = kept.release
            case SecureRollback(kept):
                assert kept.release in self.boot_store, "only what is kept can be booted"
                self.default, self.once = kept.release, ""
            case BootOnce(entry):
                self.once = entry
            case ForgetOnce():
                self.once = ""
            case Unpin():
                self.default = ""
            case Discard(kept):
                self.boot_store.discard(kept.release)
            case _:
                raise AssertionError(f"{action} is not the pin worker's")

    def set_desired_state(self, desired: DesiredNodeState) -> None:
        self._effect("set_desired_state")
        self.desired = desired

    def reboot(self, why: str) -> None:
        assert why
        self._effect("reboot")
        self.reboots.append(self.boot)

    def _effect(self, hand: str) -> None:
        if self.power == 0:
            raise PowerCutError(hand)
        if hand in self.broken:
            raise self.broken[hand]
        self.power -= 1
        self.effects += 1

    def stored(self) -> Decision:
        return parse_record(Decision, json.loads(self.held or self.disk))

    def restart(self) -> None:
        self.boot, self.held = LATER, ""

    def end(self) -> object:
        """Give everything that outlives a boot, but the count of reboots."""
        return self.stored(), self.default, self.once, frozenset(self.boot_store), self.desired


@dataclass(frozen=True)
class Case:
    trial: Trial
    event: Event
    policy: TrialSettings

    @property
    def todo(self) -> tuple[Action, ...]:
        return step(self.trial, self.event, self.policy).todo

    def world(self, power: int = -1) -> World:
        boot_store = (
            {NEW.boot_set.release, OTHER.boot_set.release} if self.trial.candidate else set()
        )
        if self.trial.pinned and self.trial.known_good:
            boot_store.add(self.trial.known_good.release)
        return World(
            disk=json.dumps(to_json_value(Decision(trial=self.trial))),
            once="left over",
            default="known-good" if self.trial.pinned else "",
            boot_store=boot_store,
            power=power,
        )

    def told(self, world: World) -> Decision:
        return decide_and_perform(self.trial, self.event, self.policy, world)


def parts(case: Case) -> tuple[Trial, Event, TrialSettings]:
    return case.trial, case.event, case.policy


def trials() -> Iterator[Trial]:
    """Give each phase as the machine leaves it, on what may run in it."""
    fresh = Trial(boot=NOW, running=GOOD)
    rest = flat_replace(fresh, known_good=GOOD.boot_set, pinned=True)
    mark = Failure(fingerprint=NEW.boot_set.fingerprint, release="6.1-new", why="no routes", at=AT)
    failed = flat_replace(rest, phase=Phase.CONDEMNED, candidate=NEW, condemned=(mark,))
    yield fresh
    yield rest
    yield flat_replace(rest, previous=OTHER.boot_set)
    yield replace(rest, condemned=(mark,))
    yield flat_replace(rest, phase=Phase.ARMED, candidate=NEW)
    yield flat_replace(rest, phase=Phase.ARMED, candidate=OTHER, condemned=(mark,))
    yield flat_replace(rest, phase=Phase.TRIAL, candidate=NEW, running=NEW)
    for phase in (Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED):
        yield flat_replace(failed, phase=phase)
    yield flat_replace(failed, phase=Phase.CONDEMNED, running=NEW)


def events() -> Iterator[Event]:
    for target in (GOOD, NEW, OTHER):
        yield SnapshotTaken(at=AT, wanted=target)
        for pending in (False, True):
            yield Booted(at=AT, boot=LATER, running=target, once_pending=pending)
    for outcome in Outcome:
        yield Judgement(at=AT, boot=NOW, verdict=Verdict(outcome=outcome, reasons=("because",)))
    yield KeepFailed(at=AT, boot=NOW, why="no room")
    yield Retried(at=AT)
    yield Damaged(at=AT, why=("modules.dep is gone",))
    fingerprint = OTHER.boot_set.fingerprint
    yield BootPartitionFull(at=AT, fingerprint=fingerprint, why="no room for the next kernel")


def cases() -> list[Case]:
    policies = (ARMED, OBSERVE, replace(ARMED, unsure_rolls_back=True))
    every = (Case(*parts) for parts in product(trials(), events(), policies))
    # Policies often decide the same: one case for one decision.
    decisions = {step(*parts(case)): case for case in every if case.todo}
    return list(decisions.values())


CASES: Final = cases()


def name_of(case: Case) -> str:
    words = "+".join(type(action).__name__ for action in case.todo)
    return f"{case.trial.phase}-{type(case.event).__name__}-{words}"


every_case = pytest.mark.parametrize("case", CASES, ids=name_of)


def cases_where(applies: Callable[[Case], bool]) -> pytest.MarkDecorator:
    chosen = [case for case in CASES if applies(case)]
    assert chosen
    return pytest.mark.parametrize("case", chosen, ids=name_of)


def test_generated_cases_cover_every_action() -> None:
    assert {type(action) for case in CASES for action in case.todo} == set(get_args(Action))


def test_generated_cases_cover_all_phases_and_action_triggering_events() -> None:
    assert {type(case.event) for case in CASES} == {
        *(Booted, BootPartitionFull, Damaged, Judgement, SnapshotTaken, KeepFailed)
    }
    assert {case.trial.phase for case in CASES} == set(Phase)


@every_case
def test_all_actions_are_performed_and_none_stays_pending(case: Case) -> None:
    world = case.world()
    decision = case.told(world)
    assert (
        decision == world.stored() == without_completed_actions(step(*parts(case)), len(case.todo))
    )
    assert len(world.reboots) == sum(isinstance(action, Reboot) for action in case.todo)


@every_case
def test_power_cut_before_decision_is_stored_changes_nothing(case: Case) -> None:
    world, before = case.world(power=0), case.world()
    with pytest.raises(PowerCutError):
        case.told(world)
    assert (world.end(), world.effects) == (before.end(), 0)


@every_case
def test_repeated_power_cuts_at_any_step_give_same_final_state(case: Case) -> None:
    whole = case.world()
    case.told(whole)
    for first, second in product(range(1, whole.effects), (*range(whole.effects), -1)):
        world = case.world(first)
        with pytest.raises(PowerCutError):
            case.told(world)
        reboots = list(world.reboots)
        world.boot, world.power = LATER, second
        with suppress(PowerCutError):
            perform_remaining_actions(world.stored(), world)
        world.power = -1
        assert perform_remaining_actions(world.stored(), world) == whole.stored()
        assert ends_as(world, whole, case)
        assert world.reboots == reboots, "a reboot that names the left boot was made again"


@pytest.mark.parametrize("power", [1, 2, 3, 4, 5])
def test_rollback_resumed_after_power_cut_sets_default_without_rebooting(power: int) -> None:
    blessed = flat_trial(
        boot=NOW, running=NEW, known_good=NEW.boot_set, previous=GOOD.boot_set, pinned=True
    )
    boot_store = {NEW.boot_set.release, GOOD.boot_set.release}
    world = World(default=NEW.boot_set.release, boot_store=boot_store, power=power)
    with pytest.raises(PowerCutError):
        decide_and_perform(blessed, RolledBack(at=AT, boot=NOW, why="it is slow"), ARMED, world)
    world.restart()
    world.power = -1
    perform_remaining_actions(world.stored(), world)
    assert (world.default, world.reboots) == (GOOD.boot_set.release, [])


def ends_as(cut: World, whole: World, case: Case) -> bool:
    """Compare what is left in a later boot: there, no reboot out of an earlier one is secured."""
    before = case.world()
    if (
        any(isinstance(action, SecureRollback) for action in case.todo)
        and cut.default == before.default
    ):
        whole = replace(whole, default=before.default, once=before.once)
    return cut.end() == whole.end()


@every_case
def test_daemon_crash_at_any_step_gives_same_final_state_and_reboot(case: Case) -> None:
    whole = case.world()
    case.told(whole)
    for power in range(1, whole.effects):
        world = case.world(power)
        with pytest.raises(PowerCutError):
            case.told(world)
        world.power = -1
        perform_remaining_actions(world.stored(), world)
        assert world.end() == whole.end()
        assert set(world.reboots) == set(whole.reboots)


HANDS: Final = {"pin": PIN_ACTIONS, "set_desired_state": (UpdateNode,), "reboot": (Reboot,)}


@pytest.mark.parametrize("hand", HANDS)
@every_case
def test_failed_action_stays_stored_and_is_completed_on_resume(case: Case, hand: str) -> None:
    concerned = [i for i, action in enumerate(case.todo) if isinstance(action, HANDS[hand])]
    whole = case.world()
    case.told(whole)
    world = case.world()
    world.broken[hand] = HostError("refused")
    if not concerned:
        assert case.told(world) == whole.stored()
        return
    if hand == "set_desired_state" and any(isinstance(action, Reboot) for action in case.todo):
        # A rollback is not kept back by what cannot be said before it.
        assert case.told(world) == whole.stored()
        assert world.reboots == whole.reboots
        return
    if any(isinstance(action, Repair | Discard) for action in case.todo):
        # The next snapshot, or run of the pin worker, sees to it again: it holds up no verdict.
        assert case.told(world) == whole.stored()
        return
    for _ in range(2):  # trying again while it is still broken is harmless
        with pytest.raises(HostError, match="refused"):
            case.told(world)
        first = concerned[0] - (hand == "reboot")  # what secures a reboot is part of it
        assert world.stored().todo == case.todo[first:]
        assert without_completed_actions(world.stored(), len(case.todo)) == whole.stored()
    world.broken.clear()
    assert perform_remaining_actions(world.stored(), world) == whole.stored()
    assert world.end() == whole.end()
    assert world.reboots == whole.reboots


@cases_where(lambda case: Unpin in map(type, case.todo))
def test_failed_unpin_does_not_block_verdict_and_is_retried(case: Case) -> None:
    world = case.world()
    world.broken["pin"] = NotGivenBackError("update-grub fails")
    held = case.told(world)
    assert (held.todo, held.trial.pinned) == ((), True), "and no record says otherwise"
    assert world.desired is not None
    assert not world.desired.cordoned
    assert "could not be given back" in world.desired.message
    world.broken.clear()
    later = decide_and_perform(held.trial, case.event, case.policy, world)
    assert (later.todo, later.trial.pinned, world.default) == ((), False, "")
    assert "own again" in later.trial.story[-1].text


def needs_no_disk(case: Case) -> bool:
    """Tell what a full disk must not hold up: the record before it leads to the same end."""
    kinds = {type(action) for action in case.todo if action != ForgetOnce(spent=True)}
    on_trial = step(*parts(case)).trial.phase is Phase.TRIAL
    forgets = {ForgetOnce} if isinstance(case.event, KeepFailed) else set()
    return Reboot in kinds or kinds <= {
        UpdateNode,
        *({ForgetOnce, Repair} if on_trial else forgets),
    }


@cases_where(lambda case: not needs_no_disk(case))
def test_decision_is_not_performed_if_saving_fails(case: Case) -> None:
    world, before = case.world(), case.world()
    world.broken["save"] = StoreError("the disk is full")
    with pytest.raises(StoreError, match="full"):
        case.told(world)
    assert (world.end(), world.effects, world.reboots) == (before.end(), 0, [])


@cases_where(needs_no_disk)
def test_full_disk_blocks_no_verdict_and_no_rollback(case: Case) -> None:
    whole, world = case.world(), case.world()
    case.told(whole)
    world.broken["save"] = StoreError("the disk is full")
    if Reboot in map(type, case.todo):  # it goes on even if memory takes no desired state
        world.broken["set_desired_state"] = world.broken["save"]
    assert case.told(world) == whole.stored() == world.stored()
    assert world.reboots == whole.reboots
    assert (world.default, world.once) == (whole.default, whole.once)
    world.restart()
    assert world.stored() == Decision(trial=case.trial), "the record is the one before"


def test_rollback_completes_if_disk_fills_up_midway() -> None:
    case = next(c for c in CASES if Reboot in map(type, c.todo))
    whole = case.world()
    case.told(whole)
    for power in range(whole.effects):
        world = case.world(power)
        with pytest.raises(PowerCutError):
            case.told(world)
        world.power, world.broken["save"] = -1, StoreError("the disk is full")
        perform_remaining_actions(world.stored(), world)
        # The daemon dies at an instant, and the disk is full for the next one.
        assert set(world.reboots) == (set() if power == 0 else {NOW})
        assert power == 0 or (world.default, world.once) == ("6.1-good", "")


def test_no_reboot_if_persistent_and_volatile_storage_both_fail() -> None:
    case = next(c for c in CASES if Reboot in map(type, c.todo))
    world = case.world()
    world.broken = dict.fromkeys(("save", "hold"), StoreError("nothing takes it"))
    with pytest.raises(StoreError):
        case.told(world)
    assert world.reboots == []


def test_consumed_one_shot_is_not_set_again_even_if_disk_is_full() -> None:
    case = next(c for c in CASES if BootOnce in map(type, c.todo))
    world = case.world(power=len(case.todo) + 1)  # all is done, and its rest not yet stored
    with pytest.raises(PowerCutError):
        case.told(world)
    assert world.once == NEW.entry
    world.boot, world.once, world.power = LATER, "", -1  # the loader has consumed it
    world.broken["save"] = StoreError("the disk is full")
    with pytest.raises(StoreError):
        perform_remaining_actions(world.stored(), world)
    assert world.once == ""


def test_no_op_event_causes_no_disk_write() -> None:
    trial = flat_trial(boot=NOW, running=GOOD, known_good=GOOD.boot_set, pinned=True)
    world = World(power=0)
    assert decide_and_perform(trial, SnapshotTaken(at=AT, wanted=GOOD), ARMED, world) == Decision(
        trial=trial
    )
    assert world.disk == ""


def test_reboot_decision_is_stored_before_rebooting() -> None:
    trial = flat_trial(
        boot=NOW,
        running=NEW,
        candidate=NEW,
        known_good=GOOD.boot_set,
        pinned=True,
        phase=Phase.TRIAL,
    )
    world = World(
        disk=json.dumps(to_json_value(Decision(trial=trial))), boot_store={GOOD.boot_set.release}
    )
    world.broken["reboot"] = HostError("an inhibitor holds it")
    worse = Judgement(at=AT, boot=NOW, verdict=Verdict(outcome=Outcome.WORSE, reasons=("gone",)))
    with pytest.raises(HostError, match="inhibitor"):
        decide_and_perform(trial, worse, ARMED, world)
    assert world.stored().trial.phase is Phase.CONDEMNED
    # Who takes it up again checks again that it ends on the known-good.
    assert world.stored().todo == (
        SecureRollback(GOOD.boot_set),
        Reboot("verdict worse: gone", NOW),
    )
    assert world.once == ""
    assert world.desired is not None
    assert world.desired.cordoned
