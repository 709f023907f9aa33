"""Follows a node's place in the load balancers from one run of the node worker to the next."""

from functools import cached_property
from typing import Final

from trialboot.cluster.api import ApiClient, Body, TooLargeError
from trialboot.cluster.load_balancer_label import (
    Exclusion,
    get_exclusion_label,
    read_exclusion,
    write_exclusion_label,
)
from trialboot.cluster.update_node_object import resolve_node_name
from trialboot.config import NodeConfig, read_config
from trialboot.core.errors import RefusedError, TrialbootError
from trialboot.core.kubernetes.load_balancers import EXCLUDED
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.desired_node_state import DesiredNodeState, cordon_start_time
from trialboot.features.fleet.read_other_nodes import list_other_nodes_in_load_balancers
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.records.node_object_records import DeliveredNodeState, load_delivered_state

LEAVING_SECONDS: Final = 2.0
"""The timeout of each wait for the API server while the package is removed or downgraded."""


class NodeInLoadBalancers:
    """Decides on the label. If somebody removes it, it stays off for the rest of that cordon."""

    def __init__(
        self,
        api: ApiClient,
        name: str,
        desired: DesiredNodeState,
        before: DeliveredNodeState | None,
        config: NodeConfig,
    ) -> None:
        self._api, self._name, self._desired, self._config = api, name, desired, config
        self._cordon = cordon_start_time(desired)
        self._had_label = before is not None and before.excluded_for == self._cordon
        self._is_overruled = False

    def decide_exclusion(self, node: Body) -> Exclusion:
        """Return whether a cordoned Node is to have our label. Raises `ClusterError`."""
        self._is_overruled = self._had_label and get_exclusion_label(node) is None
        if self._is_overruled:
            return Exclusion(why_not="somebody has put it back")
        return self._exclusion if self._config.leave_load_balancers else Exclusion()

    def find_cordon_with_label(self, *, is_excluded: bool) -> Timestamp:
        """Return the new `DeliveredNodeState.excluded_for`."""
        return self._cordon if is_excluded or self._is_overruled else NEVER

    @cached_property
    def _exclusion(self) -> Exclusion:
        has_failed = self._desired.condition == "False"
        others = list_other_nodes_in_load_balancers(self._api, self._name)
        try:
            return read_exclusion(self._api, self._name, others, has_node_failed=has_failed)
        except (RefusedError, TooLargeError) as error:
            return Exclusion(why_not=f"it cannot read the Services: {error}")


def return_to_load_balancers(host: Host) -> None:
    """Remove our label if the Node has got it, in one brief attempt. Never raises."""
    delivered = load_delivered_state(host)
    if not (isinstance(delivered, DeliveredNodeState) and delivered.excluded_for):
        return
    try:
        config = read_config(host).node
        with ApiClient(host, config.kubeconfig or None, timeout=LEAVING_SECONDS) as api:
            name = resolve_node_name(api, config.name or None)
            write_exclusion_label(api, name, api.get(f"/api/v1/nodes/{name}"), lambda _: False)
    except TrialbootError as error:
        print_error(f"trialboot: remove the label {EXCLUDED} from this Node yourself: {error}")
