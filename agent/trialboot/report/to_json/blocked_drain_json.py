"""Puts a blocked drain into the state."""

from dataclasses import asdict

from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.state.state_json_types import BlockedDrainJson


def blocked_drain_to_json(
    delivered: DeliveredNodeState | None, boot: str
) -> BlockedDrainJson | None:
    """Return what blocks a drain in this boot; None if nothing is known to."""
    drain = delivered.drain_in_boot(boot) if delivered else None
    if drain is None or not drain.blockers:
        return None
    return {"blockers": [*map(asdict, drain.blockers)], "kured_at": drain.kured_at}
