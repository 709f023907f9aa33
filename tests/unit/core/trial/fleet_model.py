"""The model of a host that asks others before it tries a candidate, cut anywhere in a reboot."""

from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from itertools import islice

from tests.unit.core.trial.model import Model, Step
from tests.unit.core.trial.model_menu import NAMES, menu_of
from tests.unit.core.trial.world import AT, ORDINARY, SETS, Ability, Family, Nature, World
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.rollout.armed_update import find_armed_update_if_pinned, is_awaiting_permission
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardUpdate,
    LastBoardAnswer,
    LastTakenTurn,
    OneShotAwaitingTurn,
    Permission,
)
from trialboot.core.rollout.boot_loader_at_shutdown import (
    must_restore_default,
    why_default_may_boot_something_else,
)
from trialboot.core.rollout.one_shot_permission import (
    defer_one_shot_until_turn,
    make_deferred_one_shot,
    should_keep_deferred_one_shot,
)
from trialboot.core.rollout.turn_at_shutdown import (
    OneShotAction,
    ShutdownFacts,
    decide_trial_at_shutdown,
    is_one_shot_for_update,
)
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.actions import Action, BootOnce, ForgetOnce
from trialboot.core.trial.events import FALLBACK, Booted, Event, RolledBack
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry

FAMILIES = (
    Family.LIFE,
    Family.DISK,
    Family.LOADER,
    Family.OTHERS,
    Family.UNLEARNED,
    Family.PERSON,
    Family.INCONCLUSIVE,
)
GO = Permission(answer=BoardAnswer.GO, why="its turn")
WAIT = Permission(answer=BoardAnswer.WAIT, why="another one tries it first")
CLAIMS = {
    name: LastTakenTurn(
        fingerprint=kept.fingerprint, update=BoardUpdate(parts=(name,), node_group=""), at=AT
    )
    for name, kept in SETS.items()
}


class FleetModel(Model):
    """What can happen where reboots need leave, or begin to, or do no longer."""

    def __init__(self) -> None:
        super().__init__()
        self._defaults = cache(self._judge_default)

    def roots(self) -> Iterator[Step]:
        for family in FAMILIES:
            yield from self._family(family)
        for first in ORDINARY:
            fresh = self._installed(first, Nature.SOUND, Trial(), one_entry=True)
            for words, world in self._life(fresh):
                yield f"first is {first}, second is sound, one menu entry; {words}", world

    def reach(self, world: World, depth: int) -> int:
        return depth if world.family is Family.LIFE else depth - 1

    def _life(self, world: World) -> Iterator[Step]:
        """Give the landmarks with a fleet, and those up to the first trial without one."""
        yield from super()._life(world._replace(seen=True))
        for words, landmark in islice(super()._life(world), 3):
            yield f"no fleet yet; {words}", landmark

    def _started(self, world: World) -> World:
        world = self.goes_down(world, permission=True)[-1][1]
        return self.start(world) if world.running is None else world

    def moves(self, world: World) -> Iterator[Step]:
        yield from super().moves(world)
        if world.running is None:
            return
        told = "the rollout board is deleted" if world.seen else "the rollout board is seen"
        yield told, world._replace(seen=not world.seen)
        if world.waiting and world.claim != world.waiting:
            yield "the record of what waits is lost", world._replace(waiting=None)
        yield from self.goes_down(world, permission=True)
        if world.seen:
            yield from self.goes_down(world, permission=False)

    # --- a reboot in order ----------------------------------------------------------------------

    def goes_down(self, world: World, *, permission: bool) -> list[Step]:
        """Reboot as systemd does it: ask, then take. The last step is the one without a cut."""
        told = f"a reboot {'with' if permission else 'without'} permission"
        restores, _ = self._defaults(world.stored, world.default, armed=world.armed)
        self.demand(world.armed or not restores, "a default is rewritten in observe mode")
        found = self._ask_and_take(world, told, permission=permission)  # restoring may fail
        # While actions remain, the model does not know which boot set our entry holds.
        is_settled = not self.shelf.decisions[world.stored].todo
        if restores and is_settled and world.drifted and world.loader is Ability.ALL:
            world = world._replace(default=self.default(world), drifted=False)
            told = f"{told}; the default is restored"
            found += self._ask_and_take(world, told, permission=permission)
        return found

    def _judge_default(self, stored: int, default: str | None, *, armed: bool) -> tuple[bool, str]:
        """Return whether a shutdown restores the default, and why it is not the known-good."""
        trial, menu = self.shelf.decisions[stored].trial, menu_of(default, None)
        restores = must_restore_default(trial, menu, armed=armed)
        return restores, why_default_may_boot_something_else(menu, trial.known_good)

    def _ask_and_take(self, world: World, told: str, *, permission: bool) -> list[Step]:
        decision = self.shelf.decisions[world.stored]
        candidate = find_armed_update_if_pinned(decision)
        found: list[Step] = []
        answer = None
        if candidate and world.armed and self.waits(world):
            answer = LastBoardAnswer(
                at=AT,
                permission=GO if permission else WAIT,
                fingerprint=candidate.boot_set.fingerprint,
            )
            if permission and world.full:
                answer = replace(answer, permission=WAIT)  # it cannot be remembered
            elif permission:
                world = world._replace(waiting=candidate.boot_set.kernel)
                found.append((f"{told}; what waits is on disk, then power cut", self.start(world)))
                world = world._replace(claim=candidate.boot_set.kernel)
                found.append((f"{told}; claimed, then power cut", self.start(world)))
        turn = decide_trial_at_shutdown(self._going_down(world, decision, candidate, answer))
        ours = world.once is None or is_one_shot_for_update(decision.trial, world.once)
        self.demand(ours or turn.move is OneShotAction.STAY, "somebody's one-shot is overwritten")
        if candidate and turn.move is OneShotAction.TAKE:
            found += self._take(world, told, candidate)
        elif candidate and turn.move is OneShotAction.TAKE_BACK:
            found += self._take_back(world, told, candidate)
        else:
            found.append((told, self._down(world, answer)))
        return found

    def _going_down(
        self,
        world: World,
        decision: Decision,
        candidate: BootSetWithEntry | None,
        answer: LastBoardAnswer | None,
    ) -> ShutdownFacts:
        entry = candidate.entry if candidate else EntryId("")
        _, against_default = self._defaults(world.stored, world.default, armed=world.armed)
        return ShutdownFacts(
            armed=world.armed,
            asks=world.seen,
            waits=self.waits(world),
            decision=decision,
            answer=answer,
            once=world.once,
            against_default=against_default,
            loads=SETS[self.loads(world, entry)].fingerprint
            if candidate
            else SETS["good"].fingerprint,
        )

    def _take(self, world: World, told: str, candidate: BootSetWithEntry) -> list[Step]:
        if world.loader is Ability.NOTHING:
            return [(f"{told}; the loader takes no write", self._down(world, None))]
        same = self.loads(world, candidate.entry) == candidate.boot_set.kernel
        self.demand(same, "one boot set has permission, and another one is booted")
        self.demand(not world.spent, "loop: a candidate that has failed is tried again")
        once = world._replace(once=candidate.entry, stray=False)
        taken = once._replace(waiting=None, spent=True)
        return [
            (f"{told}; one-shot set, then power cut", self.start(once)),
            (told, self.start(taken)),
        ]

    def _take_back(self, world: World, told: str, candidate: BootSetWithEntry) -> list[Step]:
        name = NAMES[make_deferred_one_shot(candidate).fingerprint]
        waiting = world if world.full else world._replace(waiting=name)
        found = [(f"{told}; it waits on disk, then power cut", self.start(waiting))]
        if world.loader is Ability.NOTHING:
            return [*found, (f"{told}; the loader takes no write", self.start(waiting))]
        return [*found, (told, self._down(waiting._replace(once=None, stray=False), None))]

    def _down(self, world: World, answer: LastBoardAnswer | None) -> World:
        """Start again after a reboot without permission, or one that had nothing to ask."""
        asked = answer is not None and answer.permission.is_granted
        ours = world.once is not None and is_one_shot_for_update(self.trial(world), world.once)
        held = not (world.seen and ours) or asked or world.loader is Ability.NOTHING
        self.demand(held or world.stray, "a candidate is booted by a reboot without permission")
        return self.start(world)

    # --- what is read ---------------------------------------------------------------------------

    def waits(self, world: World) -> bool:
        waiting = None
        if world.waiting:
            fingerprint = SETS[world.waiting].fingerprint
            waiting = OneShotAwaitingTurn(entry=EntryId(world.waiting), fingerprint=fingerprint)
        claim = CLAIMS[world.claim] if world.claim else None
        membership = BoardMembership(seen=world.seen, last_turn=claim)
        return is_awaiting_permission(self.trial(world), waiting, membership, asks=world.seen)

    def is_pending(self, world: World) -> bool:
        return world.once is not None or self.waits(world)

    def once(self, world: World) -> BootSetWithEntry | None:
        found = super().once(world)
        return found or (self.trial(world).candidate if self.waits(world) else None)

    def booted(self, world: World) -> Booted:
        event = super().booted(world)
        if not self.waits(world):
            return event
        return replace(event, once_pending=True, once=self.trial(world).candidate, instead="")

    # --- what is written ------------------------------------------------------------------------

    def _pinned(self, world: World, action: Action) -> World:
        trial = self.trial(world)
        if not should_keep_deferred_one_shot(trial):
            world = world._replace(waiting=None)
        match action:
            case BootOnce() if waiting := defer_one_shot_until_turn(trial, asks=world.seen):
                world = world._replace(once=None, stray=False, tried=False, spent=False)
                return world._replace(waiting=NAMES[waiting.fingerprint])
            case BootOnce():
                world = world._replace(waiting=None, tried=False, spent=False)
            case ForgetOnce(spent=False):
                world = world._replace(waiting=None)
        return super()._pinned(world, action)

    def start(self, world: World) -> World:
        return super().start(world)._replace(tried=self._is_tried(world))

    def _by_hand(self, world: World) -> Iterator[Step]:
        for words, after in super()._by_hand(world):
            yield words, after._replace(tried=self._is_tried(world))

    def _others(self, world: World) -> Iterator[Step]:
        for words, after in super()._others(world):
            # What somebody has taken from the loader counts as tried, as without a fleet.
            tried = world.tried if after.once == world.once else self._is_tried(world)
            yield words, after._replace(tried=tried)

    def _is_tried(self, world: World) -> bool:
        """Tell whether the candidate's one-shot is gone after the next start, however it goes."""
        ours = world.once is not None and is_one_shot_for_update(self.trial(world), world.once)
        return world.tried or ours

    # --- what must never be ---------------------------------------------------------------------

    def _check_tried(self, world: World, event: Event, decision: Decision) -> None:
        super()._check_tried(world, event, decision)
        failed = (self.trial(world).phase, decision.trial.phase) == (Phase.ARMED, Phase.CONDEMNED)
        could_not = isinstance(event, Booted) and event.instead == FALLBACK
        tried = world.tried or could_not or isinstance(event, RolledBack)
        # Without a fleet and without its record nobody can know that it waits.
        is_known = world.seen or world.waiting is not None
        self.demand(tried or not failed or not is_known, "condemned for waiting")

    def _check_somebodys(self, world: World, event: Event, decision: Decision) -> None:
        if isinstance(event, Booted) and self.waits(world):
            return  # theirs is in the loader, and ours is not: both can be booted
        super()._check_somebodys(world, event, decision)
