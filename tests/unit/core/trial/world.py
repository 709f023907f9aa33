"""A small model of a host for the explorer: loader, boot store, node, power, and three boot sets.

The loader has a default and a one-shot as GRUB does: a one-shot is consumed at the next start,
whatever then happens. The boot store refuses a boot set whose files are gone, may refuse any other
one for want of room or as damaged, and drops what the trial no longer names. A boot's id is "now"
while it runs and "before" afterwards, so that the model has finitely many states.

What the shell does about a full disk is decided by `core.trial.execution.action_order`.
Accidents come in families, so that each can be followed far: an ordinary life, a disk that
fills up, a loader that takes no writes, a boot store that is damaged, somebody else at the loader.
"""

from dataclasses import replace
from enum import IntEnum, auto
from functools import cache
from itertools import product
from typing import Final, NamedTuple

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.python_compat import TextEnum
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.actions import Action, ForgetOnce, Reboot, Unpin, UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import BootPartitionFull, Damaged, Event, GoesAlone
from trialboot.core.trial.execution.loader_handback import without_completed_actions
from trialboot.core.trial.how_boots_ended import BootEnd
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import ArmedStage
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict

NOW, BEFORE = BootId("now"), BootId("before")
KNOWN_GOOD_ENTRY, TOP = EntryId("known-good"), EntryId("top")
GOOD, FIRST, SECOND = "good", "first", "second"
GONE, NO_ROOM, DAMAGED = "the files are gone for", "no room for", "the boot store is damaged for"
MAYBE: Final = "the boot store may be damaged for"
SYNCED: Final = -1
AT: Final = "2026-01-01T00:00:00Z"
AFTER_PAUSE: Final = "2026-01-02T00:00:00Z"
LACKS: Final = ("a module is missing",)
STUCK: Final = ("a one-shot is not cleared",)
WAITS: Final = ("this node has no contract yet",)
PROGRAMS: Final = ("old-programs", "new-programs")


SETS: Final = {name: boot_set(name) for name in (GOOD, FIRST, SECOND)}
DAMAGE: Final = Damaged(at=AT, why=("packages took something",))
CROWDS: Final = {
    name: BootPartitionFull(at=AT, fingerprint=kept.fingerprint, why="the next kernel has no room")
    for name, kept in SETS.items()
}
VERDICTS: Final = {o: Verdict(outcome=o, reasons=(f"because {o}",)) for o in Outcome}


GO_ALONE: Final = GoesAlone(at=AT, why="a fix in a hurry")


class Nature(TextEnum):
    """What a boot set is in truth."""

    SOUND = "sound"
    WORSE = "worse"
    UNSURE = "unsure"
    DEAD = "dead"
    """Panics early, or hangs and a watchdog resets it: our daemon never runs on it."""
    HUNG = "hung"
    """Hangs for ever: a human has to cycle the power."""
    LATE = "late"
    """Comes up, and panics before anything is known of it."""
    MISSING = "missing"
    """Its kernel or initrd is missing or truncated: the loader falls back to the default."""


COMES_UP: Final = frozenset({Nature.SOUND, Nature.WORSE, Nature.UNSURE, Nature.LATE})
ORDINARY: Final = frozenset({Nature.SOUND, Nature.WORSE, Nature.UNSURE, Nature.DEAD})
JUDGED: Final = COMES_UP - {Nature.LATE}


class Family(TextEnum):
    """Which accidents happen, beside power cuts and what operator and packages do."""

    LIFE = "an ordinary life"
    DISK = "the disk may fill up"
    LOADER = "the loader may take no writes"
    STICKY = "the loader cannot clear a one-shot"
    BOOT_STORE = "what is kept may be damaged"
    OTHERS = "somebody else is at the loader"
    WISHES = "the operator holds, rolls back and blesses"
    DRILL = "the operator has the host fail on purpose"
    CUT_OFF = "the operator has the host lose its network on purpose"
    FORGETS = "the firmware may lose one-shots, and their traces"
    UPDATES = "an offline update may take any boot"
    CNI = "first refuses programs of the CNI, which gets others"
    UNLEARNED = "the node has no contract yet, or loses it"
    PERSON = "a person drains the node, and uncordons it"
    LOST = "first cannot mount the boot loader's partition"
    OUTAGE = "a fault that no boot set causes comes and goes"
    INCONCLUSIVE = "a verdict may lack proof, and an unsure one rolls back"


class Outage(TextEnum):
    """A fault that every boot set has while it lasts."""

    NONE = "nothing else is broken"
    CLUSTER = "the cluster is broken"
    NODE = "another package breaks the node"


class Decay(TextEnum):
    """How FIRST ends in each boot, from some time after its blessing on."""

    NONE = "first stays sound"
    LATE = "first panics in each boot from now on"
    SILENT = "first dies without a trace in each boot from now on"
    EARLY = "first dies before any program runs from now on"


class Ability(TextEnum):
    """What can be written to the loader now."""

    ALL = "everything"
    ONCE = "the one-shot alone"
    NOTHING = "nothing"


class Start(IntEnum):
    """Who chose what runs now."""

    ONCE = auto()
    """The loader's one-shot, while a candidate was armed: this is a trial."""
    LEFT_OVER = auto()
    """A one-shot that the power cut did not let us take back."""
    DEFAULT = auto()
    HAND = auto()


class Cordon(TextEnum):
    """What the Node object has."""

    NONE = "none"
    OURS = "ours"
    THEIRS = "theirs"
    """Somebody else's, or ours of which the receipt is gone."""


class Stage(IntEnum):
    """How far the daemon has come since it was started."""

    FINISH = auto()
    """The rest of the stored decision is still to be performed."""
    BOOT = auto()
    """`Booted` is still to be told."""
    OPEN = auto()


class World(NamedTuple):
    """Everything that is on disk, in the loader, in the cluster and in the air."""

    first: Nature
    second: Nature
    one_entry: bool
    """All boot sets of the host's own share one menu entry, as a rebuilt initrd does."""
    stored: int
    """The stored decision, by its number on the `Shelf`."""
    wanted: str = GOOD
    """What the host's own configuration boots; in `one_entry` the only files there are."""
    default: str | None = None
    """The kept boot set that is the loader's default; None is the host's own configuration."""
    once: EntryId | None = None
    boot_store: frozenset[str] = frozenset()
    running: str | None = GOOD
    """None is a dead machine that only a person at the console can help."""
    by: Start = Start.DEFAULT
    cordoned: bool = False
    armed: bool = True
    stage: Stage = Stage.BOOT
    lacking: bool = False
    """A pre-check speaks against SECOND: packages took a module from it."""
    cordons: bool = False
    """The operator's `verify.cordon_at_rest`."""
    rebooted: frozenset[str] = frozenset()
    """The boot sets that were rolled back by a reboot since they were last allowed a trial."""
    repeated: frozenset[str] = frozenset()
    """The boot sets that got a second trial since the last retry or blessing."""
    family: Family = Family.LIFE
    instead: str = ""
    """What the loader told of a one-shot that it did not boot."""
    full: bool = False
    """The disk takes no record."""
    disk: int = SYNCED
    """What is on disk where the daemon holds a newer decision in memory."""
    loader: Ability = Ability.ALL
    damaged: frozenset[str] = frozenset()
    """What is kept, and is no longer what its hash says."""
    drifted: bool = False
    """Somebody else has set the default since the daemon looked."""
    lags: bool = False
    """A pin was not set: the default is still an earlier known-good, or the host's.

    Observe mode has skipped it, or the boot store has refused the known-good that runs after a
    failure. That is safe, and ends with the next snapshot: it gives the loader back or, armed,
    repairs it.
    """
    stray: bool = False
    """Somebody else has set the one-shot."""
    seen: bool = False
    """This node has a fleet: a reboot needs permission."""
    waiting: str | None = None
    """The boot set that waits on disk for a reboot with permission."""
    claim: str | None = None
    """The boot set that had permission last."""
    tried: bool = False
    """The loader has taken the armed candidate's one-shot: the truth, which nobody can read."""
    spent: bool = False
    """So it was by a reboot in order, without a power cut."""
    failed: bool = False
    """A boot was made to fail for the last drill."""
    idle: bool = False
    """What makes the boot of a drill fail does not run."""
    lost: bool = False
    """This boot has no network, for a drill."""
    traceless: bool = False
    """Nothing shows whether the last one-shot was booted."""
    updated: bool = False
    """An offline update had the boot before this one."""
    tries: int = 0
    """How often a boot set that dies was started since the operator's last retry."""
    cni: str = PROGRAMS[0]
    """The programs that the CNI has now."""
    cured: str = ""
    """The programs for which FIRST was condemned no longer, since the operator's last retry."""
    unlearned: bool = False
    """There is no baseline to judge a trial by."""
    node: Cordon = Cordon.NONE
    drained: bool = False
    """A person has emptied the node, and wants it to stay so."""
    behind: str | None = None
    """The known-good that the last shutdown saw behind a one-shot."""
    marked: frozenset[BootId] = frozenset()
    """The boots that have left a mark since the one-shot was set."""
    outage: Outage = Outage.NONE
    victim: tuple[str, Outage] | None = None
    """The boot set that was last rolled back only because of an outage, and that outage."""
    probation: bool = False
    """A blessing begins a probation."""
    decay: Decay = Decay.NONE
    ends: tuple[BootEnd, ...] = ()
    """What this boot has found about the end of the last one."""
    resets: int = 0
    """How often the machine was started since the blessing."""
    crashed: bool = False
    """FIRST has left proof of a crash."""
    crashed_before: bool = False
    failed_elsewhere: bool = False
    """The board says that the firmware of FIRST has failed on another node."""
    second_entry: bool = False
    """The menu has our entry for a kept candidate."""


POLICIES: Final = {
    (armed, cordons, probation, doubts): TrialSettings(
        armed=armed,
        cordon_at_rest=cordons,
        probation_seconds=86400.0 * probation,
        unsure_rolls_back=doubts,
        second_trial=True,
        pause_seconds=3600.0,
    )
    for armed, cordons, probation, doubts in product((False, True), repeat=4)
}


def policy_of(world: World) -> TrialSettings:
    return POLICIES[
        world.armed, world.cordons, world.probation, world.family is Family.INCONCLUSIVE
    ]


class Shelf:
    """Numbers decisions, and remembers what comes of each, for speed."""

    def __init__(self) -> None:
        self.decisions: list[Decision] = []
        self._numbers: dict[Decision, int] = {}
        self.rest, self.left = cache(self._rest), cache(self._left)
        self._step = cache(self._decide)

    def number(self, decision: Decision) -> int:
        if decision not in self._numbers:
            self._numbers[decision] = len(self.decisions)
            self.decisions.append(decision)
        return self._numbers[decision]

    def step(self, world: World, event: Event) -> tuple[Decision, int]:
        """Decide, and number what is stored of the decision."""
        return self._step(world.stored, policy_of(world), event)

    def _decide(self, stored: int, policy: TrialSettings, event: Event) -> tuple[Decision, int]:
        decision = step(self.decisions[stored].trial, event, policy)
        return decision, self.number(bare(decision))

    def _rest(self, stored: int, done: int) -> int:
        """Store what is left of a decision after so many of its actions."""
        return self.number(bare(without_completed_actions(self.decisions[stored], done)))

    def _left(self, stored: int) -> int:
        """Let the boot that runs now be one of before."""
        trial, todo = self.decisions[stored].trial, self.decisions[stored].todo
        if trial.drill:
            cut_off = trial.drill.cut_off and BEFORE
            trial = flat_replace(trial, drill=replace(trial.drill, boot=BEFORE, cut_off=cut_off))
        if trial.boot == NOW:
            trial = replace(trial, boot=BEFORE)
        todo = tuple(Reboot("", BEFORE) if isinstance(a, Reboot) else a for a in todo)
        return self.number(Decision(trial=trial, todo=todo))


def bare(decision: Decision) -> Decision:
    """Drop what `step` never reads: words, times and the verdict that it was told."""
    trial = decision.trial
    condemned = sorted(
        (replace(c, why="", by_operator=False) for c in trial.condemned),
        key=lambda c: c.fingerprint,
    )
    allowed = tuple(sorted(set(trial.allowed)))
    trial = replace(
        trial,
        story=(),
        stage=replace(trial.stage, since="")
        if isinstance(trial.stage, ArmedStage)
        else trial.stage,
        judged=None,
        drilled=None,
        forgiven=tuple(c for c in trial.forgiven if c.in_doubt or (c.blame and c.blame.ended_by)),
        forgiven_at="",
        condemned=tuple(condemned),
        allowed=allowed,
    )
    return Decision(trial=trial, todo=tuple(bare_action(a) for a in decision.todo))


def bare_action(action: Action) -> Action:
    match action:
        case UpdateNode(desired=desired):
            return UpdateNode(
                DesiredNodeState(
                    cordoned=desired.cordoned, reason="", message="", condition="", boot=NOW, at=AT
                )
            )
        case Reboot(leaving=leaving):
            return Reboot("", leaving)
        case _:
            return action


def gives_back(action: Action) -> bool:
    match action:
        case UpdateNode(desired=desired):
            return not desired.cordoned
        case _:
            return isinstance(action, ForgetOnce | Unpin)
