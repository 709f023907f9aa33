"""Stores records on disk: the decision, the Node's desired state, contracts, results of workers.

How a record is written and read is in `host.records`. A file that cannot be read is never deleted:
it is renamed, with the time in its new name.
"""

import re
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core import places
from trialboot.core.errors import StoreError
from trialboot.core.facts import ApiServer, BootId, Package, Unknown
from trialboot.core.gate.board import Asked, Membership, Waiting
from trialboot.core.packages.transaction import Transaction
from trialboot.core.trial.boot_end import Ends
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.execution.after_downgrade import (
    is_placeholder_record,
    restore_pre_downgrade_decision,
)
from trialboot.core.trial.execution.observed import Observed
from trialboot.core.trial.node import DesiredState, Notice
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.queries.behind import Behind
from trialboot.core.trial.queries.downtime import Absence
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.verify.losses import Acceptance, LastLosses
from trialboot.core.verify.unlearned import Unlearned
from trialboot.host import records
from trialboot.host.door import Host
from trialboot.host.files import reraise_oserror_as, sync_folder
from trialboot.host.record_repair import repair_record
from trialboot.host.records import Record

# Re-exported, so that callers need only this module.
FORMAT: Final = records.FORMAT
as_record, save, load = records.serialize_record, records.save, records.load
remove, set_aside = records.remove, records.set_aside

STATE: Final = places.STATE
RUN: Final = places.RUN
SPOOL: Final = f"{STATE}/spool"

STATE_FILE: Final = places.STATE_FILE
JOURNAL: Final = Record(f"{STATE}/transactions.json", tuple[Transaction, ...])
OUTLOOK: Final = Record(f"{RUN}/outlook.json", Outlook)
JUDGEMENT: Final = Record(f"{RUN}/judgement.json", Judgement, mode=0o644)
BOOT_DURATION: Final = Record(f"{RUN}/boot-duration.json", float)
"""Seconds from power-on to the first verdict on this boot."""
API_SERVER: Final = Record(f"{RUN}/api-server.json", ApiServer)
"""Whether the API server has answered in this boot."""
ABSENCE: Final = Record(f"{STATE}/absence.json", Absence)
"""How long the last trial has kept this node out of service."""
ORDERED: Final = Record(f"{RUN}/ordered.json", float)
"""When the shutdown that is under way was ordered, in seconds of uptime."""
UNLEARNED: Final = Record(f"{STATE}/unlearned.json", Unlearned)
"""Why the last verification learned no contract. No file: it learned one."""
ACCEPTED: Final = Record(f"{STATE}/accepted.json", tuple[Acceptance, ...])
"""The losses that the operator has accepted, and that no contract has learned yet."""
LOSSES: Final = Record(f"{STATE}/losses.json", LastLosses)
NO_CLUSTER: Final = Record(f"{RUN}/no-cluster.json", str)
"""When the node worker last found no trace of Kubernetes on this host: a `Timestamp`."""
ENDS: Final = Record(f"{STATE}/ends.json", Ends)
"""How the last boots ended."""
BEHIND: Final = Record(f"{STATE}/behind.json", Behind)
"""Since when this node has had an update that it does not run. No file: it has none."""
OBSERVED: Final = Record(f"{STATE}/observed.json", Observed)
"""What an armed node would have done with the changed boots of observe mode."""
COUNTERS: Final = Record(f"{STATE}/counters.json", tuple[tuple[str, int], ...])
PACKAGES: Final = Record(f"{STATE}/packages.json", tuple[Package, ...])
"""The package list whose changes are all in the journal of transactions."""
PACKAGES_SEEN: Final = Record(f"{STATE}/packages-seen.json", tuple[Package, ...], is_large=True)
"""The package list of the last snapshot."""
MEMBERSHIP: Final = Record(f"{STATE}/fleet.json", Membership)
"""What this node remembers of its fleet."""
UNKNOWN_SINCE: Final = Record(f"{STATE}/next-unknown.json", str)
"""Since when the wanted boot set has been unknown. No file: it is known."""
WAITING: Final = Record(f"{STATE}/waiting.json", Waiting)
"""The one-shot that waits for a reboot with permission. No file: none waits."""
ASKED: Final = Record(f"{RUN}/fleet.json", Asked, mode=0o644)
"""The fleet's last answer, for people and metrics."""
PERMISSION: Final = Record(f"{RUN}/leave", Asked)
"""The fleet's answer to the reboot that is under way."""
REBOOT_INTENT: Final = Record(f"{RUN}/reboot-intent.json", str)
"""When `may-reboot` last asked the worker to reserve this node's turn: a `Timestamp`."""
RETRY_REQUEST: Final = Record(f"{RUN}/retry-request.json", str)
"""When the node worker found the request of `kubectl trialboot retry`: a `Timestamp`."""

_DECISION: Final = Record(f"{STATE}/decision.json", Decision)
_VOLATILE_DECISION: Final = Record(f"{RUN}/decision.json", Decision)
"""The decision of this boot, while `_DECISION` cannot be written."""
DESIRED: Final = Record(f"{STATE}/wish.json", DesiredState)
NOTICES_REMEMBERED: Final = 64
_SET_ASIDE_AS: Final = "set aside as"
"""Precedes a file's name in `Trial.report_only`. Older releases write it, so it is a format."""
_SET_ASIDE: Final = re.compile(rf"{_SET_ASIDE_AS} (\S+)")


@dataclass(frozen=True, slots=True, kw_only=True)
class Delivered:
    """What the API server has accepted, as far as we know."""

    STORED_KEYS: ClassVar[dict[str, str]] = {"desired": "wish"}

    desired: DesiredState
    cordoned: bool
    foreign: bool
    whose: str = ""
    """Whose cordon it is if not ours, and what ends it."""
    ready: bool | None = None
    """Whether the Node was ready at that moment; None without a Ready condition."""
    notices: tuple[str, ...] = ()


DELIVERED: Final = Record(f"{STATE}/delivered.json", Delivered)


@reraise_oserror_as(StoreError)
def save_decision(host: Host, decision: Decision) -> None:
    """Store a decision, before its first effect. Raises `StoreError`."""
    _DECISION.save(host, decision)
    host.path(_VOLATILE_DECISION).unlink(missing_ok=True)


def save_decision_until_reboot(host: Host, decision: Decision) -> None:
    """Store a decision until the next boot, because the disk cannot be written."""
    _VOLATILE_DECISION.save(host, decision)


def read_decision(host: Host) -> Decision | Unknown | None:
    """Return the last decision, and change nothing: for all processes but the daemon.

    A damaged one is Unknown to them, so they leave the host unchanged until the daemon has
    rewritten it.
    """
    held = _VOLATILE_DECISION.load(host)
    if isinstance(held, Decision):
        return held
    return records.load_record_ignoring_backup(host.path(_DECISION), Decision, _DECISION)


def load_boot_ends(host: Host) -> Ends | None:
    """Return how the last boots ended; None without a readable record."""
    ends = ENDS.load(host)
    return ends if isinstance(ends, Ends) else None


def load_behind(host: Host) -> Behind | None:
    """Return the update that this node does not run; None without a readable record."""
    behind = BEHIND.load(host)
    return behind if isinstance(behind, Behind) else None


def load_observed(host: Host) -> Observed:
    """Return the observed boots; an empty record if none can be read."""
    observed = OBSERVED.load(host)
    return observed if isinstance(observed, Observed) else Observed()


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


def save_desired_state(host: Host, desired: DesiredState) -> None:
    """Store the Node's desired state, with the Events that were not delivered before."""
    notices = {
        notice.key: notice for notice in (*load_undelivered_notices(host), *desired.notices)
    }
    DESIRED.save(host, replace(desired, notices=tuple(notices.values())))


def load_desired_state(host: Host) -> DesiredState | Unknown | None:
    """Return the stored desired state."""
    return DESIRED.load(host)


def load_undelivered_notices(host: Host) -> tuple[Notice, ...]:
    """Return the desired Events that are not known to be delivered."""
    desired, delivered = load_desired_state(host), load_delivered_state(host)
    if not isinstance(desired, DesiredState):
        return ()
    keys = delivered.notices if isinstance(delivered, Delivered) else ()
    return tuple(notice for notice in desired.notices if notice.key not in keys)


def save_delivered_state(host: Host, delivered: Delivered) -> None:
    """Store what the API server has accepted."""
    DELIVERED.save(host, delivered)


def save_delivered_notices(host: Host, notices: tuple[str, ...]) -> None:
    """Store which Events were accepted, although the rest of the desired state was not."""
    before = load_delivered_state(host)
    if isinstance(before, Delivered):
        save_delivered_state(host, replace(before, notices=notices))


def load_delivered_state(host: Host) -> Delivered | Unknown | None:
    """Return what the API server has accepted."""
    return DELIVERED.load(host)


def load_downtime_seconds(host: Host, boot: BootId) -> float | None:
    """Return the seconds out of service for the trial that ended in this boot, or None."""
    absence = ABSENCE.load(host)
    return absence.seconds if isinstance(absence, Absence) and absence.boot == boot else None


def is_desired_state_delivered(host: Host) -> bool:
    """Return whether the API server has accepted the whole desired state, as far as we know."""
    desired, delivered = load_desired_state(host), load_delivered_state(host)
    return desired is None or (isinstance(delivered, Delivered) and delivered.desired == desired)


def load_acceptances(host: Host) -> tuple[Acceptance, ...]:
    """Return the accepted losses. A damaged record excuses nothing."""
    accepted = ACCEPTED.load(host)
    return accepted if isinstance(accepted, tuple) else ()


def load_last_losses(host: Host) -> LastLosses:
    """Return what the last verdict and the last failed trial found broken, as far as known."""
    last = LOSSES.load(host)
    return last if isinstance(last, LastLosses) else LastLosses()


def load_fleet_membership(host: Host) -> Membership:
    """Return what this node remembers of its fleet.

    If the file cannot be read, the board counts as seen, so a missing answer is a refusal.
    """
    membership = MEMBERSHIP.load(host)
    if isinstance(membership, Unknown):
        return Membership(seen=True)
    return membership or Membership()


def promote_package_list_to_baseline(host: Host) -> None:
    """Make the package list of the last snapshot the one that later lists are compared with."""
    seen = host.path(PACKAGES_SEEN)
    with reraise_oserror_as(StoreError, PACKAGES), suppress(FileNotFoundError):
        seen.replace(host.path(PACKAGES))
        sync_folder(seen.parent)


@reraise_oserror_as(StoreError)
def delete_stored_verdict(host: Host) -> None:
    """Delete the stored judgement."""
    host.path(JUDGEMENT).unlink(missing_ok=True)
