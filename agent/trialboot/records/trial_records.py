"""Stores the last decision with its trial, and recovers a damaged one."""

import re
from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import StoreError
from trialboot.core.trial.execution.after_downgrade import (
    is_placeholder_record,
    restore_pre_downgrade_decision,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.host.record_repair import repair_record
from trialboot.host.records import Record

_DECISION: Final = Record(f"{STATE}/decision.json", Decision)
_SET_ASIDE_AS: Final = "set aside as"
"""Precedes a file's name in `Trial.report_only`. It is part of the format."""
_SET_ASIDE: Final = re.compile(rf"{_SET_ASIDE_AS} (\S+)")


def save_decision(host: Host, decision: Decision) -> None:
    """Store a decision, before its first effect. Raises `StoreError`."""
    _DECISION.save_on_disk(host, decision)


def save_decision_until_reboot(host: Host, decision: Decision) -> None:
    """Store a decision at least until the next boot. Raises `StoreError`."""
    _DECISION.save(host, decision)


def read_decision(host: Host) -> Decision | Unknown | None:
    """Return the last decision, and change nothing: for all processes but the daemon.

    A damaged one is Unknown to them, so they leave the host unchanged until the daemon has
    rewritten it.
    """
    return records.load(host, _DECISION, Decision, or_copy=False)


def load_or_recover_decision(host: Host) -> Decision:
    """Return the last decision, or a new one if there is none.

    A damaged one is restored from its copy. If neither can be read, it is set aside. Then this
    host has no known-good, and trialboot only reports until the operator enters «trialboot retry».
    """
    with suppress(StoreError, OSError):  # on a full disk the copy is still read
        repair_record(host, _DECISION, Decision)
    decision = read_decision(host)
    if not isinstance(decision, Decision):
        decision = _DECISION.load(host)
    if isinstance(decision, Decision):
        return _recover_decision_after_downgrade(host, decision)
    if decision is None:
        return Decision(trial=Trial())
    try:
        aside = _DECISION.set_aside(host)
    except StoreError as error:  # a read-only disk must not end the daemon
        return Decision(trial=Trial(report_only=f"{decision.why}; {error}"))
    why = f"{decision.why}; it was {_SET_ASIDE_AS} {aside}"
    report_only = Decision(trial=Trial(report_only=why))
    # Without a file, the next start of the daemon would start from scratch and act.
    with suppress(StoreError):
        save_decision(host, report_only)
    return report_only


def _recover_decision_after_downgrade(host: Host, decision: Decision) -> Decision:
    """Return the decision that was set aside for this one, if it has become readable.

    An older release sets aside a record that a newer one wrote, and names the file. No other file
    is used, because it may be years old. The file is also ignored after «trialboot retry», because
    from then on the host has a new record.
    """
    named = _SET_ASIDE.search(decision.trial.report_only)
    if not named or not is_placeholder_record(decision.trial):
        return decision
    older = records.load_record_ignoring_backup(host.path(named[1]), Decision, named[1])
    if not isinstance(older, Decision):
        return decision
    again = restore_pre_downgrade_decision(older, host.timestamp(), host.boot_id())
    with suppress(StoreError):  # on a full disk the next start recalls it once more
        save_decision(host, again)
    return again


def read_trial(host: Host) -> Trial:
    """Return the trial of the last decision, and change nothing.

    If the record cannot be read, the trial has no known-good.
    """
    decision = read_decision(host)
    if isinstance(decision, Unknown):
        return Trial(report_only=decision.why)
    return decision.trial if decision else Trial()
