"""Defines the stored state of a trial, the decision that changes it, and queries on both."""

from collections.abc import Mapping
from dataclasses import replace
from types import MappingProxyType
from typing import ClassVar, Final

from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.cause import sort_cause_first
from trialboot.core.dataclass import dataclass
from trialboot.core.facts import BootId, EntryId
from trialboot.core.language import Word
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.actions import Action, Tell
from trialboot.core.trial.node import DesiredState, Notice
from trialboot.core.verify.verdict import Verdict
from trialboot.core.words import SHARED, Control, Phase

MAX_MOMENTS: Final = 24
MAX_ALLOWED: Final = 8
MAX_CURES: Final = 8
"""The limit on remembered cures, and on cures of one boot set until the operator's «retry»."""
NO_BOOT: Final = BootId("")


AT_REST: Final = frozenset({Phase.STEADY, Phase.ARMED, Phase.RECOVERED})
"""The phases in which no verdict on the running boot ends a trial."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """What the operator's configuration allows."""

    armed: bool = False
    """False in observe mode: nothing is pinned, cordoned or rebooted."""
    unsure_rolls_back: bool = False
    cordon_at_rest: bool = False
    """A worse verdict cordons the node even when no trial runs. It never causes a reboot then."""
    probation_seconds: float = 0.0
    """For how long after its blessing crashes can still fail a boot set."""
    second_trial: bool = False
    """A trial that ends in doubt is repeated once, after `pause_seconds`."""
    pause_seconds: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Choice:
    """A boot set and the menu entry that loads it."""

    entry: EntryId
    boot_set: BootSet
    summary: str = ""
    """What the boot set changes, in one sentence."""
    objections: tuple[str, ...] = ()
    """The reasons of failed pre-checks; the operator can overrule them."""
    obstacles: tuple[str, ...] = ()
    """Why this host cannot try the boot set at all, whatever the operator allows."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison:
    """The state of the comparison between a failed trial and the known-good's boot after it."""

    result: Control
    faults: tuple[str, ...] = ()
    """What was broken under the candidate; kept only until the known-good has a verdict."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Condemned:
    """A boot set that failed its trial. Unless in doubt, it is not tried again until «retry»."""

    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"comparison", "recalled", "in_doubt"})

    fingerprint: Fingerprint
    release: str
    why: str
    at: Timestamp
    reasons: tuple[str, ...] = ()
    """All reasons and evidence of the verdict; empty if the candidate never came up."""
    programs: tuple[str, ...] = ()
    """The sets of CNI programs (`Manifest.seen`) that its kernel refused in a trial.

    Empty if it failed for another reason, in which case other programs cannot cure it.
    """
    comparison: Comparison | None = None
    """None if the failure counts against the change."""
    recalled: bool = False
    """The fleet's board has withdrawn it; it has not failed on this node."""
    in_doubt: bool = False
    """It was a first trial, and ended without proof: a second one decides (see `doubt`)."""

    @property
    def control(self) -> Control | None:
        """The result of the comparison with the known-good; None if the change is to blame."""
        return self.comparison.result if self.comparison else None

    @property
    def is_shared(self) -> bool:
        """Whether the known-good had the same fault, so that the change is not to blame."""
        return self.control in SHARED


@dataclass(frozen=True, slots=True, kw_only=True)
class Cure:
    """A boot set that no longer counts as failed: its kernel accepts the CNI's new programs."""

    fingerprint: Fingerprint
    programs: tuple[str, ...]
    """All sets of programs with which it was or will be tried, as in `Condemned`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Refused:
    """A boot set that is not tried until it changes. «allow» overrules objections only."""

    fingerprint: Fingerprint
    release: str
    objections: tuple[str, ...]
    """The reasons of failed pre-checks that the operator has not overruled."""
    at: Timestamp
    obstacles: tuple[str, ...] = ()
    """Why this host cannot try the boot set at all."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Lack:
    """A candidate that did not fit in the vault. It is not armed again until there is space."""

    fingerprint: Fingerprint
    why: str
    place: str
    """A folder on the file system that is full."""
    enough: int
    """The free bytes needed there before keeping it is attempted again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Hold:
    """The operator's command that no change is tried for now."""

    at: Timestamp
    why: str
    until: Timestamp = NEVER
    """When it expires; empty if it never does."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Probation:
    """The days after a blessing, in which crashes can still fail the known-good."""

    blessed: Choice
    since: Timestamp
    guard: EntryId | None = None
    """The host's entry that a one-shot boots, while the default is the previous known-good."""
    crashes: int = 0
    """Its ends with proof of a panic, or of a reset by the watchdog."""
    abrupt_ends: int = 0
    """All its ends without a shutdown, including `crashes`."""
    cause: str = ""
    """What the last crash showed, in one line."""
    usual_crashes: int = 0
    usual_abrupt_ends: int = 0
    """The same two counts, for the same length of time before the blessing."""


class Failure(Word):
    """How a drill makes a boot fail. They are written to disk by these names: never rename one."""

    PANIC = "panic"
    """The kernel panics, and resets the machine by `panic=`."""
    HANG = "hang"
    """All processes stop, and the hardware watchdog resets the machine."""
    NETWORK = "network"
    """The network cards lose their drivers, and the verdict must trigger the reboot."""

    @property
    def display_name(self) -> str:
        """The name of the failure in messages, to follow «a»."""
        return "lost network" if self is Failure.NETWORK else str(self)


@dataclass(frozen=True, slots=True, kw_only=True)
class Drill:
    """A single boot of the known-good, through the host's own entry, that fails on purpose."""

    failure: Failure
    at: Timestamp
    boot: BootId
    """The boot in which the operator asked for it."""
    entry: EntryId | None = None
    """The menu entry that is booted once; None until a snapshot has named it."""
    cut_off: BootId | None = None
    """The boot that runs without a network. The next boot ends the drill."""
    left: str = ""
    """The verdict that triggered the reboot out of that boot; empty if there was none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Drilled:
    """The result of the last drill."""

    failure: Failure
    at: Timestamp
    boot: BootId
    """The boot that followed the drill."""
    survived: bool
    """The host failed, and came back by itself to the known-good."""
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Moment:
    """One line of a trial's story."""

    at: Timestamp
    boot: BootId
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Trial:
    """The stored state of a trial, and of the boot sets before it."""

    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"probation", "wants_reboot"})

    phase: Phase = Phase.STEADY
    known_good: BootSet | None = None
    pinned: bool = False
    """The known-good is in the vault, and the boot loader boots it (see `pinned_boot_set`)."""
    previous: BootSet | None = None
    """The known-good before this one; it is still in the vault."""
    cordon: bool = False
    """The last desired state for the Node object was to cordon it."""
    candidate: Choice | None = None
    replaced: Choice | None = None
    """The previously armed candidate. After a power cut it may still have been booted."""
    boot: BootId = NO_BOOT
    """The boot of the last `Booted` event."""
    running: Choice | None = None
    """What this boot loaded; None while that is not known."""
    condemned: tuple[Condemned, ...] = ()
    forgiven_at: Timestamp = NEVER
    """When the operator last ran «retry». Failures reported to the fleet before are withdrawn."""
    forgiven: tuple[Condemned, ...] = ()
    """Boot sets that have failed here, and may be tried again."""
    cures: tuple[Cure, ...] = ()
    """The most recent boot sets that get one more trial, or had it and did not fail."""
    refused: Refused | None = None
    """The wanted boot set, if it is not tried."""
    allowed: tuple[Fingerprint, ...] = ()
    """Boot sets that the operator wants to try although a pre-check failed."""
    judged: Verdict | None = None
    """The verdict on `boot`; None until there is one."""
    story: tuple[Moment, ...] = ()
    report_only: str = ""
    """Why trialboot may only report, for example because a record could not be read."""
    hold: Hold | None = None
    alone: Fingerprint | None = None
    """The armed candidate that a reboot may try without the fleet's permission."""
    next_unknown: str = ""
    """Why the wanted boot set is unknown; empty if it is known, and in observe mode."""
    drill: Drill | None = None
    """The pending or running drill. The phase stays steady, because a drill is not a trial."""
    drilled: Drilled | None = None
    once_lost: bool = False
    """The last one-shot vanished with no evidence that it was booted, and is set once more."""
    loses_once: str = ""
    """Why this host gets no more one-shots for this update: two in a row were lost."""
    misled: str = ""
    """Evidence from this boot that the boot loader reads another menu; empty without any."""
    lack: Lack | None = None
    """The last candidate that did not fit in the vault; None once a candidate is armed."""
    probation: Probation | None = None
    wants_reboot: str = ""
    """Why this boot asks for a reboot into the known-good, which it never causes; or empty."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """The new state of a trial and the actions to perform. It is stored before they run."""

    trial: Trial
    todo: tuple[Action, ...] = ()


def is_network_drill_active(trial: Trial) -> bool:
    """Return whether a drill has cut this boot off from the network."""
    return trial.drill is not None and trial.drill.cut_off == trial.boot


def is_known_good(trial: Trial, running: Choice) -> bool:
    """Return whether the running boot set is the known-good."""
    good = trial.known_good
    return good is not None and running.boot_set.fingerprint == good.fingerprint


def is_failed_boot_set(trial: Trial, boot_set: BootSet) -> bool:
    """Return whether a boot set failed its trial, and may not be tried now."""
    return any(c.fingerprint == boot_set.fingerprint for c in trial.condemned)


def usable_previous_known_good(trial: Trial) -> BootSet | None:
    """Return the previous known-good, unless it has failed."""
    before = trial.previous
    return None if before is None or is_failed_boot_set(trial, before) else before


def is_previous_known_good_running(trial: Trial) -> bool:
    """Return whether the running boot set is the previous known-good."""
    return trial.running is not None and trial.running.boot_set == trial.previous


def one_shot_for_probation(trial: Trial) -> Choice | None:
    """Return the one-shot that boots a known-good on probation; None if the default boots it."""
    probation = trial.probation
    if probation is None or probation.guard is None or not trial.pinned:
        return None
    return Choice(entry=probation.guard, boot_set=probation.blessed.boot_set)


def pinned_boot_set(trial: Trial) -> BootSet | None:
    """Return the boot set in our menu entry: the known-good, or under a guard the previous one."""
    return trial.previous if one_shot_for_probation(trial) else trial.known_good


def is_same_entry_or_boot_set(one: Choice, other: Choice) -> bool:
    """Return whether entry or boot set are the same: a package run may change an entry's files."""
    return one.entry == other.entry or one.boot_set.fingerprint == other.boot_set.fingerprint


def is_own_one_shot(trial: Trial, once: Choice) -> bool:
    """Return whether a one-shot boots the candidate or the one it replaced, or is the guard."""
    armed = (
        (trial.candidate, trial.replaced)
        if trial.phase is Phase.ARMED
        else (one_shot_for_probation(trial),)
    )
    return any(choice is not None and is_same_entry_or_boot_set(once, choice) for choice in armed)


def is_exempt_from_permission(trial: Trial) -> bool:
    """Return whether the operator has exempted the armed candidate from the fleet's permission."""
    candidate = trial.candidate if trial.phase is Phase.ARMED else None
    return candidate is not None and trial.alone == candidate.boot_set.fingerprint


def last_failure_reason(trial: Trial) -> str:
    """Return why the last trial failed."""
    return trial.condemned[-1].why if trial.condemned else "the trial ended"


def is_last_failure_a_shared_fault(trial: Trial) -> bool:
    """Return whether the known-good had the fault for which the last trial failed."""
    return bool(trial.condemned) and trial.condemned[-1].is_shared


def remaining_objections(trial: Trial, wanted: Choice) -> tuple[str, ...]:
    """Return the objections to a boot set that the operator has not overruled."""
    return () if wanted.boot_set.fingerprint in trial.allowed else wanted.objections


def trial_obstacles(trial: Trial, wanted: Choice) -> tuple[str, ...]:
    """Return why this host cannot try a boot set, with evidence from its own boots first."""
    seen = (trial.misled, trial.loses_once) if trial.pinned else ()
    return (*(why for why in seen if why), *wanted.obstacles)


def obstacles_and_objections(trial: Trial, wanted: Choice) -> tuple[str, ...]:
    """Return why a boot set is not tried: obstacles first. Empty if it can be tried."""
    return (*trial_obstacles(trial, wanted), *remaining_objections(trial, wanted))


def without_candidate(trial: Trial) -> Trial:
    """Return the trial in phase steady, with nothing armed."""
    return replace(trial, phase=Phase.STEADY, candidate=None)


def with_timeline_entry(trial: Trial, at: Timestamp, text: str) -> Trial:
    """Add one line to a trial's story, and drop the oldest lines beyond `MAX_MOMENTS`."""
    story = (*trial.story, Moment(at=at, boot=trial.boot, text=text))
    return replace(trial, story=story[-MAX_MOMENTS:])


def summarize_verdict_reasons(verdict: Verdict) -> str:
    """Return a verdict's cause, and how many more reasons there are."""
    cause = sort_cause_first((*verdict.reasons, *verdict.evidence))[0]
    more = len(verdict.reasons) - 1
    return f"{cause}{f' (and {more} more)' if more > 0 else ''}"


NODE_STATES: Final[Mapping[str, tuple[bool, str, str]]] = MappingProxyType(
    {
        "Observing": (False, "Unknown", ""),
        "TrialAhead": (True, "Unknown", ""),
        "Booted": (False, "Unknown", ""),
        "TrialRunning": (True, "Unknown", "Normal"),
        "Drilled": (True, "Unknown", "Normal"),
        "Crashed": (False, "Unknown", "Warning"),
        "Recalled": (False, "Unknown", "Warning"),
        "TrialUnsure": (True, "Unknown", "Warning"),
        "TrialFailed": (True, "False", "Warning"),
        "KnownGoodDamaged": (True, "False", "Warning"),
        "Stranded": (True, "False", "Warning"),
        "Recovered": (False, "True", "Warning"),
        "RecoveredUnsure": (False, "Unknown", "Warning"),
        "FaultElsewhere": (False, "False", "Warning"),
        "BootProven": (False, "True", ""),
        "BootUnkept": (False, "True", ""),
        "NextBootUnknown": (False, "True", "Warning"),
        "NetworkWorse": (False, "False", "Warning"),
    }
)
"""The Node object's state for each reason: (cordoned, status of `BootProven`, Event type).

An empty type means that no Event is created.
"""


def make_node_update_action(
    trial: Trial,
    at: Timestamp,
    reason: str,
    message: str,
    *,
    cordon: bool = False,
    notice: str = "",
) -> Tell:
    """Return the action that updates the Node object; `cordon` and `notice` add to its state."""
    cordoned, condition, kind = NODE_STATES[reason]
    kind = notice or kind
    # One Event for each boot and reason: the key makes a repeated request idempotent.
    key = f"{trial.boot[:8]}-{reason.lower()}"
    notices = (Notice(key=key, kind=kind, reason=reason, message=message, at=at),) if kind else ()
    return Tell(
        DesiredState(
            cordoned=cordoned or cordon,
            reason=reason,
            message=message,
            condition=condition,
            boot=trial.boot,
            at=at,
            notices=notices,
        )
    )
