"""The daemon of a simulated node, as far as it looks at the fleet's board, from boot to reboot.

Times, records and the look itself are the product's. Most looks change nothing: those are decided
by the product's functions on the same board, and counted, but not sent.
"""

from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from math import inf
from types import SimpleNamespace
from typing import Any, NamedTuple

from tests.fleet.agenda import Agenda
from trialboot.config import Config
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import TrialbootError
from trialboot.core.facts import BootId, Unknown
from trialboot.core.gate.armed import (
    candidate_if_armed,
    has_fleet_answer_for_candidate,
    time_when_candidate_was_armed,
)
from trialboot.core.gate.board import CONFIRMATION_GRACE, Asked, Board
from trialboot.core.timestamp import seconds_between
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Decision
from trialboot.daemon.fleet import FleetPollScheduler
from trialboot.daemon.jobs import DaemonContext
from trialboot.daemon.loop import Task, Timer
from trialboot.daemon.state import StatePublisher
from trialboot.features.fleet.rules.decision import NEXT_LASTS
from trialboot.features.fleet.rules.own_entry import LEAVE_LASTS, ThisNode, is_soaking
from trialboot.features.fleet.rules.poll import (
    build_state_for_next_poll,
    decide_entry_and_permission,
)
from trialboot.features.fleet.rules.poll_times import LocalFleetState, seconds_until_next_poll
from trialboot.features.fleet.stored_state import read_local_fleet_state
from trialboot.host.door import Host
from trialboot.report.state import StateSources
from trialboot.workers import fleet as poll_worker
from trialboot.writers import reboot_flag, store


class _Quiet(NamedTuple):
    """Until when looks at one version of the board change nothing, and how often they are."""

    board: Board | None = None
    until: float = 0.0
    pause: float = 0.0
    """0: the next look may change something."""


class _PollTimer(Timer):
    """The timer of the next look, on the clock of the simulation."""

    def __init__(self, host: Host, agenda: Agenda, act: Task) -> None:
        super().__init__(host, {}, act)
        self._agenda = agenda
        self.pause = 0.0
        """Seconds for which it was last set."""

    def set(self, seconds: float) -> None:
        super().set(seconds)
        self.pause = seconds
        self._agenda.after(seconds, self._run_if_due)

    def _run_if_due(self) -> None:
        if self._pending.get(self, inf) <= self._host.monotonic():
            self.cancel()
            self.task()


class Looks:
    """All looks of one boot."""

    def __init__(
        self,
        host: Host,
        agenda: Agenda,
        *,
        node: str,
        boot: BootId,
        present: Callable[[], tuple[Decision, Outlook | None, Config]],
        read_board: Callable[[], Board | Unknown | None],
        recall: Callable[[Fingerprint, str], None],
    ) -> None:
        """`read_board` returns the board for looks that are not sent; None: each must be.

        It is Unknown while the API server is away.
        """
        self._host = host
        self._agenda = agenda
        self._node = node
        self._boot = boot
        self._present = present
        self._read_board = read_board
        self._started = agenda.seconds
        self.spared = 0
        """Looks that were not sent."""
        self._spared_at: datetime | None = None
        self._result = ""
        self._fails_every = 0.0
        """Seconds between looks that fail, once they come no more rarely."""
        self._forget()
        self._timer = _PollTimer(host, agenda, self._act_on_timer)
        loop: Any = SimpleNamespace(create_timer=lambda _task: self._timer)
        publisher = StatePublisher(host, Timer(host, {}, lambda: None), self._view)
        jobs: Any = SimpleNamespace(start=lambda _unit: self._look())
        self._looks = FleetPollScheduler(
            DaemonContext(host, loop, publisher, jobs), boot, present, recall
        )

    def reschedule_if_changed(self) -> None:
        """Set the time of the next look, as the daemon does once it has handled what came."""
        self._looks.reschedule_if_changed()
        self._forget()

    def on_worker_ended(self) -> None:
        """End with the daemon, at shutdown."""
        self.catch_up()
        self._timer.cancel()

    @property
    def why_no_permission(self) -> str:
        return self._looks.why_no_permission

    def pass_time(self) -> None:
        """Let the kernel say how long it runs."""
        uptime = self._agenda.seconds - self._started
        self._host.path("/proc/uptime").write_text(f"{uptime:.2f} 0.00\n")

    def _view(self) -> StateSources:
        decision, outlook, _ = self._present()
        return StateSources(
            at=self._host.timestamp(), mode="armed", trial=decision.trial, outlook=outlook
        )

    def _act_on_timer(self) -> None:
        if pause := self._spare():
            self._timer.set(pause)
            return
        self.catch_up()
        self._result, before = "", self._timer.pause
        self._looks.start()
        if self._result:
            self._looks.on_worker_ended(self._result)
        is_steady = self._result == "failed" and self._timer.pause == before
        self._fails_every = before if is_steady else 0.0
        self._forget()

    def _look(self) -> bool:
        """Run the worker, and keep why it failed, as its unit does."""
        self.pass_time()
        store.clear_worker_trouble(self._host, "fleet")
        try:
            poll_worker.work(self._host)
        except TrialbootError as error:
            trouble = store.Trouble(kind=type(error).__name__, why=str(error))
            store.save(self._host, store.worker_trouble_record("fleet"), trouble)
            self._result = "failed"
        else:
            self._result = "done"
        return True

    # --- looks that are not sent ----------------------------------------------------------------

    def _spare(self) -> float:
        """Return the seconds until the next look if this one would change nothing, else 0."""
        board = self._read_board()
        if board is None:
            return 0.0
        if isinstance(board, Unknown):
            return self._fails_every
        if board is not self._quiet.board or self._agenda.seconds >= self._quiet.until:
            self._quiet = self._find_quiet(board)
        if self._quiet.pause:
            self.spared += 1
            self._spared_at = self._agenda.now()
        return self._quiet.pause

    def _find_quiet(self, board: Board) -> _Quiet:
        """Look at the board as the worker does. Only an answer may be new, and is stored."""
        decision, outlook, _ = self._present()
        known = self._known or read_local_fleet_state(self._host, decision.trial, outlook)
        asked, membership, now = known.asked, known.membership, self._host.timestamp()
        candidate = candidate_if_armed(known.trial)
        if asked is None or not (
            candidate is None or has_fleet_answer_for_candidate(candidate, asked)
        ):
            return _Quiet()
        is_changing = board.rules.recall or known.trial.wants_reboot
        if is_changing or is_soaking(board, self._node, membership.claim, now):
            return _Quiet()
        member = self._member(known, now)
        found = decide_entry_and_permission(board, member, now=now)
        after = build_state_for_next_poll(board, member, found, boot=self._boot, now=now)
        if (
            after != known.last
            or found.entry != board.entry_for_node(self._node)
            or not membership.seen
        ):
            return _Quiet()
        if found.permission != asked.permission:
            asked = replace(asked, at=now, permission=found.permission)
            store.save(self._host, store.ASKED, asked, mode=0o644)
        self._known = replace(known, asked=asked, membership=replace(membership, looked_at=now))
        times = [entry.at for entry in board.entries]
        times += [membership.claim.at] if membership.claim else []
        until = self._agenda.seconds + _until_rules_change(board, times, now)
        return _Quiet(
            board=board, until=until, pause=seconds_until_next_poll(self._known, now=now)
        )

    def _member(self, known: LocalFleetState, now: str) -> ThisNode:
        since, uptime = (
            time_when_candidate_was_armed(known.trial),
            self._agenda.seconds - self._started,
        )
        is_overdue = bool(since) and seconds_between(since, now) > uptime
        return ThisNode(
            node=self._node,
            trial=known.trial,
            claim=known.membership.claim,
            wanted=known.wanted or Unknown("nothing waits"),
            since=since,
            must_call=is_overdue and not reboot_flag.is_reboot_requested_by_others(self._host),
            is_control_plane=known.last.is_control_plane if known.last else None,
        )

    def _forget(self) -> None:
        self._known: LocalFleetState | None = None
        self._quiet = _Quiet()

    def catch_up(self) -> None:
        """Write the time of the last look into the records, if it was not sent."""
        time, self._spared_at = self._spared_at, None
        asked = store.load(self._host, store.ASKED, Asked) if time else None
        if time and isinstance(asked, Asked):
            at = time.strftime("%Y-%m-%dT%H:%M:%SZ")
            store.save(self._host, store.ASKED, replace(asked, at=at), mode=0o644)
            membership = replace(store.load_fleet_membership(self._host), looked_at=at)
            store.save(self._host, store.MEMBERSHIP, membership)


def _until_rules_change(board: Board, times: list[str], now: str) -> float:
    """Return the seconds until an entry or a permission comes to an age at which it means less."""
    ages = [seconds_between(at, now) for at in times]
    terms = (board.rules.soak, board.rules.soak + CONFIRMATION_GRACE, NEXT_LASTS, LEAVE_LASTS)
    return min((term - age for term in terms for age in ages if age < term), default=inf)
