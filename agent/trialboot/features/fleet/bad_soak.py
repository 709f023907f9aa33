"""Announces a failing soak with an Event."""

from trialboot.cluster.api import Api
from trialboot.cluster.node import create_event
from trialboot.core.errors import ClusterError
from trialboot.core.rollout.board import LastAnswer
from trialboot.core.trial.node_state import Notice
from trialboot.features.fleet.rules.board_entry import ThisNode
from trialboot.host.output import print_error


def handle_bad_soak(api: Api, this: ThisNode, asked: LastAnswer) -> None:
    """Create the Event, unless it is there. An error is only logged: the next poll tries again."""
    if not asked.soak_trouble:
        return
    notice = Notice(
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
