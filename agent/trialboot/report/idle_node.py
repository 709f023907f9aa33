"""Decides whether a node is idle: kured's sentinel would say no, with no poll and no advice.

The daemon decides that, and has no memory to spare for `situation`, which finds the advice. So a
situation with advice for a steady node needs its condition here too.
"""

from trialboot.core.status_enums import Outcome, Phase
from trialboot.report.monitoring_summary import has_excess_crashes_on_probation
from trialboot.report.state_json_types import StateJson


def is_node_idle(state: StateJson) -> bool:
    """Return whether the node is armed and sound, a reboot changes nothing, and nothing waits."""
    next_boot, verdict, fleet = state["next"], state["verdict"], state["fleet"]
    if not (next_boot and verdict and state["may_reboot"]["answer"]):
        return False
    return not (
        state["mode"] != "armed"
        or state["phase"] != Phase.STEADY
        or verdict["outcome"] != Outcome.SOUND
        or next_boot["boots_another"]
        or next_boot["changes"] is None
        or next_boot["damage"]
        or next_boot["baseline_wait"]
        or state["half_installed"]
        or state["trouble"]
        or state["refused"]
        or state["report_only"]
        or state["broken"]
        or state["wants_reboot"]
        or state["hold"]
        or state["cluster"]["blocked_drain"]
        or state["drill"]
        or (fleet and (fleet["reboot_waits"] or fleet["return_waits"] or fleet["soak_trouble"]))
        or has_excess_crashes_on_probation(state)
    )
