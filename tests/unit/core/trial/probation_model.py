"""Extends the model of a host by a probation: crashes, power cuts and a recall after a blessing.

The three laws of a probation are here. Every other law holds in these worlds too.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from tests.unit.core.trial.model import Model, Step
from tests.unit.core.trial.world import (
    AT,
    BEFORE,
    FIRST,
    GOOD,
    NOW,
    SETS,
    Decay,
    Family,
    Nature,
    Stage,
    World,
)
from trialboot.core.basic_host_facts import BootId
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.actions import Reboot
from trialboot.core.trial.events import Booted, Event, Recalled
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.state import (
    Decision,
    Trial,
    one_shot_for_probation,
    usable_previous_known_good,
)
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout

FAMILIES: Final = (Family.LIFE, Family.OTHERS, Family.WISHES, Family.FORGETS, Family.DRILL)
REPEATED: Final = 3
"""From this many on, ends without a shutdown are no longer a power cut alone."""
MOST_ENDS: Final = 8
"""A node whose probation has counted more is in a loop."""
NEXT_YEAR: Final = Timestamp("2027-01-01T00:00:00Z")
RECALL: Final = Recalled(at=AT, fingerprint=SETS[FIRST].fingerprint, why="it loses data")
OLD_PANIC: Final = BootEnd(
    boot=BootId("long ago"),
    found_in=BEFORE,
    at=AT,
    release=SETS[GOOD].release,
    how=BootEndKind.PANIC,
)


class ProbationModel(Model):
    """What can happen while FIRST, which has passed its trial, is on probation."""

    def roots(self) -> Iterator[Step]:
        for family in FAMILIES:
            world = self._installed(Nature.SOUND, Nature.WORSE, Trial(), one_entry=False)
            world = world._replace(family=family, probation=True)
            world = self._settled(self._settled(world)._replace(wanted=FIRST))
            world = self.calm(self.calm(self.start(world)))._replace(resets=0)
            for words, landmark in self._landmarks(world):
                yield f"{family.value}; {words}", landmark

    def _landmarks(self, blessed: World) -> Iterator[Step]:
        yield "first is blessed", blessed
        guarded = self._settled(blessed)
        yield "first is guarded", guarded
        displaced = self.calm(self.start(guarded._replace(decay=Decay.EARLY)))
        yield "first has crashed before any program ran", displaced
        yield "first has panicked once", self._settled(self.ended(guarded, BootEndKind.PANIC))
        if blessed.family is Family.LIFE:
            yield "the power was cut once", self._settled(self.ended(guarded, BootEndKind.UNKNOWN))
            crashy = self.ended(guarded._replace(crashed_before=True), BootEndKind.PANIC)
            yield (
                "the node panicked twice before the change, and once since",
                self._settled(crashy),
            )

    def _settled(self, world: World) -> World:
        for _ in range(3):
            world = self.calm(world)
        return world

    def reach(self, world: World, depth: int) -> int:
        return depth if world.family is Family.LIFE else depth - 1

    # --- what can happen

    def moves(self, world: World) -> Iterator[Step]:
        yield from super().moves(world)
        if world.running is None:
            return
        yield "a power cut that the next boot learns of", self.ended(world, BootEndKind.UNKNOWN)
        yield "a reboot in order", self.ended(world, BootEndKind.ORDERLY)
        if world.running == FIRST:
            yield "first panics", self.ended(world, BootEndKind.PANIC)
        if world.stage is not Stage.OPEN or world.drifted:  # a snapshot repairs the default first
            return
        if (
            one_shot_for_probation(self.trial(world))
            and world.default == GOOD
            and world.decay is Decay.NONE
        ):
            yield from ((str(decay), world._replace(decay=decay)) for decay in Decay)
        yield from self.tell(world, "a year has passed", replace(self.seen(world), at=NEXT_YEAR))
        yield from self.tell(world, "/boot is full", replace(self.seen(world), crowded=True))
        yield from self.tell(world, "the board recalls first", RECALL)

    def ended(self, world: World, how: BootEndKind) -> World:
        """End the running boot, and start the machine with the evidence of that."""
        boot = BEFORE if self.trial(world).boot == NOW else BootId("unseen")
        release = SETS[world.running or GOOD].release
        end = BootEnd(boot=boot, found_in=NOW, at=AT, release=release, how=how)
        return self.start(world)._replace(ends=(end,), crashed=world.crashed or end.is_crash)

    def _new_boot(self, world: World) -> World:
        resets = min(world.resets + 1, REPEATED)
        return super()._new_boot(world)._replace(ends=(), resets=resets)

    @staticmethod
    def nature(world: World, name: str) -> Nature:
        dies = name == FIRST and world.decay is Decay.EARLY and world.running != FIRST
        return Nature.DEAD if dies else Model.nature(world, name)

    def _started_as_grub_does(self, world: World) -> World:
        is_early = world.decay is Decay.EARLY
        return super()._started_as_grub_does(world._replace(running=None) if is_early else world)

    def booted(self, world: World) -> Booted:
        old = (OLD_PANIC, OLD_PANIC) if world.crashed_before else ()
        return replace(super().booted(world), ends=(*old, *world.ends))

    def tell(self, world: World, words: str, event: Event) -> list[Step]:
        """Pass on an event. The first law is demanded only as long as there is a guard."""
        is_lowered = not one_shot_for_probation(self.shelf.step(world, event)[0].trial)
        if world.decay is Decay.EARLY and is_lowered and world.running != GOOD:
            world = world._replace(decay=Decay.NONE)
        return super().tell(world, words, event)

    def calm(self, world: World) -> World:
        """Go on for one round; then first crashes if it decays, and a wanted reboot comes."""
        after = super().calm(world)
        trial = self.trial(after)
        is_endless = trial.probation is not None and trial.probation.abrupt_ends > MOST_ENDS
        if after != world or is_endless or not self.acts(after):
            return after
        if trial.wants_reboot:
            return self.ended(after, BootEndKind.ORDERLY)
        can_fail = (
            trial.probation
            and usable_previous_known_good(trial)
            and self.known_good(after) == FIRST
        )
        if can_fail and after.running == FIRST and after.decay is not Decay.NONE:
            return self.ended(
                after, BootEndKind.PANIC if after.decay is Decay.LATE else BootEndKind.UNKNOWN
            )
        return after

    # --- the laws

    def check_calm(self, world: World) -> None:
        super().check_calm(world)
        trial = self.trial(world)
        if world.decay is Decay.NONE or not self.acts(world) or world.running != FIRST:
            return
        is_stuck = (
            trial.probation
            and usable_previous_known_good(trial)
            and self.known_good(world) == FIRST
        )
        self.demand(not is_stuck, "loop: a node stays on a kernel that crashes in each boot")

    def _check(self, world: World, event: Event, decision: Decision) -> None:
        super()._check(world, event, decision)
        before, after = self.trial(world), decision.trial
        if isinstance(event, Recalled):
            reboots = any(isinstance(action, Reboot) for action in decision.todo)
            self.demand(not reboots and after.cordon == before.cordon, "a recall takes a node out")
        if not isinstance(event, Booted) or before.probation is None:
            return
        is_failed = after.probation is None and after.condemned != before.condemned
        is_alone = world.resets < REPEATED
        if not world.crashed:
            self.demand(not (is_failed and is_alone), "a power cut alone has failed a change")
            self.demand(
                not why_crashes_pause_rollout(after), "the fleet is held without proof of a crash"
            )
        if world.crashed_before and is_alone:
            is_blamed = is_failed or why_crashes_pause_rollout(after)
            self.demand(not is_blamed, "a node that crashed as often before blames the change")
