"""Reads from the state whether a failed trial counts against its change."""

from collections.abc import Mapping
from typing import Any

from trialboot.core.words import SHARED, Control


def shared_fault_status_of_last_failure(state: Mapping[str, Any]) -> str | None:
    """Return what the known-good showed about the last failed trial; None if nothing."""
    return state["condemned"][-1].get("control") if state["condemned"] else None


def is_change_to_blame(failed: Mapping[str, Any]) -> bool:
    """Return whether a failed trial counts against its boot set; older states say nothing else."""
    return not failed.get("in_doubt") and failed.get("control") not in {*SHARED, Control.DOUBTED}
