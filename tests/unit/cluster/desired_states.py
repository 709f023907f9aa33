"""Desired states of a Node, and the condition that trialboot writes there."""

import json
from dataclasses import replace
from typing import Any

from tests.fakes.apiserver import ApiServer
from trialboot.cluster.update_node_object import (
    CONDITION,
)
from trialboot.core.trial.desired_node_state import DesiredNodeState, NodeEvent

AT = "2026-11-22T12:00:00Z"
TRIAL = DesiredNodeState(
    cordoned=True,
    reason="TrialRunning",
    message="The boot of today is on trial.",
    condition="Unknown",
    boot="6f1c",
    at=AT,
)
PROVEN = replace(TRIAL, cordoned=False, reason="BootProven", condition="True", message="All well.")
NOTICE = NodeEvent(key="1f3a-condemned", kind="Warning", reason="Condemned", message="m", at=AT)
OURS = json.dumps({"by": "trialboot", "boot": "6f1c", "at": AT, "reason": "TrialRunning"})


def condition_of(server: ApiServer) -> Any:
    conditions = server.nodes["node-a"]["status"]["conditions"]
    return next(one for one in conditions if one["type"] == CONDITION)
