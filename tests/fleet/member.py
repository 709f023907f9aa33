"""A node whose records and board are in memory: the fleet's rules without the workers around them.

It skips the polls of a node that has nothing under way, until something happens to it or somebody
asks it. `test_cluster.py` compares it with `Machine`, which runs the workers and skips nothing.
"""

from collections.abc import Callable, Hashable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE, Agenda
from tests.fleet.node import Node
from trialboot.core.facts import Unknown
from trialboot.core.gate.armed import (
    candidate_if_armed,
    time_when_candidate_was_armed,
    wanted_boot_set_as_fleet_candidate,
    why_no_permission,
)
from trialboot.core.gate.board import (
    Asked,
    Board,
    Candidate,
    Claim,
    Entry,
    Membership,
    NodeFacts,
    Permission,
)
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.core.trial.node import DesiredState
from trialboot.core.trial.values import AT_REST, Choice
from trialboot.core.words import Answer, Said
from trialboot.daemon.fleet import FIRST_PAUSE
from trialboot.features.fleet.rules import poll_times
from trialboot.features.fleet.rules import reservation as reserving
from trialboot.features.fleet.rules.evidence import find_soak_to_recheck
from trialboot.features.fleet.rules.messages import entry_key, parse_board, serialize_entry
from trialboot.features.fleet.rules.own_entry import ThisNode, build_entry_for_permitted_trial
from trialboot.features.fleet.rules.poll import (
    Looked,
    build_state_for_next_poll,
    decide_entry_and_permission,
    find_nodes_to_look_up,
)
from trialboot.features.fleet.rules.poll_times import RARELY, SHORTEST, SOON, LocalFleetState
from trialboot.features.fleet.rules.recall import find_recall_of_known_good, why_recall_impossible
from trialboot.features.fleet.rules.soak import MAX_DAYS, SoakObservation

_AWAY: Final = Permission(answer=Answer.AWAY, why="the API server does not answer")
_RESERVED: Final = Permission(answer=Answer.GO, why="it has reserved its turn", claims=True)


@dataclass
class Api:
    """What the API server holds. Each entry passes through its text."""

    on_write: Callable[[str, str], None]
    is_away: Callable[[], bool]
    board: Board = field(default_factory=lambda: parse_board({}, ""))
    servers: dict[str, bool] = field(default_factory=dict)
    """Whether each control plane node is Ready."""
    deleted: set[str] = field(default_factory=set)
    idle: dict["Member", None] = field(default_factory=dict)
    """The nodes whose next report depends on those of others."""
    counting: dict["Member", float] = field(default_factory=dict)
    """When each node would add a day to its success. It does so once somebody asks."""
    sizes: dict[str, int] = field(default_factory=dict)
    refused: dict[Hashable, float] = field(default_factory=dict)
    """Until when a «no» to one node is given to all like it, unless the board changes."""
    unmoved: set[Hashable] = field(default_factory=set)
    """The kinds of waiting nodes that have nothing to write on the board as it is."""

    def write(self, node: str, entry: Entry | None) -> bool:
        """Store a node's entry; return whether it has changed."""
        if entry == self.board.entry_for_node(node):
            return False
        text = serialize_entry(entry) if entry else ""
        self.sizes[node] = len(text)
        own = parse_board({entry_key(node): text}, "").entries if entry else ()
        others = (one for one in self.board.entries if one.node != node)
        entries = tuple(sorted((*others, *own), key=lambda one: one.node))
        self.board = replace(self.board, entries=entries, size=sum(self.sizes.values()))
        self.refused.clear()
        self.unmoved.clear()
        self.on_write(node, text)
        for member in self.idle:
            member.resume_polls()
        return True

    def read(self, this: ThisNode, now: Timestamp) -> Board:
        """Return the board, with what a node would look up of the other Nodes."""
        names = find_nodes_to_look_up(self.board, this, now) if self.deleted else ()
        servers = self.servers if this.is_control_plane else {}
        nodes = NodeFacts(
            servers=frozenset(servers),
            unready=tuple(name for name, is_ready in servers.items() if not is_ready),
            gone=frozenset(self.deleted.intersection(names)),
        )
        return replace(self.board, nodes=nodes)

    def count_days(self, seconds: float) -> None:
        for member in [one for one, due in self.counting.items() if due <= seconds]:
            member.poll()


class Member(Node):
    """A node that decides by the product's rules what its workers would write."""

    def __init__(
        self,
        name: str,
        agenda: Agenda,
        *,
        like: str,
        reboot: Callable[[], None],
        api: Api,
        is_server: bool,
        observe: Callable[[], SoakObservation],
    ) -> None:
        super().__init__(name, agenda, like, reboot)
        self._api = api
        self._is_server = is_server
        self._observe = observe
        self._membership = Membership()
        self._last: Looked | None = None
        self._reservation: reserving.Reservation | None = None
        self._polled: tuple[object, ...] = ()
        """The trial and the work that the last poll has seen."""
        self._is_open = False
        """It has a report on the board that time or other nodes may change."""
        self._timer = 0
        self._skips_every = 0.0
        """Seconds between the polls that are being skipped."""

    @property
    def membership(self) -> Membership:
        return self._membership

    def installs(self, wanted: Choice, parts: tuple[str, ...]) -> None:
        self._has_flag = True
        self._api.counting.pop(self, None)
        super().installs(wanted, parts)

    def set_desired_state(self, desired: DesiredState) -> None:
        """Do nothing: the cluster reads the cordon from the trial."""

    def _start_daemon(self) -> None:
        self.asked: Asked | None = None
        self._has_flag = False
        self._not_before = self._stirred = self._agenda.seconds

    def hangs(self) -> None:
        self._timer += 1
        self._api.idle.pop(self, None)
        self._api.counting.pop(self, None)

    # --- what it answers ------------------------------------------------------------------------

    def may_reboot(self, *, reserve: bool = False) -> bool:
        if not (candidate_if_armed(self.trial) or self.trial.wants_reboot):
            return False
        kind, now = self._kind(), self._agenda.seconds
        if self._api.refused.get(kind, 0.0) > now:
            return False
        self._api.count_days(now)
        asked = self.poll(reserve=reserve)
        if why_not := why_no_permission(self.trial, asked, seen=True) or asked.quorum_waits:
            has_failed = asked.permission.answer is Answer.FAILED
            self._api.refused[kind] = now + (6 * HOUR if has_failed else 9 * MINUTE)
        return self._is_reboot_useful_and_safe(why_not)

    def is_reboot_required(self) -> bool:
        if self._has_flag or not self.may_reboot():
            return self._has_flag
        return bool(self.trial.wants_reboot or (self._last and self._last.calls))

    def _kind(self) -> Hashable:
        """Return a value that nodes share if the board cannot tell them apart."""
        is_special = self._reservation or self.trial.wants_reboot or self._is_open
        return self.name if is_special else (self._candidate(), self._is_server)

    def _candidate(self) -> Candidate | None:
        return wanted_boot_set_as_fleet_candidate(self.outlook) if self.outlook else None

    # --- when it polls --------------------------------------------------------------------------

    def wake(self) -> None:
        self._stirred = self._agenda.seconds
        if pause := self._skips_every:
            at = self._membership.looked_at
            skipped = seconds_between(at, self._agenda.timestamp()) // pause * pause
            self._membership = replace(self._membership, looked_at=add_seconds(at, skipped))
        self._schedule()

    def resume_polls(self) -> None:
        """Poll at the product's pace again, because the board has changed."""
        if self._skips_every:
            self.wake()
        self._stirred = self._agenda.seconds

    def _schedule(self) -> None:
        """Set the timer. Ever more polls are skipped while nothing happens to an open report."""
        now, pause = self._agenda.seconds, self._seconds_until_poll()
        self._timer += 1
        self._skips_every, calm = 0.0, now - self._stirred
        if calm > self._api.board.rules.soak + SOON:
            self._skips_every, pause = pause, max(pause, min(3 * calm, 7 * DAY))
        self._agenda.after(
            max(pause, self._not_before - now), partial(self._on_timer, self._timer)
        )

    def _seconds_until_poll(self) -> float:
        now = self._agenda.timestamp()
        known = LocalFleetState(
            trial=self.trial,
            wanted=self._candidate(),
            membership=self._membership,
            asked=self.asked,
            last=self._last,
            share=0.5,
            reservation=reserving.reservation_for_this_boot(self._reservation, self.trial),
        )
        if self._polled[:1] != (self.trial,):
            return poll_times.seconds_until_next_poll(known, now=now)
        pause = min(poll_times._applicable_poll_intervals(known, now), default=DAY)
        return max(0.0, pause - seconds_between(self._membership.looked_at, now))

    def _on_timer(self, timer: int) -> None:
        if timer != self._timer:
            return
        if self._polled != (self.trial, self._observe(), self._api.board.rules):
            if not candidate_if_armed(self.trial) or self._kind() not in self._api.unmoved:
                self.poll()
        elif self._is_waiting_for_news():
            self._membership = replace(self._membership, looked_at=self._agenda.timestamp())
            self._skips_every = self._seconds_until_poll()
        elif self._soak_left() > 0 or self.trial.phase not in AT_REST:
            self._not_before = self._agenda.seconds + SHORTEST
            self._membership = replace(self._membership, looked_at=self._agenda.timestamp())
            self._schedule()
        else:
            self.poll()

    def _is_waiting_for_news(self) -> bool:
        """Return whether only a verdict, new pods or another node can change this node's entry."""
        if not self._is_open:
            return True
        board = self._api.board
        return self in self._api.idle and all(
            one.said not in {Said.TRYING, Said.NEXT} and not find_soak_to_recheck(board, one)
            for one in board.reports_by(self.name)
        )

    def _soak_left(self) -> float:
        entry = self._last.entry if self._last else None
        if not (entry and entry.soaking and entry.boot):
            return 0.0
        return self._api.board.rules.soak - seconds_between(entry.at, self._agenda.timestamp())

    # --- the workers ----------------------------------------------------------------------------

    def poll(self, *, reserve: bool = False) -> Asked:
        """Poll the board as trialboot-fleet.service does; return the answer."""
        now, candidate = self._agenda.timestamp(), candidate_if_armed(self.trial)
        fingerprint = candidate.boot_set.fingerprint if candidate else None
        asked = Asked(at=now, permission=_AWAY, fingerprint=fingerprint)
        if self._api.is_away():
            self.asked, self._polled = asked, ()
            self._timer += 1
            self._agenda.after(5 * MINUTE, partial(self._on_timer, self._timer))
            return asked
        asked = self.asked = self._update_entry(asked, reserve=reserve)
        self._membership = replace(self._membership, seen=True, looked_at=now)
        recall = find_recall_of_known_good(
            self._api.board.rules, self.trial, self._membership.claim
        )
        if recall and not why_recall_impossible(self.trial, recall):
            self._recall(recall.fingerprint, recall.part)
        reports = self._last.entry.all_reports if self._last and self._last.entry else ()
        is_awaited = any(one.is_under_way or one.soaking or one.idle for one in reports)
        self._not_before = self._agenda.seconds + (SHORTEST if is_awaited else FIRST_PAUSE)
        self._schedule()
        return asked

    def _this_node(self) -> ThisNode:
        trial, now = self.trial, self._agenda.timestamp()
        held = self._reservation = reserving.reservation_for_this_boot(self._reservation, trial)
        is_futile = reserving.expects_no_fleet_answer_at_shutdown(
            held, control_plane=self._is_server
        )
        return ThisNode(
            node=self.name,
            trial=trial,
            claim=self._membership.claim,
            wanted=(candidate_if_armed(trial) and self._candidate())
            or Unknown("nothing is armed"),
            since=time_when_candidate_was_armed(trial),
            must_call=not (is_futile or self._has_flag)
            and (self._was_missed() or reserving.is_second_trial_armed(trial)),
            is_control_plane=self._is_server,
            reserved=reserving.reservation_time_if_still_valid(held, now),
            in_vain=reserving.why_stop_requesting_reboots(held),
        )

    def _was_missed(self) -> bool:
        uptime = self._agenda.seconds - self.started
        return reserving.has_reboot_skipped_candidate(self.trial, self._agenda.timestamp(), uptime)

    def _update_entry(self, asked: Asked, *, reserve: bool) -> Asked:
        now, candidate = asked.at, candidate_if_armed(self.trial)
        this = replace(self._this_node(), observed=self._observe())
        board = self._api.read(this, now)
        found = decide_entry_and_permission(board, this, now=now)
        held = self._reservation
        is_yes = (found.return_turn or found.permission).is_granted
        renews = reserve and is_yes and bool(self._is_server or held or self._was_missed())
        if renews or this.reserved:
            reserved = now if renews else this.reserved
            this = replace(
                this,
                reserved=reserved if candidate and found.permission.is_granted else NEVER,
                leaves=renews,
            )
            found = decide_entry_and_permission(board, this, now=now)
        self._reservation = held and reserving.release_reservation(held)
        if candidate and this.reserved:
            self._reservation = reserving.renew_reservation(
                held, self.trial, candidate, this.reserved
            )
        if has_written := self._api.write(self.name, found.entry):
            self._stirred = self._agenda.seconds
        elif candidate and (kind := self._kind()) != self.name:
            self._api.unmoved.add(kind)
        polled, self._polled = self._polled, (self.trial, this.observed, board.rules)
        if (
            has_written
            or polled != self._polled
            or (self._last and self._last.calls != found.calls)
        ):
            self._last = build_state_for_next_poll(
                self._api.board, this, found, boot=self.boot, now=now
            )
        self._note_open_reports()
        return replace(
            asked,
            permission=found.permission,
            return_turn=found.return_turn,
            quorum_waits=found.quorum_waits,
        )

    def _note_open_reports(self) -> None:
        api, claim = self._api, self._membership.claim
        reports = api.board.reports_by(self.name)
        last = next((one for one in reports if claim and one.candidate == claim.candidate), None)
        self._is_open = any(one.soaking or one.said in {Said.TRYING, Said.NEXT} for one in reports)
        api.idle.pop(self, None)
        api.counting.pop(self, None)
        if last and last.said is Said.WORSE:
            self._is_open = True
        elif last and last.idle:
            self._is_open = True
            api.idle |= {} if last.rechecked or self.behind else {self: None}
        elif last and last.days < MAX_DAYS and not self.behind:
            age = seconds_between(last.at, self._agenda.timestamp())
            api.counting[self] = self._agenda.seconds + DAY - age % DAY + RARELY

    def _ask_at_shutdown(self) -> Asked | None:
        """Ask as trialboot-ask.service does. A server has stopped its own API server by then."""
        armed, wanted, now = (
            candidate_if_armed(self.trial),
            self._candidate(),
            self._agenda.timestamp(),
        )
        if not (armed and wanted and self._is_waiting()):
            return None
        self._api.count_days(self._agenda.seconds)
        this = replace(self._this_node(), must_call=False)
        board = self._api.read(this, now)
        claim = Claim(fingerprint=armed.boot_set.fingerprint, candidate=wanted, at=now)
        if self._is_server or self._api.is_away():
            permission = _RESERVED if this.reserved else _AWAY
            if not this.reserved and self.asked and self.asked.permission.is_granted:
                self._reservation = reserving.increment_unanswered_shutdowns(
                    self._reservation, self.trial, armed, now
                )
        else:
            permission = decide_entry_and_permission(board, this, now=now).permission
            if permission.claims:
                self._api.write(self.name, build_entry_for_permitted_trial(board, this, claim))
            if self._reservation and not permission.is_granted:
                self._reservation = reserving.release_reservation(self._reservation)
        if permission.is_granted:
            self._membership = replace(self._membership, claim=claim)
        return Asked(at=now, permission=permission, fingerprint=claim.fingerprint)
