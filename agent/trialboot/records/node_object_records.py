"""Stores the Node's desired state, and how much of it the API server has accepted."""

from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.kubernetes.drain_blockers import Drain
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.desired_node_state import DesiredNodeState, NodeEvent
from trialboot.host.host import Host
from trialboot.host.records import Record

API_SERVER: Final = Record(f"{RUN}/api-server.json", ApiServerContact)
"""Whether the API server has answered in this boot."""
NO_CLUSTER: Final = Record(f"{RUN}/no-cluster.json", str)
"""When the node worker last found no trace of Kubernetes on this host: a `Timestamp`."""
POLLED_NODE: Final = Record(f"{RUN}/polled-node.json", str)
"""The digest of the Node in a verification's last poll; missing if that has not got the Node."""
NODE_AT_REST: Final = Record(f"{RUN}/node-at-rest.json", str)
"""The digest of the Node in the node worker's last run, unless a cordon or an update needs it."""
DESIRED: Final = Record(f"{STATE}/wish.json", DesiredNodeState)
NOTICES_REMEMBERED: Final = 64


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveredNodeState:
    """What the API server has accepted, as far as we know."""

    STORED_AS: ClassVar[str] = "Delivered"
    STORED_KEYS: ClassVar[dict[str, str]] = {"desired": "wish"}

    desired: DesiredNodeState
    cordoned: bool
    foreign: bool
    whose: str = ""
    """Whose cordon it is if not ours, and what ends it."""
    ready: bool | None = None
    """Whether the Node was ready at that moment; None without a Ready condition."""
    notices: tuple[str, ...] = ()
    lacks_room: bool = False
    """The desired cordon is not set, because pods could not go elsewhere."""
    is_overruled: bool = False
    """Somebody has uncordoned the node in the boot of `desired`, although it was broken."""
    excluded_for: Timestamp = NEVER
    """The beginning of the cordon for which the Node has got our label against load balancers."""
    drain: Drain | None = None
    """The drain that is being watched in the boot of `desired`."""

    def is_overruled_in_boot(self, boot: str) -> bool:
        """Return whether a person's uncordon stands: it does until the next boot."""
        return self.is_overruled and self.desired.boot == boot

    @property
    def was_out(self) -> bool:
        """A cordon was desired, and the node had one."""
        return self.cordoned and self.desired.cordoned

    def was_out_for_fault(self, boot: str) -> bool:
        """Return whether `was_out` followed a failed verdict on this boot."""
        return self.was_out and self.desired.boot == boot and self.desired.condition == "False"

    def drain_in_boot(self, boot: str) -> Drain | None:
        """Return the drain, unless a reboot has ended it."""
        return self.drain if self.desired.boot == boot else None


DELIVERED: Final = Record(f"{STATE}/delivered.json", DeliveredNodeState)


@dataclass(frozen=True, slots=True, kw_only=True)
class LastPodCheck:
    """The state that one check of this node's pods stores for the next."""

    STORED_AS: ClassVar[str] = "PodsSeen"
    since: Timestamp
    """When trialboot cordoned the node, by the API server's clock.

    Whoever drained the node before that, for the reboot, has set their own cordon.
    """
    version: str
    """The `resourceVersion` of the list of pods. The next check requests the events after it."""
    evicted: bool = False
    """Pods were evicted since trialboot cordoned the node."""
    drained: bool = False
    """Pods were evicted and no evictable pod is left. One eviction may only have made room."""


PODS: Final = Record(f"{RUN}/pods.json", LastPodCheck)
"""The last poll of this node's pods, kept while the node has our cordon."""


def save_desired_state(host: Host, desired: DesiredNodeState) -> None:
    """Store the Node's desired state, with the Events that were not delivered before."""
    notices = {
        notice.key: notice for notice in (*load_undelivered_notices(host), *desired.notices)
    }
    DESIRED.save(host, replace(desired, notices=tuple(notices.values())))


def load_desired_state(host: Host) -> DesiredNodeState | Unknown | None:
    """Return the stored desired state."""
    return DESIRED.load(host)


def load_undelivered_notices(host: Host) -> tuple[NodeEvent, ...]:
    """Return the desired Events that are not known to be delivered."""
    desired, delivered = load_desired_state(host), load_delivered_state(host)
    if not isinstance(desired, DesiredNodeState):
        return ()
    keys = delivered.notices if isinstance(delivered, DeliveredNodeState) else ()
    return tuple(notice for notice in desired.notices if notice.key not in keys)


def save_delivered_state(host: Host, delivered: DeliveredNodeState) -> None:
    """Store what the API server has accepted."""
    DELIVERED.save(host, delivered)


def save_delivered_notices(host: Host, notices: tuple[str, ...]) -> None:
    """Store which Events were accepted, although the rest of the desired state was not."""
    before = load_delivered_state(host)
    if isinstance(before, DeliveredNodeState):
        save_delivered_state(host, replace(before, notices=notices))


def load_delivered_state(host: Host) -> DeliveredNodeState | Unknown | None:
    """Return what the API server has accepted."""
    return DELIVERED.load(host)


def is_desired_state_delivered(host: Host) -> bool:
    """Return whether the API server has accepted the whole desired state, as far as we know."""
    desired, delivered = load_desired_state(host), load_delivered_state(host)
    return desired is None or (
        isinstance(delivered, DeliveredNodeState) and delivered.desired == desired
    )


def was_drain_given_up(host: Host) -> bool:
    """Return whether this node is uncordoned after a drain whose blockers are still there."""
    delivered = load_delivered_state(host)
    if not isinstance(delivered, DeliveredNodeState) or delivered.cordoned:
        return False
    drain = delivered.drain_in_boot(host.boot_id())
    return drain is not None and bool(drain.blockers)
