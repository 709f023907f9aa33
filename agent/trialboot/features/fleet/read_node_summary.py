"""Reads what this node publishes on its Node. The daemon watches it, and *node* writes it."""

from dataclasses import replace
from typing import Final

from trialboot.config import Config
from trialboot.core.failure_cause import summarize_cause
from trialboot.core.text.safe_text import shorten_sentence
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.overview.node_summary import NodeSummary, build_node_summary
from trialboot.features.fleet.rules.turns.turn_reservation import why_stop_requesting_reboots
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer, read_reservation
from trialboot.host.host import Host
from trialboot.records import (
    duration_and_counter_records,
)
from trialboot.records.package_result_records import load_package_facts
from trialboot.records.verdict_records import DUE_VERDICT
from trialboot.records.waiting_package_records import load_waiting_packages

_LONGEST_CAUSE: Final = 160


def read_node_summary(
    host: Host, config: Config, trial: Trial, next_boot: NextBoot | None
) -> NodeSummary:
    """Return the summary, from this node's records."""
    summary = build_node_summary(
        trial,
        next_boot,
        late=config.fleet.late_seconds,
        has_lock=bool(config.fleet.lock),
        why_no_more_reboots=why_stop_requesting_reboots(read_reservation(host, trial)),
        behind=duration_and_counter_records.load_pending_update(host),
        asked=read_last_fleet_answer(host),
        packages=load_package_facts(host),
        waiting=load_waiting_packages(host),
    )
    if isinstance(failing := DUE_VERDICT.load(host), tuple):
        cause = shorten_sentence(summarize_cause(failing), _LONGEST_CAUSE) if failing else ""
        return replace(summary, checking=True, failing=cause)
    return summary
