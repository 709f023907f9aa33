"""Sorts the board's reports into the evidence for and against one update."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Final

from trialboot.core.rollout.board import Board, BoardSettings, BoardUpdate
from trialboot.core.rollout.board_entries import (
    Entry,
    Failed,
    PackagesFailed,
    Passed,
    Proven,
    RebootRequested,
    Rejected,
    Soaking,
    Stalled,
    Trying,
)
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.update.firmware_parts import (
    has_other_version,
    select_firmware_parts,
    stands_for_many_firmware_files,
)
from trialboot.core.update.part import PartKind, parse_part, select_parts
from trialboot.features.fleet.rules.board.reported_suspects import (
    has_cni_changed_since,
    list_failures_that_firmware_may_explain,
    list_suspect_firmware,
)

DAY: Final = 86400.0
NEXT_LASTS: Final = 48 * 3600.0
"""Seconds after which the fleet stops waiting for a node that has requested its reboot."""
MAX_DAYS: Final = 6
"""The most days on an update that a node reports."""
RECENT_DAYS: Final = 2
"""The days that a node must report on an update before its silence is no longer blamed on it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportsOnUpdate:
    """The reports that bear on a node's update."""

    others: tuple[Entry, ...]
    """Those of other nodes on any of its parts."""
    successes: tuple[Proven, ...]
    """The confirmed ones of living nodes that cover all its parts."""
    proven: tuple[Proven, ...]
    """The successes in its node group that are old enough for this node."""
    against: tuple[Entry, ...]
    """Those whose trouble counts against it, and the node's own inconclusive failure."""
    not_back: tuple[Entry, ...]
    """Soaks that applications have failed, in any node group, while the rollback is awaited."""

    @property
    def loaded(self) -> int:
        """The number of nodes in its node group that have proven it under load."""
        return count_distinct_nodes(each for each in self.proven if not each.idle)

    @property
    def works_somewhere(self) -> bool:
        """Whether a node of any node group has proven it under load."""
        return any(not each.idle for each in self.successes)


def gather_evidence(
    board: Board, node: str, update: BoardUpdate, now: Timestamp, late: float = 0.0
) -> ReportsOnUpdate:
    """Return the evidence. Real work in the node's node group outweighs trouble in others."""
    reports = list_reports_on_parts(board, update.all_parts)
    others = tuple(each for each in reports if each.node != node)
    covering = (e for e in others if {*update.parts} <= {*list_tested_parts(e, update)})
    successes = tuple(select_successes_of_healthy_nodes(board, covering, now))
    alike = (each for each in successes if each.update.node_group == update.node_group)
    proven = tuple(each for each in alike if seconds_between(each.at, now) >= late)
    has_worked = any(not each.idle for each in proven)
    split = {*list_failures_that_firmware_may_explain(reports, node, update)}
    alone = [x for x in board.reports if is_final_failure(x) and is_only_firmware(x.update)]
    counting = (x for x in reports if x.node != node or count_inconclusive_failures(x))
    applying = [
        each
        for each in counting
        if _applies_to(each, update, is_gone=each.node in board.nodes.gone)
        if not (each in split or _is_set_aside_for_firmware(board, each, update, alone))
    ]
    against = tuple(
        each
        for each in applying
        if not has_worked or is_same_node_group(each, update) or _holds_all_groups(each)
    )
    not_back = tuple(x for x in applying if awaits_rollback_for_applications(board, x))
    return ReportsOnUpdate(
        others=others, successes=successes, proven=proven, against=against, not_back=not_back
    )


def _holds_all_groups(report: Entry) -> bool:
    """Return whether applications or agents fail in a soak. Other groups run them too."""
    has_failing = isinstance(report, Passed) and report.is_unhealthy and bool(report.failing)
    return has_failing or (isinstance(report, Stalled) and not report.relapsed)


def awaits_rollback_for_applications(board: Board, report: Entry) -> bool:
    """Return whether applications have failed a node's soak, and it still runs that update."""
    is_not_back = isinstance(report, Failed) and report.is_unhealthy and bool(report.blamed)
    return is_not_back and report.node not in board.nodes.gone


def list_tested_parts(report: Entry, update: BoardUpdate) -> tuple[str, ...]:
    """Return the parts for which a success counts: firmware files only if it has loaded them.

    If a report does not say that its trial loads them, all parts count.
    """
    parts = report.update.parts
    if report.update.loads_firmware or not update.loads_firmware:
        return parts
    files = select_parts(parts, PartKind.FIRMWARE)
    return tuple(part for part in parts if part not in files)


def _applies_to(report: Entry, update: BoardUpdate, *, is_gone: bool) -> bool:
    """Return whether trouble with a report's change is evidence against one that shares a part.

    It is not if the update replaces the reported kernel. Whether an added kernel deserves a
    trial is left to the reporting node (`Rejected.unless`), as long as there is one. So is
    whether mended firmware does, or another CNI.
    """
    unless = report.unless if isinstance(report, Rejected) else ()
    if unless and {*unless} <= {*update.parts}:
        return False
    tried, wanted = find_kernel_part(report.update), find_kernel_part(update)
    if is_gone and (
        has_other_version(update.all_parts, report.update.parts)
        or has_cni_changed_since(report, update)
    ):
        return False
    if not wanted or tried == wanted:
        return True
    has_nobody_to_narrow_it = is_gone and bool(report.update.parts)
    return not (tried or has_nobody_to_narrow_it)


def _is_set_aside_for_firmware(
    board: Board, report: Entry, update: BoardUpdate, alone: Sequence[Entry]
) -> bool:
    """Return whether an update lacks the failed firmware, or has it without the kernel."""
    is_explained = _is_explained_by_firmware(report, update, alone)
    return is_explained or is_firmware_due_for_own_trial(board, report, update)


def _is_explained_by_firmware(report: Entry, update: BoardUpdate, alone: Sequence[Entry]) -> bool:
    """Return whether a kernel had firmware that has failed `alone`, and that the update lacks."""
    if isinstance(report, Proven) or not find_kernel_part(report.update):
        return False
    lacked = {*select_firmware_parts({*report.update.parts}.difference(update.all_parts))}
    return bool(lacked) and any(
        lacked.issuperset(list_suspect_firmware(each))
        or any(map(stands_for_many_firmware_files, lacked.intersection(each.update.parts)))
        for each in alone
    )


def is_firmware_due_for_own_trial(board: Board, report: Entry, update: BoardUpdate) -> bool:
    """Return whether firmware that failed with a kernel is due alone, after another kernel."""
    kernel = find_kernel_part(report.update)
    if not (kernel and isinstance(report, Failed) and is_only_firmware(update)):
        return False
    later = (e for e in board.reports if isinstance(e, Trying | Passed) and e.at > report.at)
    return any(find_kernel_part(each.update) not in {"", kernel} for each in later)


def is_final_failure(report: Entry) -> bool:
    """Return whether a node has found its update to blame, and will not try it again."""
    return isinstance(report, Failed) and report.inconclusive_count != 1 and not report.shared


def is_only_firmware(update: BoardUpdate) -> bool:
    """Return whether an update is firmware or microcode, and at most the initrd around it."""
    firmware = select_firmware_parts(update.parts)
    initrds = select_parts(update.parts, PartKind.INITRD)
    return bool(firmware) and len(firmware) + len(initrds) == len(update.parts)


def find_kernel_part(update: BoardUpdate) -> str:
    """Return the part that names an update's kernel; empty if it keeps the kernel."""
    return _find_kernel_among(update.parts)


@lru_cache(256)  # thousands of reports name a few updates
def _find_kernel_among(parts: tuple[str, ...]) -> str:
    return next(iter(select_parts(parts, PartKind.KERNEL)), "")


def find_kernel_release(update: BoardUpdate) -> str:
    """Return the release of an update's kernel; empty if it keeps the kernel."""
    return parse_part(find_kernel_part(update)).subject


def select_successes_of_healthy_nodes(
    board: Board, reports: Iterable[Entry], now: Timestamp
) -> list[Proven]:
    """Return the confirmed successes of nodes that are well. A dead one vouches for nothing."""
    dead = board.nodes.gone | board.nodes.down
    living = (
        e for e in reports if isinstance(e, Proven) and not e.is_unhealthy and e.node not in dead
    )
    return [each for each in living if is_confirmed_success(each, board.rules, now)]


def count_days_with_update(report: Passed, now: Timestamp) -> float:
    """Return the days that a node has reported. Without a soak it reports none: age counts."""
    return report.days if report.boot else seconds_between(report.at, now) / DAY


def count_inconclusive_failures(report: Entry) -> int:
    """Return how many trials behind a report ended without proof, unless a later one passed."""
    return report.inconclusive_count if isinstance(report, Trying | Failed) else 0


def list_blamed_applications(report: Entry) -> tuple[str, ...]:
    """Return the digests of the applications that a report holds against its update."""
    return report.blamed if isinstance(report, Passed | Failed | PackagesFailed) else ()


def list_reports_on_parts(board: Board, parts: Sequence[str]) -> tuple[Entry, ...]:
    """Return the reports of all nodes on these parts; a deleted node's turn as inconclusive."""
    gone, wanted = board.nodes.gone, frozenset(parts)
    about = (each for each in board.reports if is_entry_about_any_part(each, wanted))
    flat = (replace(each, earlier=()) if each.earlier else each for each in about)
    return tuple(
        _report_of_deleted_node(each) if each.node in gone else each
        for each in flat
        if not (each.node in gone and each.is_blank)
    )


def _report_of_deleted_node(report: Entry) -> Entry:
    if isinstance(report, Trying | Soaking):
        why = "its Node was deleted before it had a result"
        inconclusive_count = (
            2 if count_inconclusive_failures(report) or report.inconclusive_at else 1
        )
        return report.as_kind(
            Failed, why=why, boot_set="", inconclusive_count=inconclusive_count, is_unhealthy=False
        )
    return replace(report, retries=False) if isinstance(report, Failed) else report


def do_all_applications_fail(report: Entry) -> bool:
    """Return whether a node has soaked while none of its applications worked, nor does yet."""
    return isinstance(report, Proven) and report.idle and not report.rechecked


def is_confirmed_success(entry: Entry, rules: BoardSettings, now: Timestamp) -> bool:
    """Return whether an entry is a confirmed success that has outlasted the soak."""
    return isinstance(entry, Proven) and seconds_between(entry.at, now) >= rules.soak


def is_entry_about_any_part(entry: Entry, parts: Iterable[str]) -> bool:
    """Return whether an entry is about one of these parts; one without parts is about any."""
    own = entry.update.parts
    return not own or not frozenset(parts).isdisjoint(own)


def is_same_node_group(entry: Entry, update: BoardUpdate) -> bool:
    """Return whether an entry may be from the update's node group, as far as both name theirs."""
    other = entry.update
    is_within = other.node_group in {"", update.node_group, update.network_group}
    return is_within or update.node_group in {"", other.network_group}


def count_distinct_nodes(entries: Iterable[Entry]) -> int:
    """Return the number of distinct nodes: one may have tried the same part more than once."""
    return len({entry.node for entry in entries})


def is_unexpired_reboot_request(entry: Entry, now: Timestamp) -> bool:
    """Return whether an entry is a `next` that has not expired."""
    return isinstance(entry, RebootRequested) and seconds_between(entry.at, now) < NEXT_LASTS
