"""Announces a failing soak with an Event."""

from trialboot.cluster.api import ApiClient
from trialboot.cluster.update_node_object import create_event
from trialboot.core.errors import ClusterError
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.trial.desired_node_state import NodeEvent
from trialboot.features.fleet.rules.board_entry import OwnNodeFacts
from trialboot.host.output import print_error


def create_event_for_failing_soak(
    api: ApiClient, this: OwnNodeFacts, asked: LastBoardAnswer
) -> None:
    """Create the Event, unless it is there. An error is only logged: the next poll tries again."""
    if not asked.soak_trouble:
        return
    notice = NodeEvent(
        key=f"SoakFailing-{this.trial.boot}",
        kind="Warning",
        reason="SoakFailing",
        message=f"this node is unhealthy since its update: {asked.soak_trouble}",
        at=api.server_time(),
    )
    try:
        create_event(api, this.node, notice)
    except ClusterError as error:
        print_error(f"an Event has to wait: {error}")
