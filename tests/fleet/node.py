"""A simulated node: the product's state machine, above a loader with a default and a one-shot.

What a snapshot would read is given. `Machine` and `Member` add the node's part in its fleet.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from tests.fleet.agenda import Agenda
from tests.fleet.clocks import OwnClock
from tests.unit.core.trial.next_boots import NEXT_BOOT
from trialboot.cli.kured_wait import why_kured_must_not_start
from trialboot.config import Config, Mode
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import TrialbootError
from trialboot.core.rollout.armed_update import find_armed_update_if_pinned, is_awaiting_permission
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, OneShotAwaitingTurn
from trialboot.core.rollout.may_reboot import list_reboot_holds
from trialboot.core.rollout.reboot_holds import classify_reasons_against_reboot
from trialboot.core.rollout.turn_at_shutdown import (
    OneShotAction,
    ShutdownFacts,
    decide_trial_at_shutdown,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Action, BootOnce, ForgetOnce
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Event, Judgement, Recalled, SnapshotTaken
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.next_boot_summary import NextBoot, make_booted_event
from trialboot.core.trial.queries.next_reboot import will_next_boot_set_differ
from trialboot.core.trial.queries.pending_update import PendingUpdate, track_pending_update
from trialboot.core.trial.state import Decision, Trial, desired_loader_state
from trialboot.core.trial.state_machine.probation_one_shot import (
    snapshot_after_probation_one_shot_ended,
)
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.verdict import Verdict
from trialboot.daemon import perform_actions
from trialboot.report.to_json.state_json import StateFileInputs, build_state_json

POLICY: Final = Config(mode=Mode.ARMED).policy
_ENDS_KEPT: Final = 16


class RebootingError(TrialbootError):
    """A decision goes on after the reboot that it has asked for."""


class Node(ABC):
    """A node that is switched on. It is told what happens, and tells when it wants to reboot."""

    def __init__(
        self, name: str, agenda: Agenda, node_group: str, reboot: Callable[[], None]
    ) -> None:
        """`reboot` is called when the node wants to go back."""
        self.name = name
        self.node_group = node_group
        self._agenda = self.clock = OwnClock(agenda)
        self._wants_reboot = reboot
        self.decision = Decision(trial=Trial())
        self._menu: dict[EntryId, BootSetWithEntry] = {}
        self._parts: dict[Fingerprint, tuple[str, ...]] = {}
        self._once: EntryId | None = None
        self._waiting: OneShotAwaitingTurn | None = None
        self.behind: PendingUpdate | None = None
        self._boots = 0
        self._ends: tuple[BootEnd, ...] = ()
        self.is_reboot_requested = False
        """A package such as libc has asked for a reboot."""
        self.lacks_room = False
        """Its cordon is not set, because too few nodes would stay in service."""

    @property
    def trial(self) -> Trial:
        return self.decision.trial

    @property
    def recalled_entries(self) -> list[EntryId]:
        recalled = {one.fingerprint for one in self.trial.condemned if one.recalled}
        return [one.entry for one in self._menu.values() if one.boot_set.fingerprint in recalled]

    # --- what happens to it ---------------------------------------------------------------------

    def installs(self, wanted: BootSetWithEntry, parts: tuple[str, ...]) -> None:
        """Add a boot set to the menu; `parts` are all that other nodes would know it by."""
        self.wanted = self._menu[wanted.entry] = wanted
        self._parts[wanted.boot_set.fingerprint] = parts
        if self._boots:
            self._snapshot()
            self.wake()

    def starts(self, running: BootSetWithEntry) -> None:
        """Boot: what is in /run is gone, and a new daemon learns what runs."""
        self._boots += 1
        self.boot = BootId(f"{self.name}-{self._boots}")
        self.running = running
        self.started = self._agenda.seconds
        self.is_going_back = self.is_reboot_requested = False
        now = self._agenda.timestamp()
        self._ends = tuple(
            end if end.found_in else replace(end, found_in=self.boot, at=now) for end in self._ends
        )
        self.next_boot: NextBoot | None = None
        self._start_daemon()
        self.decision = perform_actions.perform_remaining_actions(self.decision, self)
        self._snapshot()
        self.wake()

    def is_judged(self, verdict: Verdict) -> None:
        self._advance(Judgement(boot=self.boot, at=self._agenda.timestamp(), verdict=verdict))
        if not self.is_going_back:
            self._snapshot()
        self.wake()

    def goes_down(self) -> BootSetWithEntry:
        """Reboot in order: ask, then point the boot loader; return what boots then."""
        self.hangs()
        answer, candidate = self._ask_at_shutdown(), find_armed_update_if_pinned(self.decision)
        self._agenda.record(self.name, "answer at shutdown", answer)
        turn = decide_trial_at_shutdown(
            ShutdownFacts(
                armed=True,
                asks=self.membership.seen,
                waits=self._is_waiting(),
                decision=self.decision,
                answer=answer,
                once=self._once,
                against_default="",
                loads=self.wanted.boot_set.fingerprint,
            )
        )
        if turn.move is OneShotAction.TAKE_BACK and candidate:  # it was armed without a board
            fingerprint, self._once = candidate.boot_set.fingerprint, None
            self._set_waiting(OneShotAwaitingTurn(entry=candidate.entry, fingerprint=fingerprint))
        if turn.move is OneShotAction.TAKE and candidate:
            self._once = candidate.entry
            self._set_waiting(None)
        return self._load(self.boot, self.running, BootEndKind.ORDERLY)

    def panics(self, how: BootEndKind = BootEndKind.PANIC) -> BootSetWithEntry:
        """End without a shutdown, by default with a log in pstore; return what boots then."""
        self.hangs()
        return self._load(self.boot, self.running, how)

    def fails_to_start(self, boots: BootSetWithEntry, how: BootEndKind) -> BootSetWithEntry:
        """End a boot before any of our programs has run; return what boots then."""
        return self._load(BootId(""), boots, how)

    def _load(self, boot: BootId, ran: BootSetWithEntry, how: BootEndKind) -> BootSetWithEntry:
        """Choose as the boot loader does: the one-shot, which is then gone, or the default."""
        lines = (
            ("Kernel panic - not syncing: Fatal exception",) if how is BootEndKind.PANIC else ()
        )
        at, release = self._agenda.timestamp(), ran.boot_set.release
        if boot or lines:
            end = BootEnd(
                boot=boot, found_in=BootId(""), at=at, release=release, how=how, lines=lines
            )
            self._ends = (*self._ends, end)[-_ENDS_KEPT:]
        once, self._once = self._once, None
        if once:
            return self._menu[once]
        default = desired_loader_state(self.trial).default or self.wanted.boot_set
        return next(one for one in reversed(self._menu.values()) if one.boot_set == default)

    # --- its fleet ------------------------------------------------------------------------------

    @property
    @abstractmethod
    def membership(self) -> BoardMembership: ...

    @abstractmethod
    def wake(self) -> None:
        """Set the time of the next poll, because something has changed on this node."""

    @abstractmethod
    def hangs(self) -> None:
        """Stop polling."""

    @abstractmethod
    def may_reboot(self, *, reserve: bool = False) -> bool:
        """Answer «next --exit-code» and «may-reboot»: a reboot is of use, and is allowed."""

    def answers_kured(self, command: str) -> bool:
        """Answer kured's sentinel or reboot command, on a node that reboots only for updates."""
        return self.may_reboot(reserve="--no-reserve" not in command)

    def holds_kured(self) -> bool:
        """Return whether «kured wait» goes on waiting."""
        sources = StateFileInputs(
            at=self._agenda.timestamp(), mode="armed", trial=self.trial, next_boot=None
        )
        return bool(why_kured_must_not_start(build_state_json(sources), self.boot))

    @abstractmethod
    def is_reboot_required(self) -> bool:
        """Answer what unattended-upgrades asks."""

    @abstractmethod
    def set_desired_state(self, desired: DesiredNodeState) -> None: ...

    @abstractmethod
    def _start_daemon(self) -> None: ...

    @abstractmethod
    def _ask_at_shutdown(self) -> LastBoardAnswer | None: ...

    def _list_facts(self, asked: LastBoardAnswer | None) -> StateFileInputs:
        """Return what this node's daemon knows. All that follows from it is the product's."""
        return StateFileInputs(
            at=self._agenda.timestamp(),
            mode="armed",
            trial=self.trial,
            next_boot=self.next_boot,
            unfinished=bool(self.decision.todo),
            behind=self.behind,
            asked=asked,
            is_member=self.membership.seen,
            uptime=self._agenda.seconds - self.started,
        )

    def _is_reboot_useful_and_safe(self, asked: LastBoardAnswer | None) -> bool:
        facts = self._list_facts(asked)
        differs = will_next_boot_set_differ(
            self.trial, self.next_boot, no_permission=facts.no_permission
        )
        return differs is True and not classify_reasons_against_reboot(list_reboot_holds(facts))

    def _is_waiting(self) -> bool:
        membership = self.membership
        return is_awaiting_permission(self.trial, self._waiting, membership, asks=membership.seen)

    def _set_waiting(self, waiting: OneShotAwaitingTurn | None) -> None:
        self._waiting = waiting

    # --- the daemon -----------------------------------------------------------------------------

    def _snapshot(self) -> None:
        """Look at the next boot, and tell the trial first what runs, and then what is wanted."""
        next_boot = self.next_boot = self._read_next_boot()
        if self.trial.boot != self.boot:
            self._advance(replace(make_booted_event(next_boot), ends=self._ends))
        seen: SnapshotTaken | None = SnapshotTaken(
            at=next_boot.taken_at, wanted=self.wanted, once=next_boot.once
        )
        while seen and not self.is_going_back:
            before = self.trial
            self._advance(seen)
            seen = snapshot_after_probation_one_shot_ended(before, self.trial, seen)
        self.behind = track_pending_update(self.behind, self.trial, next_boot)

    def _read_next_boot(self) -> NextBoot:
        trial, wanted = self.trial, self.wanted
        once = self._menu[self._once] if self._once else None
        once = trial.candidate if self._is_waiting() else once
        had = self._parts[(trial.known_good or wanted.boot_set).fingerprint]
        parts = tuple(one for one in self._parts[wanted.boot_set.fingerprint] if one not in had)
        return NextBoot(
            taken_at=self._agenda.timestamp(),
            boot=self.boot,
            running=self.running,
            wanted=wanted,
            next_entry=wanted.entry,
            once_pending=once is not None,
            once=once,
            changes=NEXT_BOOT.changes if parts else (),
            sentence=NEXT_BOOT.sentence,
            protection=NEXT_BOOT.protection,
            parts=parts,
            node_group=self.node_group if parts else "",
        )

    def _recall(self, event: Recalled) -> None:
        self._advance(event)
        self._snapshot()

    def _advance(self, event: Event) -> None:
        try:
            self.decision = perform_actions.decide_and_perform(self.trial, event, POLICY, self)
        except RebootingError:
            self.is_going_back = True
            self._wants_reboot()

    # --- what decisions do to the host: called by `perform_actions` -----------------------------

    def persist_decision(self, decision: Decision) -> None:
        self.decision = decision
        self._agenda.record(self.name, "decision", decision)

    def persist_decision_for_this_boot(self, decision: Decision) -> None:
        raise AssertionError(f"no simulated disk is too full for {decision}")

    def perform_pin_actions(self, actions: Sequence[Action]) -> None:
        """Do what the pin worker does with a one-shot."""
        candidate = self.trial.candidate if self.trial.phase is Phase.ARMED else None
        if candidate is None:
            self._set_waiting(None)
        for action in actions:
            match action:
                case BootOnce(entry) if candidate and self.membership.seen:
                    fingerprint = candidate.boot_set.fingerprint
                    self._set_waiting(OneShotAwaitingTurn(entry=entry, fingerprint=fingerprint))
                case BootOnce(entry):
                    self._once = entry
                case ForgetOnce(spent=False):
                    self._once = None
                    self._set_waiting(None)

    def reboot(self, why: str) -> None:
        raise RebootingError(why)
