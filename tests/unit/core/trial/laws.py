"""The laws that the model of a host is held against: what must never be, what calm leaves."""

from collections.abc import Iterator
from typing import Final

from tests.unit.core.trial.model_menu import NAMES
from tests.unit.core.trial.samples import todo_of
from tests.unit.core.trial.world import (
    AFTER_PAUSE,
    AT,
    BEFORE,
    FIRST,
    GO_ALONE,
    GOOD,
    JUDGED,
    KNOWN_GOOD_ENTRY,
    LACKS,
    NOW,
    SECOND,
    SETS,
    STUCK,
    TOP,
    VERDICTS,
    WAITS,
    Ability,
    Cordon,
    Family,
    Nature,
    Outage,
    Shelf,
    Stage,
    Start,
    World,
    gives_back,
)
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import (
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
from trialboot.core.trial.events import (
    FALLBACK,
    PICKED,
    Blessed,
    Booted,
    Event,
    Judgement,
    KeepFailed,
    Recalled,
    Retried,
    RolledBack,
    SnapshotTaken,
)
from trialboot.core.trial.state import (
    Decision,
    Trial,
    desired_loader_state,
    is_exempt_from_permission,
    one_shot_for_probation,
)
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry
from trialboot.core.update.update import Update

LATE: Final = tuple(Judgement(at=AT, boot=BEFORE, verdict=v) for v in VERDICTS.values())


def _has_rehearsal(event: SnapshotTaken) -> bool:
    update = event.wanted.update if isinstance(event.wanted, BootSetWithEntry) else None
    return bool(update and update.dependencies)


def _may_go_back(trial: Trial, event: Event) -> bool:
    """Return whether an event may make the previous known-good the known-good again."""
    on_probation = trial.probation is not None and isinstance(event, Booted | SnapshotTaken)
    return on_probation or isinstance(event, RolledBack | Recalled)


class Laws:
    """Every happening is held against these."""

    def __init__(self) -> None:
        self.shelf = Shelf()
        self.broken: list[str] = []
        """The laws that were broken since the explorer last looked."""

    def demand(self, holds: bool, law: str) -> None:
        if not holds:
            self.broken.append(law)

    # --- the truth

    def trial(self, world: World) -> Trial:
        return self.shelf.decisions[world.stored].trial

    def acts(self, world: World) -> bool:
        """Tell whether anything but reports may be done."""
        return world.armed and not self.trial(world).report_only

    def known_good(self, world: World) -> str | None:
        good = self.trial(world).known_good
        return good.kernel if good else None

    def default(self, world: World) -> str | None:
        """Return the boot set that the record names as the loader's default."""
        trial = self.trial(world)
        default = desired_loader_state(trial).default
        return default.kernel if default and trial.pinned else None

    @staticmethod
    def nature(world: World, name: str) -> Nature:
        if world.lost and name == world.running:
            return Nature.WORSE
        found = {GOOD: Nature.SOUND, FIRST: world.first, SECOND: world.second}[name]
        # Without a baseline nobody can tell whether the network of a trial is whole.
        is_unjudged = world.unlearned and world.by is Start.ONCE and name == world.running
        return Nature.UNSURE if is_unjudged and found in JUDGED else found

    @staticmethod
    def entry(world: World, name: str) -> EntryId:
        return TOP if world.one_entry else EntryId(name)

    @staticmethod
    def loads(world: World, entry: EntryId) -> str:
        if entry == KNOWN_GOOD_ENTRY:
            return world.default or world.wanted
        return world.wanted if entry == TOP else str(entry)

    def booted(self, world: World) -> Booted:
        """Tell what the readers find: a boot set whose files were overwritten is not known."""
        name = world.running or GOOD
        kept = name in world.boot_store
        running: BootSetWithEntry | Unknown
        is_unseen = self.is_lost(world) and world.behind is None
        if is_unseen or (not kept and self.loads(world, self.entry(world, name)) != name):
            running = Unknown("its files are gone")
        else:
            running = BootSetWithEntry(entry=self.entry(world, name), boot_set=SETS[name])
        return Booted(
            at=AT,
            boot=NOW,
            running=running,
            once_pending=world.once is not None and not self.is_lost(world),
            once=self.once(world),
            instead=world.instead,
            unproven="the variable is gone" if world.traceless else "",
            needed_by="an offline update" if world.updated else "",
            failed_at=AT if world.failed else "",
            failed=NOW if world.lost else None,
        )

    def seen(self, world: World) -> SnapshotTaken:
        if self.is_lost(world):
            return SnapshotTaken(at=AT, wanted=Unknown("it is not mounted"), once=self.once(world))
        wanted = BootSetWithEntry(
            entry=self.entry(world, world.wanted),
            boot_set=SETS[world.wanted],
            objections=LACKS if self.lacks(world) else (),
            obstacles=STUCK if world.family is Family.STICKY else WAITS * world.unlearned,
            update=Update(parts=(world.wanted,)) if world.family is Family.CNI else None,
        )
        return SnapshotTaken(at=AT, wanted=wanted, once=self.once(world))

    def once(self, world: World) -> BootSetWithEntry | Unknown | None:
        if self.is_lost(world):
            return Unknown("it is not mounted")
        if world.once is None:
            return None
        return BootSetWithEntry(entry=world.once, boot_set=SETS[self.loads(world, world.once)])

    def is_pending(self, world: World) -> bool:
        """Tell whether some reboot will try what is armed."""
        return world.once is not None

    @staticmethod
    def lacks(world: World) -> bool:
        return world.lacking and world.wanted == SECOND

    def verdicts(self, world: World) -> Iterator[Outcome]:
        """Give what can be found on this boot: also a known-good's network may break one day."""
        name = world.running or GOOD
        if world.outage is not Outage.NONE:
            yield Outcome.WORSE
            return
        if self.nature(world, name) in JUDGED:
            yield Outcome(self.nature(world, name))
        if name == self.known_good(world) or name == GOOD:
            yield Outcome.WORSE
            yield Outcome.UNSURE
        if world.lost:
            yield Outcome.SOUND

    @staticmethod
    def is_lost(world: World) -> bool:
        """Tell whether this boot can neither read nor write what the boot loader reads."""
        return world.family is Family.LOST and world.running == FIRST

    # --- what is decided

    def _check(self, world: World, event: Event, decision: Decision) -> None:
        before, after = self.trial(world), decision.trial
        if not self.acts(world):
            keeps = (PinKnownGood, Repair) if after.delayed_handback else ()
            harmless = all(gives_back(x) or isinstance(x, keeps) for x in decision.todo)
            self.demand(harmless, f"observe mode, and yet: {todo_of(decision)}")
        if isinstance(event, KeepFailed):
            self._check_unkept(world, after, decision)
        elif after.known_good != before.known_good:
            sound = isinstance(event, Judgement) and event.verdict.outcome is Outcome.SOUND
            runs = after.known_good == SETS[world.running or ""]
            earned = (sound or isinstance(event, Blessed)) and runs
            back = _may_go_back(before, event) and after.known_good == before.previous
            self.demand(
                earned or back, "a boot set became the known-good, and neither verdict nor word"
            )
        self._check_tried(world, event, decision)
        self._check_drill(event, before, after)
        self._check_alone(event, before, decision)
        if (before.phase, after.phase) == (Phase.ARMED, Phase.TRIAL) and world.by is Start.HAND:
            own = before.candidate is None or after.candidate is None or world.one_entry
            own = own or after.candidate == before.replaced  # booted once, and then by hand
            same = own or after.candidate.entry == before.candidate.entry  # type: ignore[union-attr]
            self.demand(same, "what a human picked is on trial")
        if isinstance(event, Judgement):
            self._check_cordon(world, before, decision)
        if (
            isinstance(event, SnapshotTaken)
            and isinstance(event.wanted, BootSetWithEntry)
            and before.running
        ):
            armed = after.phase is Phase.ARMED
            self.demand(not (after.hold and armed), "armed although the operator holds updates")
        self._check_somebodys(world, event, decision)
        self._check_todo(world, event, decision)
        self._check_repair(world, before, decision)
        self._check_given_up(decision)

    def _check_inconclusive_failure(
        self, world: World, event: Event, before: Trial, after: Trial
    ) -> None:
        """Check that proof is final, and that an inconclusive failure is not."""
        known = {failed.fingerprint for failed in before.condemned}
        inconclusive = {failed.fingerprint for failed in after.condemned if failed.in_doubt}
        match event:
            case RolledBack() | Recalled():
                self.demand(inconclusive <= known, "the operator's word is inconclusive")
            case Judgement(verdict=verdict) if verdict == VERDICTS[Outcome.WORSE]:
                self.demand(inconclusive <= known, "a clear failure is inconclusive")
            case SnapshotTaken(wanted=BootSetWithEntry(boot_set=wanted)) if (
                event.at == AFTER_PAUSE
            ):
                is_free = before.phase in AT_REST and before.running and not before.probation
                waits = is_free and before.pinned and wanted.fingerprint in inconclusive
                shared = {each.fingerprint for each in before.condemned if each.is_shared}
                if wanted.fingerprint in shared and before.judged is None:
                    self.demand(
                        not (is_free and before.pinned) or wanted.fingerprint in inconclusive,
                        "a second trial is spent while the known-good may still have the fault",
                    )
                else:
                    self.demand(
                        not (waits and self.acts(world)),
                        "an inconclusive failure gets no second trial",
                    )

    def _count_second_trials(self, world: World, event: Event, after: Trial) -> World:
        """Allow a failed boot set one more trial and rollback, and never a third."""
        before = self.trial(world)
        is_blessing = (
            isinstance(event, Judgement | Blessed) and after.known_good != before.known_good
        )
        failed = {each.fingerprint for each in after.condemned}
        for each in (each for each in before.condemned if each.fingerprint not in failed):
            name = NAMES[each.fingerprint]
            if isinstance(event, SnapshotTaken) and _has_rehearsal(event):
                refuses = name == FIRST and world.first is Nature.WORSE
                self.demand(refuses, "cured, and its kernel had refused no programs")
            elif isinstance(event, SnapshotTaken):
                is_due = each.in_doubt and event.at != AT
                self.demand(is_due, "loop: tried again after a clear failure, or without a pause")
                self.demand(name not in world.repeated, "loop: a third trial")
                world = world._replace(repeated=world.repeated | {name})
            if each.in_doubt:
                others = frozenset(one for one in world.rebooted if not one.startswith(name))
                world = world._replace(rebooted=others, tries=0, victim=None)
        starts_over = is_blessing or isinstance(event, Retried)
        return world._replace(repeated=frozenset()) if starts_over else world

    def _check_alone(self, event: Event, before: Trial, decision: Decision) -> None:
        """Have the word go-alone hold for one candidate, until that is tried."""
        after = decision.trial
        self.demand(
            after.alone is None or is_exempt_from_permission(after),
            "the word outlives its candidate",
        )
        failed = {each.fingerprint for each in after.condemned}
        self.demand(after.alone not in failed, "what failed here goes alone once more")
        if event == GO_ALONE:
            same = (before.phase, before.candidate) == (after.phase, after.candidate)
            self.demand(
                same and not decision.todo, "the word does more than spare it the permission"
            )
        elif after.alone:
            kept = before.alone == after.alone and before.phase is Phase.ARMED
            self.demand(kept, "a candidate goes alone without a word")

    def _check_drill(self, event: Event, before: Trial, after: Trial) -> None:
        """Have a drill condemn nothing, and end with the first boot that is known."""
        if before.drill is None:
            return
        blamed = after.condemned != before.condemned and not isinstance(event, Retried)
        self.demand(not blamed, "condemned because of a drill")
        known = isinstance(event, Booted) and isinstance(event.running, BootSetWithEntry)
        begun = before.drill.boot == NOW
        begun = begun or (after.drill is not None and after.drill.cut_off == NOW)
        self.demand(not known or begun or not after.drill, "loop: a drill that does not end")
        is_damaged = isinstance(event, KeepFailed) and before.probation is not None
        kept = after.known_good == before.known_good or is_damaged
        self.demand(kept, "lost: a drill has changed the known-good")

    def _check_tried(self, world: World, event: Event, decision: Decision) -> None:
        before, after = self.trial(world), decision.trial
        self._check_inconclusive_failure(world, event, before, after)
        failed = (before.phase, after.phase) == (Phase.ARMED, Phase.CONDEMNED)
        if failed and not isinstance(event, RolledBack) and after.known_good == before.known_good:
            tried = world.once is None or world.stray or world.instead == FALLBACK
            self.demand(
                tried and before.candidate is not None, "condemned, and it was not even tried"
            )
            self.demand(world.instead != PICKED, "condemned for what a human picked")
            known = world.tried or world.instead == FALLBACK
            proven = known or world.family not in {Family.FORGETS, Family.UPDATES}
            self.demand(proven, "condemned without proof that it was started")

    def _check_unkept(self, world: World, after: Trial, decision: Decision) -> None:
        """A boot set was not kept: the record goes back to what the loader has, and no further."""
        before = self.trial(world)
        if before.phase is Phase.CONDEMNED:
            further = after.known_good in {before.known_good, before.previous}
            self.demand(further, "lost: not secured, and another known-good out of nowhere")
            return
        pinned = after.known_good.kernel if after.known_good and after.pinned else None
        named = pinned == world.default or world.drifted or bool(world.damaged)
        self.demand(named, "lost: not kept, and the record names what is not pinned")
        self.demand(after.candidate is None, "not kept, and still a candidate")
        told = after.boot == NOW
        self.demand(after.phase is Phase.STEADY or not told, f"not kept, and yet {after.phase}")
        harmless = all(gives_back(action) for action in decision.todo)
        self.demand(harmless, f"not kept, and yet: {todo_of(decision)}")

    def _check_somebodys(self, world: World, event: Event, decision: Decision) -> None:
        """Have what somebody else boots once left alone, and never taken for ours."""
        before, after = self.trial(world), decision.trial
        match event:
            case SnapshotTaken(once=BootSetWithEntry()) if self.is_somebodys(world):
                touched = any(isinstance(a, BootOnce | ForgetOnce) for a in decision.todo)
                self.demand(not touched, "somebody's one-shot is taken back or overwritten")
                armed = after.phase is Phase.ARMED and before.running is not None
                unknown = isinstance(event.wanted, Unknown)
                self.demand(unknown or not armed, "armed beside somebody's one-shot")
            case Judgement(verdict=verdict) if verdict.outcome is Outcome.SOUND:
                forgot = ForgetOnce() in decision.todo
                self.demand(not forgot, "a sound verdict takes a one-shot back that still waits")
            case Booted(running=BootSetWithEntry() as runs) if self.is_somebodys(world):
                past = runs.boot_set == before.known_good and before.candidate is not None
                waits = after.phase is Phase.ARMED and before.boot != NOW and self.acts(world)
                self.demand(not (past and waits), "loop: somebody's one-shot is taken for ours")

    def is_somebodys(self, world: World) -> bool:
        """Tell whether the one-shot leads to nothing of ours, and to nothing condemned."""
        if not (world.stray and world.once):
            return False
        trial, led = self.trial(world), self.loads(world, world.once)
        armed = (trial.candidate, trial.replaced) if trial.phase is Phase.ARMED else ()
        ours = [target for target in armed if target is not None]
        entries = {self.entry(world, world.wanted), *(target.entry for target in ours)}
        names = {world.wanted, self.known_good(world), *(c.boot_set.kernel for c in ours)}
        marked = {mark.fingerprint for mark in trial.condemned}
        theirs = world.once not in entries and led not in names
        return theirs and SETS[led].fingerprint not in marked

    def _check_cordon(self, world: World, before: Trial, decision: Decision) -> None:
        cordons = any(isinstance(a, UpdateNode) and a.desired.cordoned for a in decision.todo)
        obeyed = not cordons or world.cordons or before.phase not in AT_REST
        self.demand(obeyed, "a verdict at rest cordons, against the policy")
        self._check_control(world, before, decision.trial)

    def _check_control(self, world: World, before: Trial, after: Trial) -> None:
        """Check what a verdict on the known-good makes of the trial that failed before it."""
        is_compared = before.phase is Phase.CONDEMNED and after.phase is not Phase.CONDEMNED
        if world.family is not Family.OUTAGE or not is_compared or not after.condemned:
            return
        assert before.candidate
        failed = before.candidate.boot_set
        is_shared = any(c.is_shared for c in after.condemned if c.release == failed.release)
        if world.victim == (failed.kernel, world.outage):
            self.demand(is_shared, "a change is blamed for a fault that the known-good shares")
            is_free = world.outage is not Outage.CLUSTER or not after.cordon
            self.demand(is_free, "a fault of the cluster leaves a working node cordoned")
        else:
            self.demand(not is_shared, "a change is excused for a fault of its own")
        self.demand(world.outage is not Outage.NODE or after.cordon, "a broken node is uncordoned")

    def _check_late(self, world: World) -> None:
        """Let the verdict on an earlier boot come in now: it must move nothing."""
        for event in LATE:
            decision, _ = self.shelf.step(world, event)
            same = decision == Decision(trial=self.trial(world))
            self.demand(same, "a verdict on another boot has moved something")

    def _check_todo(self, world: World, event: Event, decision: Decision) -> None:
        before = self.trial(world)
        kept, after = world.boot_store, decision.trial
        touched = False
        for action in decision.todo:
            match action:
                case Keep(boot_set=boot_set):
                    clean = not touched or bool(world.damaged)
                    self.demand(clean, "the loader is touched before all is kept")
                    kept |= {boot_set.kernel}
                case PinKnownGood(boot_set=boot_set):
                    self.demand(boot_set.kernel in kept, "a pin on what was never kept")
                    self.demand(
                        boot_set == desired_loader_state(after).default,
                        "a pin on what is not the known-good",
                    )
                    touched |= world.default != boot_set.kernel
                case SecureRollback(boot_set=boot_set):
                    back = boot_set == after.known_good and boot_set.kernel in kept
                    self.demand(back, "lost: back to what is not kept, or not the known-good")
                case BootOnce(entry=entry):
                    known = before.running is not None
                    self.demand(known, "loop: a one-shot under what may have consumed it")
                    self._check_once(world, entry, decision)
                    touched = True
                case Reboot(leaving=leaving):
                    self._check_reboot(world, event, decision)
                    self.demand(leaving == NOW, "a reboot that leaves another boot")
                case ForgetOnce() | Unpin() | UpdateNode() | Repair() | Discard():
                    touched |= isinstance(action, ForgetOnce | Unpin)

    def _check_repair(self, world: World, before: Trial, decision: Decision) -> None:
        repaired = [action.boot_set for action in decision.todo if isinstance(action, Repair)]
        other = world.default is None or world.family is Family.BOOT_STORE  # until the next look
        there = set(SETS) if other or world.lags else {world.default}
        good = all(
            b == desired_loader_state(before).default and b.kernel in there for b in repaired
        )
        self.demand(good, "what is repaired is not the pinned known-good")

    def _check_given_up(self, decision: Decision) -> None:
        after = decision.trial
        candidate = after.candidate.boot_set if after.candidate else None
        named = {after.known_good, after.previous, candidate}
        running = after.running.boot_set if after.running else None
        given = {action.boot_set for action in decision.todo if isinstance(action, Discard)}
        self.demand(not given & named, "lost: what the record names is given up")
        self.demand(running not in given, "lost: what runs is given up")
        self.demand(not given or after.phase in AT_REST, "lost: given up while a trial is on")

    def _check_once(self, world: World, entry: EntryId, decision: Decision) -> None:
        trial = decision.trial
        tried = SETS[self.loads(world, entry)].fingerprint
        refused = {c.fingerprint for c in trial.condemned}
        self.demand(tried not in refused, "a condemned boot set is to be booted once")
        armed = trial.phase is Phase.ARMED or bool(trial.drill or one_shot_for_probation(trial))
        self.demand(armed, "a one-shot outside of the phase armed")
        self.demand(not world.unlearned, "a trial that nothing can be judged by is prepared")
        cleared = world.family is not Family.STICKY
        self.demand(cleared, "loop: a one-shot that the loader cannot clear")
        leave = not self.lacks(world) or tried in trial.allowed
        self.demand(leave, "what a pre-check refused is to be booted once, without permission")

    def _check_reboot(self, world: World, event: Event, decision: Decision) -> None:
        before, after = self.trial(world), decision.trial
        secured = any(isinstance(action, SecureRollback) for action in decision.todo)
        self.demand(secured, "unbootable: a reboot that nothing has secured")
        if isinstance(event, RolledBack) or world.lost:
            return  # on somebody's word, from wherever that is
        if before.probation and isinstance(event, Booted):
            leaves = SETS[world.running or GOOD] == before.known_good != after.known_good
            self.demand(leaves, "a probation reboots out of another boot set")
            return
        # From condemned: to the boot set before, for the known-good is damaged.
        on_the_way = (before.phase, after.phase) in {
            (Phase.TRIAL, Phase.CONDEMNED),
            (Phase.CONDEMNED, Phase.CONDEMNED),
        }
        self.demand(on_the_way, f"loop: a reboot from {before.phase} to {after.phase}")
        self.demand(world.running != self.known_good(world), "a reboot away from the known-good")

    def check_state(self, world: World) -> None:
        trial = self.trial(world)
        free = world.node is Cordon.NONE
        self.demand(not (world.drained and free), "a node that a person has emptied gets pods")
        if world.once and trial.phase is Phase.ARMED and not world.drifted:
            self.demand(
                world.default is not None and world.default == self.known_good(world),
                "unbootable: a one-shot is set while the default is not the known-good",
            )
        kept = world.default is None or world.default in world.boot_store
        self.demand(kept, "unbootable: the default is not on disk")
        if world.stage is Stage.OPEN and not world.drifted:
            named = self.default(world) == world.default or world.family is Family.BOOT_STORE
            self.demand(named or world.lags, "lost: the record does not name what is pinned")
            # A full disk takes no desired state: then the verdict goes first.
            told = trial.cordon == world.cordoned or world.family in {Family.DISK, Family.LOST}
            self.demand(told, "lost: the record does not know the cordon")

    # --- what calm leaves

    def check_calm(self, world: World) -> None:
        """Hold a world that calm no longer changes against what an operator may expect."""
        trial, running = self.trial(world), world.running
        if running is None:
            return
        if world.full or world.loader is not Ability.ALL or self.is_lost(world):
            self._check_hindered(world, running)
            return
        if not self.acts(world):
            self._check_observed(world)
            return
        in_hand = world.by is Start.HAND
        self.demand(not world.lost or in_hand, "a host without a network stays so, for a drill")
        self._check_taking_pods(world, running)
        if world.family is Family.PERSON and world.node is not Cordon.THEIRS:
            same = (world.node is Cordon.OURS) == world.cordoned
            self.demand(same, "the Node object does not say what the trial wishes")
        if world.by in {Start.ONCE, Start.DEFAULT}:
            stays = (
                self.nature(world, running) is Nature.UNSURE
                and world.family is not Family.INCONCLUSIVE
            )
            self.demand(trial.phase is not Phase.CONDEMNED, "condemned, and there it stays")
            self.demand(trial.phase is not Phase.TRIAL or stays, "a trial does not end")
        if self._is_sound_known_good(world, running):
            self.demand(trial.phase in AT_REST, f"the sound known-good stays {trial.phase}")
        pinned = self.default(world) or running
        named = not trial.pinned or pinned == world.default or pinned in world.damaged
        self.demand(named, "unbootable: the default is another one for ever")
        self._check_one_shot(world)

    def _is_sound_known_good(self, world: World, name: str) -> bool:
        """Return whether a boot set is the known-good, and no bad one blessed by hand."""
        return name == self.known_good(world) and self.nature(world, name) is Nature.SOUND

    def _check_one_shot(self, world: World) -> None:
        trial = self.trial(world)
        if world.stray and world.once:
            led = SETS[self.loads(world, world.once)].fingerprint
            marked = {mark.fingerprint for mark in trial.condemned}
            self.demand(led not in marked, "a one-shot leads to a condemned boot set")
        elif trial.drill:
            self.demand(world.once == trial.drill.entry, "a drill waits for ever for its boot")
        elif guard := one_shot_for_probation(trial):
            is_set = world.once == guard.entry and self.loads(world, guard.entry) == world.wanted
            self.demand(is_set or trial.running is None, "no reboot would start the known-good")
        elif trial.phase is not Phase.ARMED:
            self.demand(world.once is None, f"a one-shot is left over in the phase {trial.phase}")
        elif trial.running is not None:
            self.demand(self.is_pending(world), "armed, but nothing will try the candidate")
            refused = self.lacks(world) and SETS[SECOND].fingerprint not in trial.allowed
            self.demand(not refused, "armed, and a pre-check refuses it")

    def _check_hindered(self, world: World, running: str) -> None:
        """Demand the least, with a full disk or a loader that takes no write: nobody is stuck.

        With a one-shot that cannot be taken back no reboot would end on the known-good. After a
        power cut nobody has seen where one ends that cannot be looked at.
        """
        known = self.trial(world).running is not None or world.stage is not Stage.OPEN
        bad = self.nature(world, running) is Nature.WORSE and world.by is Start.ONCE and known
        stuck = world.loader is Ability.NOTHING and world.once is not None
        stuck |= self.is_lost(world) and world.behind is None
        excused = not self.acts(world) or stuck or self._is_condemned(world, running)
        self.demand(not bad or excused, "a bad candidate runs, and what hinders keeps it")

    def _is_condemned(self, world: World, name: str) -> bool:
        """Tell what no second rollback is made of."""
        marks = {mark.fingerprint for mark in self.trial(world).condemned}
        return SETS[name].fingerprint in marks and world.stage is Stage.OPEN

    def _check_observed(self, world: World) -> None:
        ours = world.once is not None and not world.stray
        self.demand(not ours, "observe mode, and the one-shot stays for ever")
        trial = self.trial(world)
        if delay := trial.delayed_handback:
            has_failed = trial.condemned or trial.forgiven or trial.refused or delay.suspect
            self.demand(bool(has_failed), "observe mode, and the pin stays without a failure")
        else:
            self.demand(world.default is None, "observe mode, and the pin stays for ever")
        self.demand(not world.cordoned, "observe mode, and the cordon stays for ever")

    def _check_taking_pods(self, world: World, running: str) -> None:
        at_rest = self.trial(world).phase is Phase.STEADY
        if self._is_sound_known_good(world, running):
            self.demand(not world.cordoned, "the sound known-good runs cordoned for ever")
        if self.nature(world, running) is Nature.SOUND and at_rest:
            self.demand(not world.cordoned, "a sound boot set runs cordoned for ever")
        if self.nature(world, running) is Nature.WORSE:
            self._check_bad(world, running)

    def _check_bad(self, world: World, running: str) -> None:
        trial = self.trial(world)
        cordoned = world.cordoned or (trial.phase in AT_REST and not world.cordons)
        self.demand(cordoned, "a bad boot set runs and the node takes pods")
        obeyed = not world.cordoned or world.cordons or trial.phase not in AT_REST
        self.demand(obeyed, "the node stays cordoned at rest, against the policy")
        # One rollback for one candidate, and none of what nobody can name.
        refused = {mark.fingerprint for mark in trial.condemned}
        excused = trial.running is None or SETS[running].fingerprint in refused
        ended = excused or world.by is not Start.ONCE
        self.demand(ended, "a bad candidate runs and nothing ends it")
