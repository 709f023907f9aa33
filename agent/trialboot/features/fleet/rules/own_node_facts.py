"""Defines what a node knows of itself when it polls the board."""

from dataclasses import dataclass, field

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.kubernetes.replicated_volumes import ReplicatedVolume
from trialboot.core.moment import Moment
from trialboot.core.rollout.board import Board, BoardUpdate, LastTakenTurn
from trialboot.core.rollout.board_entries import Entry, PackagesFailed
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.how_boots_ended import BootEnd
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.board.board_memory import BoardMemory
from trialboot.features.fleet.rules.soaks.soak import (
    SoakObservation,
    find_resumed_success,
)
from trialboot.features.fleet.rules.turns.storage import Replicas, is_reboot_a_repair
from trialboot.package_rollout.failures.forgotten_failures import ForgottenFailures
from trialboot.package_rollout.failures.package_results import PackageFacts


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnNodeFacts:
    """What is known of this node when it polls the board."""

    node: str
    trial: Trial
    """It must have seen the running boot, or a failure may look like an unused permission."""
    last_turn: LastTakenTurn | None
    wanted: BoardUpdate | Unknown = Unknown("nothing is armed")
    """What the armed update changes. While it waits, no failure is held against it."""
    refused: Entry | None = None
    """The report of a rehearsal on this node: see `build_rehearsal_refusal_report`."""
    since: Timestamp = NEVER
    """When the update was armed."""
    late: float = 0.0
    """As in `decide_permission`."""
    needs_reboot_request: bool = False
    """The update waits, and nothing on this host asks for a reboot any more."""
    observed: SoakObservation | None = None
    """What this poll has seen of the node's work; None outside a soak."""
    upgraded: SoakObservation | None = None
    """The same, compared with the time before its last package run."""
    is_control_plane: bool | None = None
    """None while the node's role is not known."""
    reserved: Timestamp = NEVER
    """When this node last renewed its reservation; empty without a valid one."""
    why_no_more_reboots: str = ""
    """Why no further reboot is requested for the update; or empty."""
    is_about_to_reboot: bool = False
    """`may-reboot` asks for its turn, because a reboot follows."""
    is_undrainable: bool = False
    """A drain of this node was given up, and its blockers are still there."""
    second_trial: bool = True
    """The setting `boot.second_trial`."""
    last: Entry | None = None
    """As `PollState.entry`."""
    last_poll_boot: str = ""
    """As `PollState.boot`; empty if no poll is stored."""
    forgotten: ForgottenFailures | None = None
    volumes: tuple[ReplicatedVolume, ...] | Unknown = ()
    """The replicated volumes that its reboot would concern."""
    is_storage_failing: bool = False
    """They are unknown because of an error, and not because nodes may not read them."""
    is_storage_unread: bool = False
    """As in `LastBoardAnswer`."""
    packages: PackageFacts = field(default_factory=PackageFacts)
    work: KnownWorkloads = field(default_factory=KnownWorkloads)
    ends: tuple[BootEnd, ...] = ()
    """How its last boots have ended."""
    memory: BoardMemory = field(default_factory=BoardMemory)
    """As `PollState.board`."""
    boot: str = ""
    uptime: float = 0.0

    def moment_at(self, clock: Timestamp) -> Moment:
        """Return the moment of this poll."""
        return Moment(at=clock, boot=self.boot, uptime=self.uptime)

    @property
    def forgotten_reports(self) -> tuple[PackagesFailed, ...]:
        """Its reports on failures of packages that only the board remembers."""
        return self.forgotten.list_standing(self.trial, self.node) if self.forgotten else ()

    @property
    def has_replicas(self) -> bool:
        """Whether it is known to have a replica of a replicated volume."""
        return not isinstance(self.volumes, Unknown) and bool(self.volumes)

    @property
    def replicas(self) -> Replicas:
        """What its reboot means for those volumes."""
        return Replicas(self.volumes, self.is_storage_failing, is_reboot_a_repair(self.trial))

    @property
    def reset(self) -> BootEnd | None:
        """The end without a shutdown that has led to this boot; None if there was none."""
        found = (end for end in self.ends if end.found_in == self.trial.boot and end.is_abrupt)
        return next(found, None)


def find_watched_update(board: Board, this: OwnNodeFacts) -> LastTakenTurn | None:
    """Return the update that a node watches: the last it has tried, or the one it returned to."""
    good = this.trial.known_good
    resumed = find_resumed_success(board.reports_by(this.node), this.trial, this.last_turn)
    if not (resumed and good):
        return this.last_turn
    return LastTakenTurn(fingerprint=good.fingerprint, update=resumed.update, at=resumed.at)
