"""Reads what is known from the last rehearsal, and whether the next one is due."""

from typing import Final

from trialboot.config import read_config
from trialboot.core.boot_set import Fingerprint
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import ConfigError
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.update.next_boot_change import Change, sort_by_risk
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.rules.result import KeptObjectsManifest
from trialboot.features.rehearsal.rules.result import (
    RehearsalResult,
    is_rehearsal_due,
    list_rehearsal_failures_as_changes,
    summarize_rehearsal,
    were_programs_and_initrd_accepted,
)
from trialboot.host.host import Host, find_executable
from trialboot.host.records import Record
from trialboot.snapshot.next_boot import RehearsedChanges

RECORD: Final = Record(f"{STATE}/rehearsal.json", RehearsalResult, mode=0o644)
"""The result of the last rehearsal."""


def add_rehearsal_result_to_changes(
    host: Host,
    wanted: Fingerprint,
    rows: tuple[Change, ...],
    candidate: BoardUpdate | None,
    runs: Fingerprint | None = None,
) -> RehearsedChanges:
    """Return the changes that `wanted` brings, with what its rehearsal has shown.

    `candidate` is the same boot set as other nodes know it. If `wanted` is the running boot set
    (`runs`), it needs no rehearsal, because the next boot changes only settings.
    """
    if wanted == runs:
        return RehearsedChanges(rows)
    known = read_rehearsal_result(host, wanted)
    manifest = bpf_object_store.MANIFEST.load(host)
    programs = manifest.seen if isinstance(manifest, KeptObjectsManifest) else ""
    due = can_rehearse(host) and is_rehearsal_due(known, programs, host.timestamp())
    if known is None:
        return RehearsedChanges(rows, is_due=due)
    return RehearsedChanges(
        rows=sort_by_risk(
            (
                *rows,
                *list_rehearsal_failures_as_changes(
                    known, proven=_find_node_that_passed_trial(host, candidate)
                ),
            )
        ),
        sentence=summarize_rehearsal(known),
        is_due=due,
        taken_with=known.programs if were_programs_and_initrd_accepted(known) else "",
    )


def read_rehearsal_result(host: Host, wanted: Fingerprint) -> RehearsalResult | None:
    """Return what a rehearsal of this boot set has shown; None without one."""
    found = RECORD.load(host)
    return found if isinstance(found, RehearsalResult) and found.fingerprint == wanted else None


def can_rehearse(host: Host) -> bool:
    """Return whether QEMU is installed, and the operator has not switched rehearsals off."""
    try:
        is_wanted = read_config(host).rehearsal.enabled
    except ConfigError:
        return False
    return is_wanted and has_qemu(host)


def has_qemu(host: Host) -> bool:
    """Return whether the QEMU for this host's own architecture is installed."""
    program = host.architecture.guest.qemu
    return bool(program and find_executable(host, program))


def _find_node_that_passed_trial(host: Host, candidate: BoardUpdate | None) -> str:
    """Return a node like this one that has proven the same change; empty if none is known."""
    asked = read_last_fleet_answer(host)
    entries = asked.entries if asked and candidate else ()
    sound = (entry for entry in entries if entry.kind is BoardReportKind.SOUND)
    return next((entry.node for entry in sound if entry.update == candidate), "")
