"""Announces a failing soak with an Event."""

import http.client
from typing import Final

from trialboot.cluster.api import Api, raise_for_status
from trialboot.cluster.node import build_event_body
from trialboot.core.errors import ClusterError
from trialboot.core.gate.board import Asked
from trialboot.core.trial.node import Notice
from trialboot.features.fleet.rules.own_entry import ThisNode
from trialboot.host.output import print_error

_EVENTS: Final = "/api/v1/namespaces/default/events"


def handle_bad_soak(api: Api, this: ThisNode, asked: Asked) -> None:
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
        answer = api.request("POST", _EVENTS, build_event_body(this.node, notice))
        if answer.status != http.client.CONFLICT:
            raise_for_status(answer)
    except ClusterError as error:
        print_error(f"an Event has to wait: {error}")
