"""Reads what this node has stored about its fleet, without any request."""

from typing import Final

from trialboot.core import places
from trialboot.core.candidate import Candidate
from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.gate.armed import wanted_boot_set_as_fleet_candidate, why_no_permission
from trialboot.core.gate.board import Asked
from trialboot.core.known_work import KnownWork
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Trial
from trialboot.core.trial.values import Choice
from trialboot.features.fleet.rules.own_entry import build_rehearsal_refusal_report
from trialboot.features.fleet.rules.poll import Looked
from trialboot.features.fleet.rules.poll_times import LocalFleetState, jitter_fraction
from trialboot.features.fleet.rules.reservation import Reservation, reservation_for_this_boot
from trialboot.host.door import Host
from trialboot.host.records import Record
from trialboot.records import boot_records, fleet_records
from trialboot.records.work_records import WORK

LOOKED: Final = Record(f"{places.STATE}/looked.json", Looked)
"""The result of the last poll of the board."""
RESERVATION: Final = Record(f"{places.STATE}/reservation.json", Reservation)
"""This node's turn, taken before a shutdown."""


def read_local_fleet_state(host: Host, trial: Trial, outlook: Outlook | None) -> LocalFleetState:
    """Return the state that determines when this node polls the board next."""
    last, work = LOOKED.load(host), WORK.load(host)
    return LocalFleetState(
        trial=trial,
        wanted=wanted_boot_set_as_fleet_candidate(outlook) if outlook else None,
        refused=build_rehearsal_refusal_report(trial, outlook),
        membership=fleet_records.load_fleet_membership(host),
        asked=read_last_fleet_answer(host),
        last=last if isinstance(last, Looked) else None,
        share=jitter_fraction(_read_machine_or_boot_id(host)),
        reservation=read_reservation(host, trial),
        has_failing_application=isinstance(work, KnownWork) and work.has_failing_application,
    )


def read_reservation(host: Host, trial: Trial) -> Reservation | None:
    """Return the reservation for the armed candidate; None if there is none."""
    stored = RESERVATION.load(host)
    return reservation_for_this_boot(stored if isinstance(stored, Reservation) else None, trial)


def read_control_plane_flag(host: Host) -> bool | None:
    """Return whether a poll in this boot found this node in the control plane; None: not read."""
    last = LOOKED.load(host)
    is_current = isinstance(last, Looked) and last.boot == host.boot_id()
    return last.is_control_plane if isinstance(last, Looked) and is_current else None


def was_control_plane(host: Host) -> bool:
    """Return whether the last poll, in any boot, found this node in the control plane."""
    last = LOOKED.load(host)
    return isinstance(last, Looked) and bool(last.is_control_plane)


def read_last_fleet_answer(host: Host) -> Asked | None:
    """Return the fleet's last answer in this boot; None if there is none."""
    asked = fleet_records.ASKED.load(host)
    return asked if isinstance(asked, Asked) else None


def read_change_for_armed_candidate(host: Host, armed: Choice) -> Candidate | Unknown:
    """Return what the armed candidate changes, if the last outlook was about the same one."""
    outlook = boot_records.OUTLOOK.load(host)
    if not isinstance(outlook, Outlook):
        return outlook or Unknown("what it changes was not read in this boot")
    wanted = outlook.wanted
    is_same = isinstance(wanted, Choice) and wanted.boot_set == armed.boot_set
    candidate = wanted_boot_set_as_fleet_candidate(outlook) if is_same else None
    return candidate or Unknown("what it changes was not read since it was armed")


def read_why_candidate_lacks_permission(host: Host, trial: Trial) -> str:
    """Return why a reboot would not try the armed candidate; empty if it would, or none is armed.

    A FleetLock server gives its answer only to the reboot itself.
    """
    return why_no_permission(
        trial, read_last_fleet_answer(host), seen=fleet_records.load_fleet_membership(host).seen
    )


def _read_machine_or_boot_id(host: Host) -> str:
    try:
        return host.read_text("/etc/machine-id")
    except HostError:  # it only has to differ from node to node
        return host.read_text("/proc/sys/kernel/random/boot_id")
