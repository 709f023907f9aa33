"""A simulated node whose /var fills up: what it keeps in memory, is refused, and loses.

The product decides which decisions need the disk, and keeps the records in the node's folder by
its own mechanism. Records that a simulated node has only as attributes are put back at each boot.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from tests.fleet.agenda import HOUR
from tests.fleet.hosts import Host
from tests.fleet.upgrading import UpgradingMember
from tests.fleet.verdicts import Learned
from trialboot.core.daemon_paths import UNSTORED
from trialboot.core.errors import StoreError
from trialboot.core.packages.transaction import Journal
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.events import Event, SnapshotTaken
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.daemon.unstored_records import TRY_AGAIN
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    without_stale_running_boot_set,
)
from trialboot.features.fleet.rules.polls.poll_times import LocalFleetState
from trialboot.features.history.history_file import HISTORY
from trialboot.host.records import store_unstored
from trialboot.host.unstored_records import MAY_STAY_UNSTORED
from trialboot.report.to_json.state_json import StateFileInputs

if TYPE_CHECKING:
    from tests.fleet.apt import AptSite

_LOST_IN_REBOOT: Final = (
    *("decision", "_membership", "_last", "_reservation", "work", "baseline", "behind"),
    "_ends",
)
"""The attributes that stand for records which stay in memory while the disk is full."""
_UNSTORED_NAMES: Final = frozenset(Path(record).name for record in MAY_STAY_UNSTORED)
_NO_ROOM: Final = Permission(answer=BoardAnswer.WAIT, why="its turn cannot be stored")


@dataclass
class _FullDisk:
    """What was stored when the disk filled up, and what packages have changed since."""

    attributes: dict[str, Any]
    journal: Journal
    drafts: list[Path]
    before: dict[str, int] = field(default_factory=dict)
    after: dict[str, int] = field(default_factory=dict)


class MemberWithDisk(UpgradingMember):
    """It differs from its base class only while its disk is full."""

    _full: _FullDisk | None = None
    _is_catching_up = False

    @property
    def is_disk_full(self) -> bool:
        return bool(self._full and self._full.drafts)

    def fill_disk(self) -> None:
        """Let no record be written any more: a folder stands where each draft would."""
        self._store_work()
        files = map(self._disk.path, (*MAY_STAY_UNSTORED, HISTORY))
        drafts = [file.with_name(f".{file.name}.draft") for file in files]
        for draft in drafts:
            draft.mkdir(parents=True)
        attributes = {name: getattr(self, name) for name in _LOST_IN_REBOOT}
        self._full = _FullDisk(attributes, self._runs.journal, drafts)

    def make_room(self, *, is_up: bool) -> None:
        """Store what is in memory, unless the node is down and has lost that already."""
        assert self._full is not None
        for draft in self._full.drafts:
            draft.rmdir()
        self._full.drafts = []
        if is_up:
            store_unstored(self._disk)
            self._full = None
            if not self.is_going_back:
                self._snapshot()
                self._poll_soon()

    # --- what a reboot loses --------------------------------------------------------------------

    def starts(self, running: BootSetWithEntry) -> None:
        """Boot with the stored records. The first snapshot finds all later runs as one."""
        full = self._full
        if full is None:
            super().starts(running)
            return
        ends = self._ends
        vars(self).update(full.attributes)
        self._runs.journal, self._polled = full.journal, ()
        shutil.rmtree(self._disk.path(UNSTORED), ignore_errors=True)
        if not full.drafts:
            self._full, self._ends = None, ends
        super().starts(running)
        if changed := {x: now for x, now in full.after.items() if now != full.before[x]}:
            self._is_catching_up = True
            super().runs_packages(full.before, changed)
            self._is_catching_up = False

    def runs_packages(self, before: Mapping[str, int], after: Mapping[str, int]) -> None:
        if full := self._full:
            full.before = {x: before[x] for x in after} | full.before
            full.after |= after
        super().runs_packages(before, after)

    def learns(self, view: ClusterView | None) -> None:
        if not self._is_catching_up:  # no verification comes before a boot's first snapshot
            super().learns(view)

    # --- what the disk refuses ------------------------------------------------------------------

    def persist_decision(self, decision: Decision) -> None:
        if self._full:
            raise StoreError("the disk is full")
        super().persist_decision(decision)

    def persist_decision_for_this_boot(self, decision: Decision) -> None:
        super().persist_decision(decision)

    def _advance(self, event: Event) -> None:
        """Drop an event whose decision needs the disk. No baseline is learned either."""
        if not self._full:
            super()._advance(event)
        elif self.trial.boot == self.boot or not isinstance(event, SnapshotTaken):
            baseline = self._baseline
            try:
                super()._advance(event)
            except StoreError:
                self._polled = ()
            self._baseline = baseline

    def retries(self) -> None:
        if not self._full:
            super().retries()

    def _known(self) -> LocalFleetState:
        known = super()._known()
        if not self._full:
            return known
        return replace(known, trial=without_stale_running_boot_set(known.trial, self.boot))

    def _list_facts(self, asked: LastBoardAnswer | None) -> StateFileInputs:
        facts = super()._list_facts(asked)
        if not self._full:
            return facts
        return replace(facts, has_unstored_records=True, trouble=("disk: it is full",))

    def may_reboot(self, *, reserve: bool = False) -> bool:
        """«may-reboot» reserves nothing with a no."""
        return super().may_reboot(reserve=reserve and not self._full)

    def is_reboot_required(self) -> bool:
        """The daemon raises no flag of its own, but it cannot take back that of a package."""
        if self._full:
            return self._has_flag or self.is_reboot_requested
        return super().is_reboot_required()

    def _ask_for_trial(self) -> LastBoardAnswer | None:
        """The board has the trial by the time that the permission cannot be stored."""
        turn, asked = self._membership.last_turn, super()._ask_for_trial()
        if not (self._full and asked and asked.permission.is_granted):
            return asked
        self._membership = replace(self._membership, last_turn=turn)
        return replace(asked, permission=_NO_ROOM)

    def ask_for_upgrade(self, versions: Mapping[str, int]) -> bool:
        """«may-upgrade» cannot store its question."""
        return not (self._full and self.membership.seen) and super().ask_for_upgrade(versions)


def fill_disk(site: AptSite, host: Host, seconds: float) -> None:
    """Fill a host's disk for so long, unless it is full already or the host has left."""
    node = host.node
    if node._full or host not in site.hosts:
        return
    site.note(host.name, f"its disk is full for {seconds / HOUR:.1f} hours")
    node.fill_disk()
    on_disk: dict[str, Learned] = {node.boot: host.learned}

    def keep_baseline(_: Host | None) -> None:
        stored = dict(on_disk.setdefault(node.boot, host.learned))
        in_memory = {x: text for x, text in host.learned if x in _UNSTORED_NAMES and host.is_up}
        host.learned = tuple(sorted((stored | in_memory).items()))

    site.on_change.append(keep_baseline)
    site.agenda.after(seconds + TRY_AGAIN, partial(_make_room, site, host, keep_baseline))


def _make_room(site: AptSite, host: Host, listener: Callable[[Host | None], None]) -> None:
    site.note(host.name, "its disk has room again")
    site.on_change.remove(listener)
    host.node.make_room(is_up=host.is_up)
    if host.is_up:
        site._verify_after(host, 1)
        site.changed(host)
