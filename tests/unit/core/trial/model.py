"""What can happen to the model of a host, at every instant: the explorer follows it.

The model has the effects of the workers. For their decisions it calls the product's own rules.
"""

import json
from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from itertools import product

from tests.unit.core.trial.faults import worse_by
from tests.unit.core.trial.laws import Laws
from tests.unit.core.trial.model_menu import NAMES, menu_of
from tests.unit.core.trial.samples import words as words_of
from tests.unit.core.trial.world import (
    AFTER_PAUSE,
    AT,
    BEFORE,
    COMES_UP,
    CROWDS,
    DAMAGE,
    DAMAGED,
    FIRST,
    GO_ALONE,
    GONE,
    GOOD,
    MAYBE,
    NO_ROOM,
    NOW,
    ORDINARY,
    PROGRAMS,
    SECOND,
    SETS,
    SYNCED,
    VERDICTS,
    Ability,
    Cordon,
    Family,
    Nature,
    Outage,
    Stage,
    Start,
    World,
    bare,
    policy_of,
)
from trialboot.cluster import cordon
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import (
    BootStoreError,
    LoaderError,
    NotGivenBackError,
    TrialbootError,
)
from trialboot.core.rollout.one_shot_permission import may_clean_up_consumed_one_shot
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
    FALLBACK,
    PICKED,
    Allowed,
    Blessed,
    Booted,
    DrillCalledOff,
    DrillWanted,
    Event,
    Held,
    Judgement,
    KeepFailed,
    Released,
    Retried,
    RolledBack,
    SnapshotTaken,
)
from trialboot.core.trial.execution.action_order import (
    event_if_decidable_at_once,
    is_boot_store_failure,
    may_execute_unsaved_decision,
    must_store_decision_again,
    next_action_batch,
    skip_failed_action_if_allowed,
)
from trialboot.core.trial.execution.armed_mode import (
    PendingRebootAction,
    decide_whether_to_reboot,
    keep_one_shot_deletion_if_skipped,
    may_run_pin_worker,
)
from trialboot.core.trial.execution.known_good_pinning import (
    boot_sets_to_keep,
    next_pin_worker_batch,
    unmounted_partition_error,
)
from trialboot.core.trial.execution.rollback_check import why_reboot_may_not_load_known_good
from trialboot.core.trial.queries.boot_marker_evidence import (
    PredictedBoot,
    why_default_unconfirmed_at_shutdown,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.probation import INCIDENTS
from trialboot.core.trial.state_machine.transitions import IllegalMoveError
from trialboot.core.trial.state_types import BootSetWithEntry, DrillFault
from trialboot.core.update.update import Update
from trialboot.core.verdict import Verdict

Step = tuple[str, World]
_DRILL = "a drill"
LOST = "it is not mounted"
OWNERSHIP = json.dumps({"by": "trialboot", "boot": NOW, "at": AT, "reason": ""})


class Model(Laws):
    """What can happen to a world, power cuts and all."""

    def __init__(self) -> None:
        super().__init__()
        self._boots = cache(self._started_as_grub_does)
        self._needed = cache(self._needed_in_boot_store)
        self._skipped = cache(self._skipped_by_daemon)
        self._why_no_rollback = cache(
            lambda default, once, good: why_reboot_may_not_load_known_good(
                menu_of(default, once), SETS[good], ()
            )
        )

    def roots(self) -> Iterator[Step]:
        """Give the landmarks of ordinary lives: accidents are looked for around each of them."""
        for first, second, one_entry in product(
            Nature, (Nature.SOUND, Nature.WORSE), (False, True)
        ):
            menu = "one menu entry" if one_entry else "a menu entry each"
            told = f"first is {first}, second is {second}, {menu}"
            fresh = self._installed(first, second, Trial(), one_entry=one_entry)
            for words, world in self._life(fresh):
                yield f"{told}; {words}", world
            if second is Nature.WORSE and not one_entry:
                strict = fresh._replace(cordons=True)
                for words, world in self._life(strict):
                    yield f"{told}; cordoned at rest; {words}", world
        for family in Family:
            if family is not Family.LIFE:
                yield from self._family(family)
        lost = Trial(report_only="the record is damaged")
        damaged = self._installed(Nature.WORSE, Nature.SOUND, lost, one_entry=False)
        yield "first is worse; the record was lost", damaged

    def reach(self, world: World, depth: int) -> int:
        """Tell how far a world is followed: each accident of a family counts double."""
        ordinary = world.family is Family.LIFE and world.first in ORDINARY
        return depth if ordinary else depth - 2

    def _family(self, family: Family) -> Iterator[Step]:
        for first in Nature:
            told = f"first is {first}, second is worse; {family.value}"
            fresh = self._installed(first, Nature.WORSE, Trial(), one_entry=False)
            fresh = fresh._replace(family=family, unlearned=family is Family.UNLEARNED)
            for words, world in self._life(fresh):
                yield f"{told}; {words}", world

    def _installed(self, first: Nature, second: Nature, trial: Trial, *, one_entry: bool) -> World:
        return World(first, second, one_entry, stored=self.shelf.number(Decision(trial=trial)))

    def _life(self, world: World) -> Iterator[Step]:
        yield "installed", world
        for _ in range(2):
            world = self.calm(world)
        yield "the known-good is earned", world
        if world.family is Family.DRILL:
            ready = self.calm(self.want_drill(world)[-1][1])
            yield "a drill is ready", ready
            yield "the host has failed, and is back", self.start(ready)
        if world.family is Family.CUT_OFF:
            ready = self.calm(self.want_drill(world)[-1][1])
            cut_off = self.start(ready)
            yield "the host has lost its network", cut_off
            yield "that boot is known", self.calm(cut_off)
        world = self.calm(world._replace(wanted=FIRST))
        yield "first is armed", world
        world = self._started(world)
        world = self.daemon(world)[-1][1]
        yield "the machine was restarted", world
        yield from self._outages(world)
        for _ in range(6):
            world = self.calm(world)
        yield "the trial is over", world
        yield from self._second_trial(world)
        if self.nature(world, FIRST) is Nature.SOUND:
            world = self._started(self.calm(world._replace(wanted=SECOND)))
            yield "another trial, with a known-good before the known-good", self.calm(world)
        elif self.trial(world).condemned:
            newer = self._started(self.calm(world._replace(wanted=SECOND)))
            yield "another trial, after one that has failed", self.calm(newer)
        if world.family is Family.CNI and self.nature(world, FIRST) is Nature.WORSE:
            yield from self._second_life(world)

    def _second_trial(self, world: World) -> Iterator[Step]:
        """Yield the landmarks of a second trial, if the first has ended inconclusively."""
        if world.family not in {Family.INCONCLUSIVE, Family.DISK}:
            return
        for _, armed in self._pause_ends(world)[-1:]:
            yield "first is armed again", armed
            world = self.daemon(self._started(armed))[-1][1]
            yield "the machine was restarted for the second trial", world
            for _ in range(6):
                world = self.calm(world)
            yield "the second trial is over", world

    def _pause_ends(self, world: World) -> list[Step]:
        # A snapshot repairs a default that has drifted before it decides anything else.
        if world.drifted or not any(failed.in_doubt for failed in self.trial(world).condemned):
            return []
        event = replace(self.seen(world), at=AFTER_PAUSE)
        steps = self.tell(world, "the pause is over", event)
        if any(failed.is_shared for failed in self.trial(world).condemned):
            judged = self._with_verdict(world, VERDICTS[Outcome.SOUND])
            steps += self.tell(judged, "the pause is over, after a sound verdict", event)
        return steps

    def _with_verdict(self, world: World, verdict: Verdict | None) -> World:
        """Put a verdict into the record for one step. The model's records keep none."""
        decision = self.shelf.decisions[world.stored]
        judged = replace(decision, trial=replace(decision.trial, judged=verdict))
        return world._replace(stored=self.shelf.number(judged))

    def _outages(self, on_trial: World) -> Iterator[Step]:
        """Yield the landmarks of a trial during each outage, up to the known-good's verdict."""
        if on_trial.family is not Family.OUTAGE:
            return
        for outage in (Outage.CLUSTER, Outage.NODE):
            world = self.judged(on_trial._replace(outage=outage), Outcome.WORSE)[-1][1]
            for _ in range(2):
                world = self.daemon(world)[-1][1]
            yield f"{outage}, and the known-good runs", world
            yield f"{outage}, also for the known-good", self.judged(world, Outcome.WORSE)[-1][1]

    def _second_life(self, world: World) -> Iterator[Step]:
        """Have what failed tried once more with other programs, and never with the first again."""
        for programs in PROGRAMS[::-1]:
            world = self.cured(world._replace(cni=programs))[-1][1]
            yield f"the CNI has {programs}, which the kernel takes", world
            world = self._started(self.calm(world))
            yield "the machine was restarted again", world
            for _ in range(6):
                world = self.calm(world)
            yield f"all is over with {programs}", world

    def _started(self, world: World) -> World:
        """Start the machine, and cycle its power where it hangs."""
        world = self.start(world)
        return self.start(world) if world.running is None else world

    # --- what can happen ----------------------------------------------------------------------

    def moves(self, world: World) -> Iterator[Step]:
        yield from self._by_hand(world)
        if world.running is None:
            yield "somebody cycles the power", self.start(world)
            return
        yield "power cut", self.start(world)
        yield from self.accidents(world)
        if world.stage is not Stage.OPEN:
            if world.stage is Stage.BOOT:
                unknown = Unknown("unread")
                pending = world.once is not None
                yield from self.tell(
                    world,
                    "the boot set that runs cannot be told",
                    replace(self.booted(world), running=unknown, once_pending=pending),
                )
            if world.stage is Stage.FINISH:
                yield from self.packages(world)
                yield self._flip(world)
            yield from self.daemon(world)
            return
        yield "the daemon is started again", self.restarted(world)
        if self.trial(world).running is None:
            yield from self.tell(world, "the daemon learns what runs", self.booted(world))
        yield from self.look(world)
        yield from self._pause_ends(world)
        unreadable = SnapshotTaken(at=AT, wanted=Unknown("unread"))
        yield from self.tell(world, "seen: unknown", unreadable)
        for outcome in self.verdicts(world):
            yield from self.judged(world, outcome)
        self._check_late(world)
        yield from self.tell(world, "packages damage the known-good", DAMAGE)
        for name, event in CROWDS.items():
            yield from self.tell(world, f"packages lack the room of {name}", event)
        yield from self.operator(world)
        yield from self.packages(world)

    def accidents(self, world: World) -> Iterator[Step]:  # noqa: C901, PLR0912, PLR0915  a case each
        match world.family:
            case Family.DISK:
                told = "room is made on the disk" if world.full else "the disk fills up"
                yield told, world._replace(full=not world.full)
            case Family.LOADER:
                for ability in set(Ability) - {world.loader}:
                    told = f"the loader takes {ability.value} now"
                    yield told, world._replace(loader=ability)
            case Family.BOOT_STORE:
                yield from self._damages(world)
            case Family.OTHERS:
                yield from self._others(world)
            case Family.WISHES if world.stage is Stage.OPEN:
                yield from self._desired_states(world)
            case Family.DRILL | Family.CUT_OFF:
                yield from self._drills(world)
            case Family.FORGETS:
                yield from self._forgets(world)
            case Family.UPDATES:
                yield "an offline update has the next boot", self._updated(world)
            case Family.CNI:
                yield from self._programs(world) if world.stage is Stage.OPEN else ()
            case Family.UNLEARNED if not world.unlearned:
                yield "the contract is lost", world._replace(unlearned=True)
            case Family.PERSON:
                yield from self._person(world)
            case Family.LOST:
                yield from self._reboots_in_order(world)
            case Family.OUTAGE:
                yield from ((str(outage), world._replace(outage=outage)) for outage in Outage)
            case Family.INCONCLUSIVE if world.stage is Stage.OPEN:
                late = replace(VERDICTS[Outcome.WORSE], in_doubt=True)
                yield from self.tell(world, "a timeout", Judgement(at=AT, boot=NOW, verdict=late))
            case (
                Family.LIFE
                | Family.STICKY
                | Family.WISHES
                | Family.UNLEARNED
                | Family.INCONCLUSIVE
            ):
                return

    def _reboots_in_order(self, world: World) -> Iterator[Step]:
        """Have the last look at the boot loader taken; a power cut takes none."""
        if not world.full:
            yield "the disk fills up", world._replace(full=True)
        if self.is_lost(world) or world.once is None or world.default is None:
            return
        looked = world._replace(behind=None if world.full else world.default)
        yield "a reboot in order", self.start(looked)
        edited = looked._replace(default=None, wanted=FIRST, drifted=True)
        yield "the same, and somebody edits the default by another system", self.start(edited)

    def _person(self, world: World) -> Iterator[Step]:
        """Let a person cordon and drain the node: kubectl changes nothing where it is cordoned."""
        theirs = Cordon.THEIRS if world.node is Cordon.NONE else world.node
        yield "a person drains the node", world._replace(node=theirs, drained=True)
        if world.drained:
            free = world._replace(node=Cordon.NONE, drained=False)
            yield "a person uncordons it", self.delivered(free)
        yield "the daemon looks at the Node object", self.delivered(world)

    @staticmethod
    def delivered(world: World) -> World:
        """Write the cordon that the trial desired states, as the node worker does."""
        if world.family is not Family.PERSON:
            return world
        desired = DesiredNodeState(
            cordoned=world.cordoned, reason="", message="", condition="", boot=NOW, at=AT
        )
        ownership = {cordon.OWNERSHIP: OWNERSHIP} if world.node is Cordon.OURS else {}
        spec = {} if world.node is Cordon.NONE else {"unschedulable": True}
        node = {"metadata": {"resourceVersion": "1", "annotations": ownership}, "spec": spec}
        patch = cordon.decide_cordon_patch(node, desired, NOW, drained=world.drained)
        if patch is None:
            return world
        is_cordoned = patch.get("spec", spec).get("unschedulable")
        has_receipt = patch["metadata"]["annotations"][cordon.OWNERSHIP] is not None
        after = Cordon.OURS if has_receipt else Cordon.THEIRS
        return world._replace(node=after if is_cordoned else Cordon.NONE)

    @staticmethod
    def _forgets(world: World) -> Iterator[Step]:
        """Let the firmware lose variables: the one-shot, or what tells that it was booted."""
        if world.once is not None or not world.traceless:
            lost = world._replace(once=None, traceless=True)
            yield "the firmware loses its variables", lost

    def _updated(self, world: World) -> World:
        """Start the machine, and once more after the update that ran in between."""
        comes_up = world.once and self.nature(world, self.loads(world, world.once)) in COMES_UP
        if world.once and not comes_up:
            return self.start(world)
        return self.start(world._replace(once=None))._replace(updated=True)

    def _drills(self, world: World) -> Iterator[Step]:
        told = "runs again" if world.idle else "does not run"
        yield f"what makes a drill fail {told}", world._replace(idle=not world.idle)
        if world.stage is Stage.OPEN:
            yield from self.want_drill(world)
            off = DrillCalledOff(at=AT, why="no")
            yield from self.tell(world, "the operator wants no drill", off)

    def want_drill(self, world: World) -> list[Step]:
        """Have the operator want a drill, after a sound verdict if one can be."""
        sound = world.running is not None and self.nature(world, world.running) is Nature.SOUND
        judged = self._with_verdict(world, VERDICTS[Outcome.SOUND] if sound else None)
        judged_world = judged._replace(failed=False, rebooted=world.rebooted - {_DRILL})
        failure = DrillFault.NETWORK if world.family is Family.CUT_OFF else DrillFault.PANIC
        event = DrillWanted(at=AT, boot=NOW, failure=failure)
        if self.shelf.step(judged_world, event)[0].trial == self.trial(judged):
            return [("no drill can be made", world)]
        return self.tell(judged_world, "the operator wants a drill", event)

    def _programs(self, world: World) -> Iterator[Step]:
        """Let the CNI get other programs, and a rehearsal see how a kernel takes them."""
        for programs in PROGRAMS:
            if programs != world.cni:
                yield f"the CNI gets {programs}", world._replace(cni=programs)
        yield from self.cured(world)

    def cured(self, world: World) -> list[Step]:
        """Tell that the wanted kernel takes the CNI's programs, which may be a mistake."""
        name, event = world.wanted, self.seen(world)
        update = Update(parts=(name,), dependencies=(f"programs {world.cni}",))
        assert isinstance(event.wanted, BootSetWithEntry)
        event = replace(event, wanted=replace(event.wanted, update=update))
        helps = len(self.shelf.step(world, event)[0].trial.condemned) < len(
            self.trial(world).condemned
        )
        told = f"a rehearsal of {name} takes the {world.cni}"
        after = world._replace(cured=world.cni) if helps and name == FIRST else world
        return self.tell(after, told, event)

    def _desired_states(self, world: World) -> Iterator[Step]:
        """Let the operator have a word of their own. Who rolls back has this node in hand."""
        held, freed = Held(at=AT, why="not now"), Released(at=AT)
        yield from self.tell(world, "the operator holds updates", held)
        yield from self.tell(world, "the operator releases them", freed)
        yield from self.tell(world, "the operator says go-alone", GO_ALONE)
        by = Start.HAND if world.by is Start.ONCE else world.by
        ours = world._replace(rebooted=frozenset(), by=by)
        back = RolledBack(at=AT, boot=NOW, why="it is slow")
        yield from self.tell(ours, "the operator rolls back", back)
        if world.running and self.nature(world, world.running) is not Nature.LATE:
            blessed = Blessed(at=AT, boot=NOW, why="I looked")
            yield from self.tell(ours, "the operator blesses", blessed)

    @staticmethod
    def _damages(world: World) -> Iterator[Step]:
        for name in sorted(world.boot_store - world.damaged):
            told = f"the kept files of {name} are damaged"
            yield told, world._replace(damaged=world.damaged | {name})

    def _others(self, world: World) -> Iterator[Step]:
        """Let a postinst or an administrator set default and one-shot (grub-set-default)."""
        for name in SETS:
            told = f"somebody makes {name} the loader's default"
            drifted = world.drifted or world.default is not None
            yield told, world._replace(default=None, wanted=name, drifted=drifted)
            told = f"somebody has {name} booted once"
            yield told, world._replace(once=self.entry(world, name), stray=True)
        if world.once:
            yield "somebody takes the one-shot back", world._replace(once=None, stray=False)

    def look(self, world: World) -> list[Step]:
        """Tell what a snapshot finds: first that the default is lost, then what is wanted."""
        trial = self.trial(world)
        is_seen = trial.pinned and not self.is_lost(world)
        lost = is_seen and world.default != self.default(world)
        found = self.tell(world, "the default is lost", DAMAGE) if lost else []
        world = found[-1][1]._replace(drifted=False) if found else world
        return [*found[:-1], *self.tell(world, f"seen: {world.wanted}", self.seen(world))]

    def daemon(self, world: World) -> list[Step]:
        """Let the daemon do its next step after its start."""
        if world.stage is not Stage.FINISH:
            return self.tell(world, f"booted: {world.running}", self.booted(world))
        found = self.perform(world, "the daemon finishes the rest", Stage.BOOT)
        left = found[-1][1]
        if left.stage is not Stage.FINISH or left.running is None:
            return found
        policy = policy_of(left._replace(armed=self.acts(left)))
        event = event_if_decidable_at_once(
            self.shelf.decisions[left.stored], self.booted(left), policy
        )
        told = self.tell(left, f"booted: {left.running}", event) if event else found[-1:]
        return [*found[:-1], *told]

    def judged(self, world: World, outcome: Outcome) -> list[Step]:
        verdict = VERDICTS[outcome]
        if world.family is Family.CNI and world.running == FIRST and outcome is Outcome.WORSE:
            verdict = replace(verdict, refused_programs=world.cni)
        if world.family is Family.OUTAGE and outcome is Outcome.WORSE:
            verdict = self._worse_in_outage(world)
        if outcome is Outcome.SOUND:
            world = world._replace(unlearned=False)
        event = Judgement(at=AT, boot=NOW, verdict=verdict)
        if world.family is Family.OUTAGE:
            world = self._with_victim(world, event)
        outcomes = self.tell(world, f"judged {outcome} on {world.running}", event)
        after = outcomes[-1][1]
        knows = self.trial(after).running is not None
        if outcome is Outcome.SOUND and knows and after.running == self.known_good(after):
            hindered = after.full or after.loader is not Ability.ALL
            free = not after.cordoned or not self.acts(after) or hindered
            self.demand(free, "the known-good is proven sound and the node stays cordoned")
        return outcomes

    def _worse_in_outage(self, world: World) -> Verdict:
        """Return a verdict that names the outage, and the boot set's own fault if it has one."""
        name, outage = world.running or GOOD, world.outage
        has_own = outage is Outage.NONE or self.nature(world, name) is Nature.WORSE
        faults = [f"{name} is broken"] * has_own + [str(outage)] * (outage is not Outage.NONE)
        return worse_by(*faults, elsewhere=outage is Outage.CLUSTER and not has_own)

    def _with_victim(self, world: World, event: Judgement) -> World:
        """Record whether a verdict rolls a boot set back only because of an outage."""
        phases = (self.trial(world).phase, self.shelf.step(world, event)[0].trial.phase)
        if phases != (Phase.TRIAL, Phase.CONDEMNED):
            return world
        is_victim = event.verdict.reasons == (str(world.outage),)
        return world._replace(victim=(world.running or GOOD, world.outage) if is_victim else None)

    def operator(self, world: World) -> Iterator[Step]:
        # Who says so of a stranded node has it in hand.
        stranded = self.trial(world).phase is Phase.STRANDED
        by = Start.HAND if stranded and world.by is Start.ONCE else world.by
        retried = world._replace(rebooted=frozenset(), by=by, cured="", tries=0, victim=None)
        yield from self.tell(retried, "the operator says retry", Retried(at=AT))
        if self.trial(world).refused:
            yield from self.tell(world, "the operator says allow", Allowed(at=AT))
        yield self._flip(world)

    @staticmethod
    def _flip(world: World) -> Step:
        mode = "observe" if world.armed else "arm"
        # Who gives a trial up has it in hand: nothing else need end it.
        by = Start.HAND if world.by is Start.ONCE or world.lost else world.by
        return f"the operator says {mode}", world._replace(armed=not world.armed, by=by)

    def packages(self, world: World) -> Iterator[Step]:
        for name in SETS:
            if name != world.wanted:
                tries = 0 if self.trial(world).loses_once else world.tries
                yield (
                    f"packages: the host now wants {name}",
                    world._replace(wanted=name, tries=tries),
                )
        if world.wanted == SECOND:
            told = "complete" if world.lacking else "without a module"
            yield f"packages: {SECOND} is {told}", world._replace(lacking=not world.lacking)

    def _by_hand(self, world: World) -> Iterator[Step]:
        there = {world.wanted, world.default or world.wanted} if world.one_entry else set(SETS)
        for name in sorted(there):
            if self.nature(world, name) in COMES_UP:
                picked = world.once is not None and name == world.default
                after = self._new_boot(world)._replace(
                    running=name,
                    by=Start.HAND,
                    once=None,
                    stray=False,
                    instead=PICKED if picked else world.instead,
                    tried=world.tried or (world.once is not None and not picked),
                    # What a full disk could not condemn, a human may have tried again.
                    rebooted=frozenset() if world.full else world.rebooted,
                )
                yield f"the operator boots {name} from the menu", self.restarted(after)

    # --- power --------------------------------------------------------------------------------

    def start(self, world: World) -> World:
        """Start the machine, which most steps do with a world that others had started before."""
        return self._boots(world)

    def _started_as_grub_does(self, world: World) -> World:
        """Boot what the loader chooses; a boot set that dies is started over."""
        world = self._new_boot(world)
        if self._fails_on_purpose(world):
            failed = world._replace(once=None, failed=True)
            if world.family is not Family.CUT_OFF:
                return self.start(failed)
            return self.restarted(failed._replace(running=GOOD, by=Start.LEFT_OVER, lost=True))
        chosen, by = world.default or world.wanted, Start.DEFAULT
        instead = world.instead
        if world.once:
            tried = self.loads(world, world.once)
            nature = self.nature(world, tried)
            world = self._tried(world, nature)
            instead = FALLBACK if nature is Nature.MISSING and world.default else instead
            if nature in COMES_UP or nature is Nature.HUNG:
                chosen, by = tried, self._by(world)
        elif world.drifted:
            by = Start.HAND
        comes = self.nature(world, chosen) in COMES_UP
        hangs = by is not Start.DEFAULT
        self.demand(
            comes or hangs or world.default is None,
            "unbootable: the loader's default does not come up",
        )
        running = chosen if comes else None
        return self.restarted(
            world._replace(running=running, by=by, once=None, stray=False, instead=instead)
        )

    def _tried(self, world: World, nature: Nature) -> World:
        """Count how often a firmware that loses traces has a boot set start that dies."""
        if world.family not in {Family.FORGETS, Family.UPDATES}:
            return world
        # After a power cut the rest of a decision may set it again.
        is_settled = not self.shelf.decisions[world.stored].todo
        tries = world.tries + (nature is Nature.DEAD and is_settled and not world.stray)
        most = INCIDENTS + 1 if world.probation else 2  # one start may leave no trace
        self.demand(tries <= most, "loop: a boot set that dies is started again and again")
        return world._replace(tried=True, tries=tries)

    def _fails_on_purpose(self, world: World) -> bool:
        """Tell whether the one-shot boots what a drill makes fail, which happens once."""
        drill = self.trial(world).drill
        is_there = drill is not None and world.once == drill.entry and not world.stray
        return is_there and world.armed and not (world.failed or world.idle)

    def _by(self, world: World) -> Start:
        if world.stray:
            return Start.HAND
        return Start.ONCE if self.trial(world).phase is Phase.ARMED else Start.LEFT_OVER

    def _new_boot(self, world: World) -> World:
        """Let the boot be over: what was only held in memory is lost."""
        known = world.stored if world.disk == SYNCED else world.disk
        if world.family is Family.LOST:
            marked = {BEFORE} if world.marked else set()
            world = world._replace(marked=frozenset(marked if world.full else {*marked, NOW}))
        return world._replace(stored=self.shelf.left(known), disk=SYNCED, lost=False)

    def restarted(self, world: World) -> World:
        """Start the daemon, in this boot or a new one."""
        rest = self.shelf.decisions[world.stored].todo
        return world._replace(stage=Stage.FINISH if rest else Stage.BOOT)

    # --- decide, store, perform ---------------------------------------------------------------

    def tell(self, world: World, words: str, event: Event) -> list[Step]:
        """Tell the machine an event: what becomes of it, cut anywhere; the last one is not cut."""
        try:
            decision, stored = self.shelf.step(world, event)
        except IllegalMoveError as error:
            self.demand(False, f"the table of moves has no {error}")
            return [(words, world)]
        self._check(world, event, decision)
        if stored == world.stored or (decision.trial == self.trial(world) and not decision.todo):
            return self.perform(world, words, Stage.OPEN)  # nothing to remember
        if world.full and not may_execute_unsaved_decision(self.shelf.decisions[stored], event):
            told = f"{words}; the disk is full, and nothing is done"
            # A boot that could not be told of is told again: nothing else is heard before.
            return [
                (told, world if isinstance(event, Booted) else world._replace(stage=Stage.OPEN))
            ]
        world = self._count_second_trials(world, event, decision.trial)
        return self.perform(self._stored(world, stored), words, Stage.OPEN)

    @staticmethod
    def _stored(world: World, stored: int) -> World:
        """Remember a decision: on disk, or where that is full in memory."""
        if not world.full:
            return world._replace(stored=stored, disk=SYNCED)
        return world._replace(
            stored=stored, disk=world.stored if world.disk == SYNCED else world.disk
        )

    def perform(self, world: World, words: str, then: Stage) -> list[Step]:
        """Perform what is stored; every durable effect may be the last before the power goes."""
        decision = self.shelf.decisions[world.stored]
        found = self._interrupted(world, f"{words}; stored, then") if decision.todo else []
        if world.stage is Stage.FINISH and world.full and must_store_decision_again(decision):
            return [*found, (f"{words}; the disk is full", world)]
        return [*found, *self._rest(world, words, then)]

    def _rest(self, world: World, words: str, then: Stage) -> list[Step]:
        todo = self.shelf.decisions[world.stored].todo
        if not todo:
            return [(words, world._replace(stage=then))]
        if skipped := self._skipped(world.stored, armed=world.armed):
            lags = world.lags or any(isinstance(a, PinKnownGood) for a in todo[:skipped])
            world = world._replace(lags=lags)
            rest = keep_one_shot_deletion_if_skipped(self.shelf.decisions[world.stored], skipped)
            if rest is None:
                return self._remembered(world, words, then, skipped=skipped)
            if world.full:
                return [(f"{words}; the disk is full", world._replace(stage=Stage.FINISH))]
            world = self._stored(world, self.shelf.number(rest))
        return self._next_action(world, words, then)

    def _next_action(self, world: World, words: str, then: Stage) -> list[Step]:
        todo = self.shelf.decisions[world.stored].todo
        found: list[Step] = []
        if why := self._refusal(world, todo[0]):
            decision, refusal = self.shelf.decisions[world.stored], BootStoreError(why)
            if skip_failed_action_if_allowed(decision, refusal) or not is_boot_store_failure(
                decision, refusal
            ):
                return self._failed(world, words, then, refusal)
            found = self._unkept(world, f"{words}; {why} {words_of(todo[0])}", then)
            if why in {GONE, DAMAGED}:
                return found
        error_of = self._unreached if self.is_lost(world) else self._error
        if error := error_of(world, todo[0]):
            return [*found, *self._failed(world, words, then, error)]
        done = self._done(world, todo[0])
        found += self._interrupted(done, f"{words}; {words_of(todo[0])} done, then")
        if isinstance(todo[0], SecureRollback):
            return [*found, *self._go_back(done, words, then, todo[1])]
        return [*found, *self._remembered(done, words, then)]

    def _skipped_by_daemon(self, stored: int, *, armed: bool) -> int:
        """Return how many actions are skipped: in observe mode, or since their boot has ended."""
        decision = self.shelf.decisions[stored]
        batch, stays = next_action_batch(decision.todo, NOW), bool(decision.trial.delayed_handback)
        may_pin = may_run_pin_worker(batch.pins, armed=armed, stays_pinned=stays)
        is_performed = may_pin if batch.pins else batch.then
        return 0 if is_performed else batch.size

    def _remembered(
        self, world: World, words: str, then: Stage, *, skipped: int = 0
    ) -> list[Step]:
        """Store what is left after an action, or after those skipped, and go on with it."""
        action = words_of(self.shelf.decisions[world.stored].todo[0])
        told = f"{words}; {action} {'skipped' if skipped else 'done'}, then"
        saved = self._saved(world, skipped or 1)
        if world.full and not may_execute_unsaved_decision(self.shelf.decisions[saved.stored]):
            return [(f"{told} the disk is full", world._replace(stage=Stage.FINISH))]
        world = saved
        found = self._interrupted(world, f"{told} its rest stored, then")
        return [*found, *self._rest(world, words, then)]

    def _failed(self, world: World, words: str, then: Stage, error: TrialbootError) -> list[Step]:
        decision = self.shelf.decisions[world.stored]
        if rest := skip_failed_action_if_allowed(decision, error):
            left = self._stored(world, self.shelf.number(bare(rest)))
            return self._rest(left, words, then)
        told = f"{words}; {words_of(decision.todo[0])} fails: {error}"
        return [(told, world._replace(stage=Stage.FINISH))]

    def _go_back(self, world: World, words: str, then: Stage, reboot: Action) -> list[Step]:
        """Reboot, what was secured for it is stored together with it."""
        done = self._do(world, reboot)
        saved = self._saved(done, 2)
        if self._reboots(world, reboot):
            told = f"{words}; {words_of(reboot)} done, then"
            found = [(f"{told} down before that is stored", self.start(done))]
            return [*found, (f"{words}; REBOOT", self.start(saved))]
        return [*self._interrupted(saved, words), (words, saved._replace(stage=then))]

    @staticmethod
    def _reboots(world: World, action: Action) -> bool:
        gate = decide_whether_to_reboot(
            stopping=False, armed=world.armed, armed_on_disk=world.armed
        )
        return (
            next_action_batch((action,), NOW).then is not None and gate is PendingRebootAction.OPEN
        )

    def _done(self, world: World, action: Action) -> World:
        done, needed = self._do(world, action), self._needed(world.stored)
        return done if needed is None else self._forgotten(done, needed)

    def _needed_in_boot_store(self, stored: int) -> frozenset[str] | None:
        """Return the boot sets that stay, if the next action is the pin worker's last one."""
        decision = self.shelf.decisions[stored]
        if len(next_pin_worker_batch(decision)) != 1:
            return None
        return frozenset(NAMES[each] for each in boot_sets_to_keep(decision.trial))

    def _refusal(self, world: World, action: Action) -> str:
        """Say why the boot store may refuse an action: it must where the files are gone."""
        if self.is_lost(world) and isinstance(
            unmounted_partition_error(action, LOST), BootStoreError
        ):
            return GONE
        match action:
            case Keep(boot_set=boot_set, entry=entry) if (
                boot_set.kernel not in world.boot_store - world.damaged
            ):
                return NO_ROOM if self.loads(world, entry) == boot_set.kernel else GONE
            case PinKnownGood(boot_set=boot_set) if (
                boot_set.kernel != world.default and not self._is_leaving(world)
            ):
                return MAYBE
            case Repair(boot_set=b) if b.kernel not in world.boot_store:  # its `Keep` was skipped
                return "" if self.loads(world, self.entry(world, b.kernel)) == b.kernel else GONE
            case PinKnownGood(boot_set=b) | Repair(boot_set=b) | SecureRollback(boot_set=b):
                return DAMAGED if b.kernel in world.damaged else ""
            case _:
                return ""

    def _is_leaving(self, world: World) -> bool:
        """Return whether a `SecureRollback` follows: the boot store refuses both, or neither."""
        return any(isinstance(a, SecureRollback) for a in self.shelf.decisions[world.stored].todo)

    def _unreached(self, world: World, action: Action) -> TrialbootError | None:
        """Say what fails without the boot loader's files: all but to leave by what was seen."""
        if not isinstance(action, PIN_ACTIONS):
            return self._error(world, action)
        if refusal := unmounted_partition_error(action, LOST):
            return refusal
        behind = world.behind and SETS[world.behind].fingerprint
        foretold = PredictedBoot(boot=BEFORE, entry=EntryId(FIRST), once=True, behind=behind)
        why = why_default_unconfirmed_at_shutdown(
            foretold, self.trial(world).known_good, NOW, world.marked
        )
        return LoaderError(why) if why else None

    def _error(self, world: World, action: Action) -> TrialbootError | None:
        """Say what else fails: a loader that takes no write."""
        if isinstance(action, SecureRollback):
            good = action.boot_set.kernel
            why = self._why_no_rollback(*self._secured(world, good), good)
            return LoaderError(why) if why else None
        if world.loader is Ability.ALL or not isinstance(action, PIN_ACTIONS):
            return None
        after = self._pinned(world, action)
        fails = after.default != world.default or (
            world.loader is Ability.NOTHING and after.once != world.once
        )
        refused = NotGivenBackError if isinstance(action, Unpin) else LoaderError
        return refused("the loader takes no write") if fails else None

    @staticmethod
    def _secured(world: World, good: str) -> tuple[str | None, EntryId | None]:
        """Return default and one-shot after the writes of `SecureRollback` that succeed."""
        default = good if world.loader is Ability.ALL else world.default
        return default, world.once if world.loader is Ability.NOTHING else None

    def _unkept(self, world: World, words: str, then: Stage) -> list[Step]:
        """Let the boot store refuse: what the machine says to it replaces what was to be done."""
        event = KeepFailed(at=AT, boot=NOW, why="refused")
        decision, stored = self.shelf.step(world, event)
        self._check(world, event, decision)
        # The daemon stores nothing where nothing has changed: the same would be tried for ever.
        self.demand(decision.trial != self.trial(world), "what cannot be kept stays to be done")
        if world.full and not may_execute_unsaved_decision(self.shelf.decisions[stored], event):
            told = f"{words}; the disk is full"
            return [(told, world._replace(stage=Stage.FINISH))]
        if decision.trial.phase is Phase.CONDEMNED and world.running == self.known_good(world):
            world = world._replace(lags=world.default != world.running)
        return self.perform(self._stored(world, stored), words, then)

    def _forgotten(self, world: World, needed: frozenset[str]) -> World:
        """Drop all other boot sets from the boot store, as the pin worker does last."""
        boot_store = world.boot_store & (
            needed | {world.default}
        )  # the boot store looks at the entry, too
        whole = world.default is None or world.default in needed or bool(world.damaged)
        self.demand(whole or world.lags, "lost: the record does not name the loader's default")
        return world._replace(boot_store=boot_store, damaged=world.damaged & boot_store)

    def _saved(self, world: World, done: int) -> World:
        """Store what is left, as the daemon does after each action."""
        return self._stored(world, self.shelf.rest(world.stored, done))

    def _interrupted(self, world: World, words: str) -> list[Step]:
        return [
            (f"{words} power cut", self.start(world)),
            (f"{words} the daemon dies", self.restarted(world)),
        ]

    def _do(self, world: World, action: Action) -> World:
        match action:
            case UpdateNode(desired=desired):
                return self.delivered(world._replace(cordoned=desired.cordoned))
            case Reboot():
                return self._reboot(world) if self._reboots(world, action) else world
            case _ if self.is_lost(world):
                return world  # nothing can be written
            case Keep() | PinKnownGood() | BootOnce():
                self.demand(world.disk == SYNCED, "lost: armed or pinned without a record")
                return self._pinned(world, action)
            case _:
                return self._pinned(world, action)

    def _pinned(self, world: World, action: Action) -> World:
        after = world
        match action:
            case Keep(boot_set=boot_set):
                name = boot_set.kernel
                after = world._replace(
                    boot_store=world.boot_store | {name}, damaged=world.damaged - {name}
                )
            case PinKnownGood(boot_set=boot_set) | Repair(boot_set=boot_set):
                after = world._replace(default=boot_set.kernel, drifted=False, lags=False)
                # A repair keeps the host's files if the boot store has none.
                kept = {boot_set.kernel} if isinstance(action, Repair) else set()
                after = after._replace(boot_store=world.boot_store | kept)
            case SecureRollback(boot_set=boot_set):
                default, once = self._secured(world, boot_set.kernel)
                after = world._replace(default=default, drifted=False, once=once, stray=False)
            case BootOnce(entry=entry):
                # What earlier boots have left is cleared with it.
                after = world._replace(
                    once=entry,
                    stray=False,
                    traceless=False,
                    tried=False,
                    updated=False,
                    instead="",
                    behind=None,
                    marked=frozenset(),
                )
            case ForgetOnce(spent=spent):
                deletes = not spent or may_clean_up_consumed_one_shot(
                    menu_of(world.default, world.once)
                )
                after = world._replace(once=None, stray=False) if deletes else world
            case Unpin():
                after = world._replace(default=None, lags=False)
            case Discard(boot_set=boot_set):
                left = world.boot_store - ({boot_set.kernel} - {world.default})
                after = world._replace(boot_store=left, damaged=world.damaged & left)
            case _:
                raise AssertionError(f"{action} is not the pin worker's")
        return after

    def _reboot(self, world: World) -> World:
        name = world.running or GOOD
        if world.family is Family.CNI and name == FIRST:
            name = f"{name} with {world.cured or world.cni}"
        if world.lost:
            name = _DRILL
        self.demand(
            name not in world.rebooted, f"loop: a second automatic reboot because of {name}"
        )
        good = self.known_good(world)
        checked = world.default is not None and world.default == good and world.once is None
        checked |= self.is_lost(world) and world.drifted  # nobody can know
        whole = world.drifted or world.default in world.boot_store - world.damaged
        self.demand(checked and whole, "unbootable: a reboot into what was not checked")
        return world._replace(rebooted=world.rebooted | {name})

    # --- calm

    def calm(self, world: World) -> World:
        """Go on for one round without accidents: the daemon works, every set shows its nature."""
        if world.outage is not Outage.NONE:
            world = world._replace(outage=Outage.NONE)
        dies = world.running and self.nature(world, world.running) is Nature.LATE
        late = dies and self.acts(world) and world.default is not None  # else it is the host's own
        if world.stage is not Stage.OPEN:
            after = self.daemon(world)[-1][1]
            return self.start(after) if late and after == world else after
        world = self.look(world)[-1][1]
        if late:
            return self.start(world)
        if world.stage is not Stage.OPEN:
            return world
        if self.trial(world).running is None:
            world = self.tell(world, "booted", self.booted(world))[-1][1]
        if world.stage is not Stage.OPEN:
            return world
        if dies:
            return world
        return self.judged(world, Outcome(self.nature(world, world.running or GOOD)))[-1][1]
