"""Worse verdicts with named faults, and a node that lives through them."""

from dataclasses import dataclass, field, replace
from typing import Final, TypeAlias

from tests.unit.core.checks.samples import boot_set
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.check_table import CheckName
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.actions import Action, UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Blessed, Booted, Event, Judgement, SnapshotTaken
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import BrokenItemFinding, Verdict, make_check
from trialboot.features.history.rules.boots import History, RunningBoot, update_history
from trialboot.features.notify.rules.events import derive_notifications, has_unresolved_problem
from trialboot.features.notify.rules.notification import Notification, StateBehindNotifications

Step: TypeAlias = BootSetWithEntry | Verdict | TrialSettings | Event
"""A boot set boots, a verdict arrives, the policy changes, or any other event happens."""


def worse_by(*faults: str, elsewhere: bool = False) -> Verdict:
    """Return a worse verdict in which each fault is both a subject and a reason."""
    name = CheckName.CLUSTER if elsewhere else CheckName.ROUTES
    check = make_check(name, [BrokenItemFinding(fault, fault) for fault in faults])
    return Verdict(outcome=Outcome.WORSE, reasons=faults, checks=(check,), elsewhere=elsewhere)


GOOD, NEW = (
    BootSetWithEntry(entry=EntryId(name), boot_set=boot_set(name)) for name in ("good", "new")
)
SOUND: Final = Verdict(outcome=Outcome.SOUND, reasons=("all is well",))
UNSURE: Final = Verdict(outcome=Outcome.UNSURE, reasons=("unread",))
NO_CARD: Final = worse_by("no card")
CUT_OFF: Final = worse_by("cut off", elsewhere=True)
ON_TRIAL: Final[tuple[Step, ...]] = (GOOD, SOUND, SnapshotTaken(at="", wanted=NEW), NEW)
BLAMED: Final = (*ON_TRIAL, CUT_OFF, GOOD, SOUND)
CUT_OFF_ON_BOTH: Final = (*ON_TRIAL, CUT_OFF, GOOD, CUT_OFF)
BROKEN_ON_BOTH: Final = (*ON_TRIAL, NO_CARD, GOOD, NO_CARD)


@dataclass
class Played:
    """A node after a story, with everything that it did and reported."""

    trial: Trial = field(default_factory=Trial)
    history: History = ()
    actions: list[Action] = field(default_factory=list)
    sent: list[Notification] = field(default_factory=list)

    @property
    def desired(self) -> DesiredNodeState:
        """The last desired state of the Node object."""
        return [action.desired for action in self.actions if isinstance(action, UpdateNode)][-1]


def play(*steps: Step) -> Played:
    """Play a story through the state machine, one step a minute."""
    node, policy, alarmed, started = Played(), TrialSettings(armed=True), False, ""
    for minute, now in enumerate(steps):
        at = f"2026-01-01T00:{minute:02}:00Z"
        if isinstance(now, TrialSettings):
            policy = now
            continue
        started = at if isinstance(now, BootSetWithEntry) else started
        decision = step(node.trial, _event_of(now, BootId(started), at), policy)
        before, after = (
            StateBehindNotifications(trial=node.trial, alarmed=alarmed),
            StateBehindNotifications(trial=decision.trial),
        )
        sent = derive_notifications(before, after, at)
        alarmed = has_unresolved_problem(before, after, sent)
        node.trial = decision.trial
        node.actions += decision.todo
        node.sent += sent
        release = node.trial.running.boot_set.release if node.trial.running else ""
        boot = RunningBoot(
            at=at, started=started, release=release, seconds=None, version="", next_boot=None
        )
        node.history = update_history(node.history, node.trial, boot)
    return node


def _event_of(now: BootSetWithEntry | Verdict | Event, boot: BootId, at: str) -> Event:
    match now:
        case BootSetWithEntry():
            return Booted(at=at, boot=boot, running=now, once_pending=False)
        case Verdict():
            return Judgement(at=at, boot=boot, verdict=now)
        case Blessed():
            return replace(now, at=at, boot=boot)
        case _:
            return replace(now, at=at)
