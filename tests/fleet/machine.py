"""A simulated node: a folder with the product's records, laws and workers.

Of the machine below them, a boot loader is left that has one default and one one-shot. What a
snapshot would read is given.
"""

import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from tests.fakes import kubelet
from tests.fakes.folder import folder_host, write
from tests.fakes.pki import PKI
from tests.fleet.agenda import DAY, Agenda
from tests.fleet.looks import Looks
from tests.unit.core.trial.outlooks import OUTLOOK
from tests.unit.core.trial.samples import choice
from trialboot.cluster.api import STRATEGIC, Api
from trialboot.config import read_config
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import ClusterError, HostError, TrialbootError
from trialboot.core.facts import BootId, EntryId, Unknown
from trialboot.core.gate.armed import armed_candidate_if_pinned
from trialboot.core.gate.board import Asked, Board, Candidate, Waiting
from trialboot.core.gate.turn import OneShotAction, ShutdownFacts, decide_candidate_at_shutdown
from trialboot.core.trial.actions import Action, BootOnce, ForgetOnce
from trialboot.core.trial.boot_end import BootEnd, Ending
from trialboot.core.trial.events import Booted, Event, Judgement, Recalled, SnapshotTaken
from trialboot.core.trial.may_reboot import reboot_obstacles
from trialboot.core.trial.node import DesiredState
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.reboot import why_change_held_back, will_next_boot_set_differ
from trialboot.core.trial.state import Decision, desired_loader
from trialboot.core.trial.values import Choice
from trialboot.core.verify.verdict import Outcome, Verdict
from trialboot.core.words import Phase
from trialboot.daemon import performing
from trialboot.nextboot.waiting import is_candidate_waiting, needs_fleet_permission
from trialboot.workers import ask_fleet as ask_worker
from trialboot.workers import node
from trialboot.writers import reboot_flag, store

UPDATE: Final = ("kernel 6.12.117 #1 SMP Debian 6.12.117-1",)
"""What the update changes, as other nodes know it."""

_CONFIG: Final = f"""\
mode = "armed"
node.kubeconfig = "{kubelet.KUBECONFIG}"
"""


class RebootingError(TrialbootError):
    """A decision goes on after the reboot that it has asked for."""


class Machine:
    """A node that is switched on. It is told what happens, and tells when it wants to reboot."""

    def __init__(
        self,
        root: Path,
        name: str,
        agenda: Agenda,
        *,
        like: str,
        server: tuple[PKI, str],
        read_board: Callable[[], Board | Unknown | None],
        reboot: Callable[[], None],
    ) -> None:
        """`read_board` is for `Looks`; `reboot` is called when the node wants to go back."""
        self.name = name
        self._agenda = agenda
        self._read_board = read_board
        self._wants_reboot = reboot
        kubelet.install(root, *server, name=name)
        self.host = folder_host(root, now=agenda.now, monotonic=agenda.monotonic, run=_systemctl)
        write(self.host.root, "/etc/trialboot/trialboot.toml", _CONFIG)
        write(self.host.root, "/etc/machine-id", f"{name}\n")
        self._config = read_config(self.host)
        # Each host builds its own initrd: no two have the same fingerprint.
        self.old, self.new = (choice(f"{which}-{name}") for which in ("old", "new"))
        self._wanted = self.old
        self._once: EntryId | None = None
        self._candidate = Candidate(parts=UPDATE, like=like)
        self._boots = 0
        self._ends: tuple[BootEnd, ...] = ()
        self._spared = 0
        self.starts(self.old)

    # --- what happens to it ---------------------------------------------------------------------

    def starts(self, running: Choice) -> None:
        """Boot: what is in /run is gone, and a new daemon learns what runs."""
        self._boots += 1
        self.boot = BootId(f"{self.name}-{self._boots}")
        self.running = running
        self.is_going_back = False
        self._ends = tuple(
            end if end.found_in else replace(end, found_in=self.boot) for end in self._ends
        )
        shutil.rmtree(self.host.path("/run"), ignore_errors=True)
        write(self.host.root, "/proc/sys/kernel/random/boot_id", f"{self.boot}\n")
        write(self.host.root, "/proc/uptime", "0.00 0.00\n")
        self.decision = store.load_or_recover_decision(self.host)
        self.outlook: Outlook | None = None
        self._looks = Looks(
            self.host,
            self._agenda,
            node=self.name,
            boot=self.boot,
            present=lambda: (self.decision, self.outlook, self._config),
            read_board=self._read_board,
            recall=self._recall,
        )
        if running == self.new:
            self._report_boot()
        self.decision = performing.perform_remaining_actions(self.decision, self)
        self._snapshot()
        self._looks.reschedule_if_changed()

    def gets_packages(self) -> None:
        """Install the update; its packages ask for a reboot."""
        self._wanted = self.new
        write(self.host.root, reboot_flag.FLAG, "*** System restart required ***\n")
        self._snapshot()
        self._looks.reschedule_if_changed()

    def is_judged(self, outcome: Outcome) -> None:
        reasons = () if outcome is Outcome.SOUND else ("cilium-agent does not stay up",)
        verdict = Verdict(outcome=outcome, reasons=reasons)
        was_proven = self.is_proven
        self._advance(Judgement(boot=self.boot, at=self.host.timestamp(), verdict=verdict))
        if self.is_proven and not was_proven:
            with suppress(ClusterError):
                node.work(self.host)  # it lifts the cordon, without which no soak begins
            self._snapshot()
        self._looks.reschedule_if_changed()

    def goes_down(self) -> Choice:
        """Reboot in order: ask, then point the boot loader; return what boots then."""
        self._looks.on_worker_ended()
        self._looks.pass_time()
        self._spared, self._looks.spared = self.count_spared(), 0
        ask_worker.work(self.host)
        answer = store.load(self.host, store.PERMISSION, Asked)
        candidate = armed_candidate_if_pinned(self.decision)
        turn = decide_candidate_at_shutdown(
            ShutdownFacts(
                armed=True,
                asks=needs_fleet_permission(self.host),
                waits=is_candidate_waiting(self.host, self.decision.trial),
                decision=self.decision,
                answer=answer if isinstance(answer, Asked) else None,
                once=self._once,
                against_default="",
                loads=self._wanted.boot_set.fingerprint,
            )
        )
        if turn.move is OneShotAction.TAKE and candidate:
            self._once = candidate.entry
            store.remove(self.host, store.WAITING)
        assert turn.move is not OneShotAction.TAKE_BACK, (
            "it has known its fleet since it was installed"
        )
        return self._load()

    def hangs(self) -> None:
        """Stop for good, without a word."""
        self._looks.on_worker_ended()

    def panics(self) -> Choice:
        """Crash, and leave a log in pstore; return what boots then."""
        self._looks.on_worker_ended()
        self._spared, self._looks.spared = self.count_spared(), 0
        end = BootEnd(
            boot=self.boot,
            found_in=BootId(""),
            at=self.host.timestamp(),
            release=self.running.boot_set.release,
            how=Ending.PANIC,
            lines=("Kernel panic - not syncing: Fatal exception",),
        )
        self._ends = (*self._ends, end)
        return self._load()

    def _load(self) -> Choice:
        """Choose as the boot loader does: the one-shot, which is then gone, or the default."""
        once, self._once = self._once_choice(), None
        default = desired_loader(self.decision.trial).default
        return once or next(each for each in (self.old, self.new) if each.boot_set == default)

    def _once_choice(self) -> Choice | None:
        return next((each for each in (self.old, self.new) if each.entry == self._once), None)

    def _report_boot(self) -> None:
        """Write this boot's id to the Node, as the kubelet does. Only a soak reads it."""
        patch = {"status": {"nodeInfo": {"bootID": self.boot}}}
        with suppress(ClusterError), Api(self.host) as api:
            api.patch(f"/api/v1/nodes/{self.name}/status", patch, STRATEGIC)

    # --- what it answers ------------------------------------------------------------------------

    @property
    def is_proven(self) -> bool:
        """Whether the update is this node's known-good."""
        return self.decision.trial.known_good == self.new.boot_set

    def may_reboot(self) -> bool:
        """Answer «trialboot may-reboot»: a reboot is safe, and would try what waits."""
        return not self._against_reboot()

    def has_ended_trial(self) -> bool:
        """Answer what kured waits for after a reboot: another one is safe, if it tries nothing."""
        permission = self._looks.why_no_permission
        held_back = why_change_held_back(
            self.decision.trial, self.outlook, no_permission=permission
        )
        return set(self._against_reboot()) <= {held_back}

    def _against_reboot(self) -> tuple[str, ...]:
        return reboot_obstacles(
            self.decision.trial,
            self.outlook,
            package_run="",
            unfinished=bool(self.decision.todo),
            stale=False,
            no_permission=self._looks.why_no_permission,
        )

    def boots_another(self) -> bool:
        """Answer «trialboot next --exit-code»."""
        permission = self._looks.why_no_permission
        return (
            will_next_boot_set_differ(self.decision.trial, self.outlook, no_permission=permission)
            is True
        )

    def is_reboot_required(self) -> bool:
        """Answer what unattended-upgrades asks."""
        return self.host.exists(reboot_flag.FLAG)

    def count_spared(self) -> int:
        """Return how many looks were not sent, because they would have changed nothing."""
        return self._spared + self._looks.spared

    # --- the daemon -----------------------------------------------------------------------------

    def _snapshot(self) -> None:
        """Look at the next boot, and tell the trial first what runs, and then what is wanted."""
        trial = self.decision.trial
        waits = trial.candidate if is_candidate_waiting(self.host, trial) else self._once_choice()
        changes = trial.known_good is not None and trial.known_good != self._wanted.boot_set
        self.outlook = replace(
            OUTLOOK,
            taken_at=self.host.timestamp(),
            boot=self.boot,
            running=self.running,
            wanted=self._wanted,
            next_entry=self._wanted.entry,
            once_pending=waits is not None,
            once=waits,
            changes=OUTLOOK.changes if changes else (),
            parts=self._candidate.parts if changes else (),
            like=self._candidate.like if changes else "",
        )
        store.save(self.host, store.OUTLOOK, self.outlook)
        at, pending = self.outlook.taken_at, waits is not None
        booted = Booted(
            at=at,
            boot=self.boot,
            running=self.running,
            once_pending=pending,
            once=waits,
            ends=self._ends,
        )
        self._advance(booted)
        if not self.is_going_back:
            self._advance(SnapshotTaken(at=at, wanted=self._wanted, once=waits))

    def _recall(self, fingerprint: Fingerprint, why: str) -> None:
        self._advance(Recalled(at=self.host.timestamp(), fingerprint=fingerprint, why=why))
        self._snapshot()

    def _advance(self, event: Event) -> None:
        self._looks.catch_up()
        policy = replace(self._config.policy, armed=True, probation_seconds=7 * DAY)
        try:
            self.decision = performing.decide_and_perform(self.decision.trial, event, policy, self)
        except RebootingError:
            self.is_going_back = True
            self._wants_reboot()

    # --- what decisions do to the host: called by `performing` ----------------------------------

    def persist_decision(self, decision: Decision) -> None:
        store.save_decision(self.host, decision)
        self.decision = decision

    def persist_decision_for_this_boot(self, decision: Decision) -> None:
        store.save_decision_until_reboot(self.host, decision)
        self.decision = decision

    def perform_pin_actions(self, actions: Sequence[Action]) -> None:
        """Do what the pin worker does with a one-shot."""
        trial = self.decision.trial
        if trial.phase is not Phase.ARMED:
            store.remove(self.host, store.WAITING)
        for action in actions:
            match action:
                case BootOnce(entry) if trial.candidate and needs_fleet_permission(self.host):
                    fingerprint = trial.candidate.boot_set.fingerprint
                    waiting = Waiting(entry=entry, fingerprint=fingerprint)
                    store.save(self.host, store.WAITING, waiting)
                case BootOnce(entry):
                    self._once = entry
                case ForgetOnce(spent=False):
                    self._once = None
                    store.remove(self.host, store.WAITING)

    def set_desired_state(self, desired: DesiredState) -> None:
        """Store what the Node object should say. Only a blessing is delivered."""
        store.save_desired_state(self.host, desired)

    def reboot(self, why: str) -> None:
        raise RebootingError(why)


def _systemctl(argv: Sequence[str], **_: Any) -> str:
    if argv[0] != "systemctl":
        raise HostError(f"this node has no {argv[0]}")
    return "  412 reboot.target start waiting\n"
