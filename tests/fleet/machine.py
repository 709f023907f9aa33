"""A simulated node in a folder: the product's records, and its workers over HTTPS."""

import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from tests.fakes import kubelet
from tests.fakes.folder import folder_host, write
from tests.fakes.pki import PKI
from tests.fleet.agenda import Agenda
from tests.fleet.looks import Looks
from tests.fleet.node import Node
from tests.unit.core.trial.samples import target
from trialboot.cluster.api import STRATEGIC, ApiClient
from trialboot.config import read_config
from trialboot.core.errors import ClusterError, HostError
from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardUpdate,
    LastBoardAnswer,
    OneShotAwaitingTurn,
)
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Event, SnapshotTaken
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.changed_parts import short_digest
from trialboot.core.update.update import Update
from trialboot.core.verdict import Verdict
from trialboot.records import (
    fleet_records,
    next_and_past_boot_records,
    node_object_records,
    request_records,
    trial_records,
)
from trialboot.workers import ask_fleet as ask_worker
from trialboot.workers import node
from trialboot.writers import reboot_required_file

UPDATE: Final = ("kernel 6.12.117 #1 SMP Debian 6.12.117-1",)
"""What the update changes, as other nodes know it."""

_CONFIG: Final = f"""\
mode = "armed"
node.kubeconfig = "{kubelet.KUBECONFIG}"
"""


class Machine(Node):
    """A node that has started `old`, and runs each poll of the board."""

    def __init__(
        self,
        root: Path,
        name: str,
        agenda: Agenda,
        *,
        node_group: str,
        server: tuple[PKI, str],
        read_board: Callable[[], object],
        reboot: Callable[[], None],
    ) -> None:
        """`read_board` is called whenever the node may have written to the board."""
        super().__init__(name, agenda, node_group, reboot)
        self._read_board = read_board
        kubelet.install(root, *server, name=name)
        self.host = folder_host(root, now=agenda.now, monotonic=agenda.monotonic, run=_systemctl)
        write(self.host.root, "/etc/trialboot/trialboot.toml", _CONFIG)
        write(self.host.root, "/etc/machine-id", f"{name}\n")
        self._config = read_config(self.host)
        self.old, self.new = (target(f"{number}-{name}") for number in range(2))
        self._candidate = BoardUpdate(parts=UPDATE, node_group=node_group)
        self.installs(self.old, ())
        self.starts(self.old)

    @property
    def membership(self) -> BoardMembership:
        return fleet_records.load_fleet_membership(self.host)

    @property
    def is_proven(self) -> bool:
        """Whether `new` is this node's known-good."""
        return self.trial.known_good == self.new.boot_set

    def gets_packages(self) -> None:
        """Install `new`."""
        self.installs(self.new, self._candidate.parts)

    def installs(self, wanted: BootSetWithEntry, parts: tuple[str, ...]) -> None:
        write(self.host.root, reboot_required_file.FLAG, "*** System restart required ***\n")
        super().installs(wanted, parts)

    def _advance(self, event: Event) -> None:
        """Describe a snapshot's update too. The node's kind stands for the image of its CNI."""
        if isinstance(event, SnapshotTaken):
            parts = self._parts[self.wanted.boot_set.fingerprint]
            update = Update(
                parts=parts, dependencies=(f"cni agent {short_digest([self.node_group])}",)
            )
            event = replace(event, wanted=replace(self.wanted, update=update))
        super()._advance(event)

    def is_judged(self, verdict: Verdict) -> None:
        was_cordoned = self.trial.cordon
        super().is_judged(verdict)
        if was_cordoned:
            with suppress(ClusterError):
                node.work(self.host)  # it lifts the cordon, without which no soak begins

    def wake(self) -> None:
        self._looks.reschedule_if_changed()

    def hangs(self) -> None:
        self._looks.on_worker_ended()

    def may_reboot(self, *, reserve: bool = False) -> bool:
        if not (find_armed_update(self.trial) or self.trial.wants_reboot):
            return False
        self._looks.poll()
        if reserve and not self._looks.refusal:
            request_records.REBOOT_INTENT.save(self.host, self.host.timestamp())
            self._looks.poll()
        return self._is_reboot_useful_and_safe(self._looks.last_answer)

    def is_reboot_required(self) -> bool:
        return self.host.exists(reboot_required_file.FLAG)

    def _start_daemon(self) -> None:
        if self._boots > 1:
            self.hangs()
        shutil.rmtree(self.host.path("/run"), ignore_errors=True)
        write(self.host.root, "/proc/sys/kernel/random/boot_id", f"{self.boot}\n")
        write(self.host.root, "/proc/uptime", "0.00 0.00\n")
        self.decision = trial_records.load_or_recover_decision(self.host)
        self._looks = Looks(
            self.host,
            self._agenda,
            boot=self.boot,
            present=lambda: (self.decision, self.next_boot, self._config),
            on_poll=self._read_board,
            recall=self._recall,
        )
        if self.running != self.old:
            self._report_boot()

    def _report_boot(self) -> None:
        """Write this boot's id to the Node, as the kubelet does. Only a soak reads it."""
        patch = {"status": {"nodeInfo": {"bootID": self.boot}}}
        with suppress(ClusterError), ApiClient(self.host) as api:
            api.patch(f"/api/v1/nodes/{self.name}/status", patch, STRATEGIC)

    def _ask_at_shutdown(self) -> LastBoardAnswer | None:
        self._looks.pass_time()
        ask_worker.work(self.host)
        self._read_board()
        answer = fleet_records.PERMISSION.load(self.host)
        return answer if isinstance(answer, LastBoardAnswer) else None

    def _read_next_boot(self) -> NextBoot:
        next_boot = super()._read_next_boot()
        next_and_past_boot_records.NEXT_BOOT.save(self.host, next_boot)
        return next_boot

    def _set_waiting(self, waiting: OneShotAwaitingTurn | None) -> None:
        super()._set_waiting(waiting)
        if waiting:
            fleet_records.WAITING.save(self.host, waiting)
        else:
            fleet_records.WAITING.remove(self.host)

    def persist_decision(self, decision: Decision) -> None:
        trial_records.save_decision(self.host, decision)
        self.decision = decision

    def set_desired_state(self, desired: DesiredNodeState) -> None:
        node_object_records.save_desired_state(self.host, desired)


def _systemctl(argv: Sequence[str], **_: Any) -> str:
    if argv[0] != "systemctl":
        raise HostError(f"this node has no {argv[0]}")
    return "  412 reboot.target start waiting\n"
