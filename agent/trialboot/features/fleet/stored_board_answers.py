"""Reads what this node has stored about its fleet, without any request."""

from typing import Final

from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.rollout.armed_update import wanted_update_as_named_on_board
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.entries.board_entry import build_rehearsal_refusal_report
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.poll_times import LocalFleetState, jitter_fraction
from trialboot.features.fleet.rules.turns.turn_reservation import (
    TurnReservation,
    reservation_for_this_boot,
)
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.records import fleet_records, next_and_past_boot_records
from trialboot.records.package_result_records import load_package_facts
from trialboot.records.waiting_package_records import load_waiting_packages
from trialboot.records.workload_records import load_known_workloads

POLL_STATE: Final = Record(f"{daemon_paths.STATE}/looked.json", PollState)
"""The result of the last poll of the board."""
RESERVATION: Final = Record(f"{daemon_paths.STATE}/reservation.json", TurnReservation)
"""This node's turn, taken before a shutdown."""


def read_local_fleet_state(
    host: Host, trial: Trial, next_boot: NextBoot | None
) -> LocalFleetState:
    """Return the state that determines when this node polls the board next."""
    last, work = POLL_STATE.load(host), load_known_workloads(host)
    return LocalFleetState(
        trial=trial,
        wanted=wanted_update_as_named_on_board(next_boot) if next_boot else None,
        refused=build_rehearsal_refusal_report(trial, next_boot),
        membership=fleet_records.load_fleet_membership(host),
        asked=read_last_fleet_answer(host),
        last=last if isinstance(last, PollState) else None,
        share=jitter_fraction(_read_machine_or_boot_id(host)),
        reservation=read_reservation(host, trial),
        packages=load_package_facts(host),
        has_failing_application=work.has_failing_application,
        failures_changed_at=work.failures_changed_at,
        has_waiting_packages=bool(load_waiting_packages(host).packages),
    )


def read_reservation(host: Host, trial: Trial) -> TurnReservation | None:
    """Return the reservation for the armed update; None if there is none."""
    stored = RESERVATION.load(host)
    return None if isinstance(stored, Unknown) else reservation_for_this_boot(stored, trial)


def read_if_node_is_control_plane(host: Host) -> bool | None:
    """Return whether a poll in this boot found this node in the control plane; None: not read."""
    last = POLL_STATE.load(host)
    is_current = isinstance(last, PollState) and last.boot == host.boot_id()
    return last.is_control_plane if isinstance(last, PollState) and is_current else None


def was_control_plane(host: Host) -> bool:
    """Return whether the last poll, in any boot, found this node in the control plane."""
    last = POLL_STATE.load(host)
    return isinstance(last, PollState) and bool(last.is_control_plane)


def read_last_fleet_answer(host: Host) -> LastBoardAnswer | None:
    """Return the fleet's last answer in this boot; None if there is none."""
    asked = fleet_records.LAST_ANSWER.load(host)
    return asked if isinstance(asked, LastBoardAnswer) else None


def read_armed_update_as_named_on_board(
    host: Host, armed: BootSetWithEntry
) -> BoardUpdate | Unknown:
    """Return what the armed update changes, if the last snapshot was about the same one."""
    next_boot = next_and_past_boot_records.NEXT_BOOT.load(host)
    if not isinstance(next_boot, NextBoot):
        return next_boot or Unknown("what it changes was not read in this boot")
    wanted = next_boot.wanted
    is_same = isinstance(wanted, BootSetWithEntry) and wanted.boot_set == armed.boot_set
    update = wanted_update_as_named_on_board(next_boot) if is_same else None
    return update or Unknown("what it changes was not read since it was armed")


def _read_machine_or_boot_id(host: Host) -> str:
    try:
        return host.read_text("/etc/machine-id")
    except HostError:  # it only has to differ from node to node
        return host.read_text("/proc/sys/kernel/random/boot_id")
