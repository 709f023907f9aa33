"""Defines what the API server reports about this node: its state, its pods, and Services."""

from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.sample.exposed_services import ExposedService
from trialboot.core.timestamp import NEVER, Timestamp


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ServiceEndpoint:
    """One ready endpoint of a Service."""

    STORED_AS: ClassVar[str] = "Backend"
    address: str
    node: str = ""
    """The node that it runs on; empty if the cluster does not say, as for the API server."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Service:
    """The cluster address of a Service, and its ready endpoints."""

    name: str = ""
    address: str
    port: int
    backends: tuple[ServiceEndpoint, ...] = ()
    version: str = ""
    """The UID of its Endpoints. It changes when the Service is created again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodContainer:
    """One container of a pod, as the kubelet reports it and as this host shows it."""

    name: str
    identity: str = ""
    """The runtime's id of its last run; empty if it has had none."""
    is_lasting: bool = True
    """False for an init container that is meant to end, unlike a native sidecar."""
    is_gate: bool = False
    """An init container that keeps its pod from starting until the trial has ended, as kured's."""
    trouble: str = ""
    """The kubelet's reason why it does not run, such as `CrashLoopBackOff`."""
    last_end: str = ""
    """The kubelet's reason why its last run ended, such as `StartError`."""
    message: str = ""
    age: float | None = None
    """Seconds since its process started; None if this host has no process with its id.

    After a reboot the API server keeps the earlier boot's status until the kubelet replaces it, so
    only the process shows that a container runs in this boot.
    """
    restarts: int = 0
    """Restarts in this boot."""
    has_started: bool = False
    """The kubelet has tried to start it in this boot."""
    cpu_seconds: float = 0.0
    """The CPU time of its processes. It is read only while its pod is not ready."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ContainerCrash:
    """The abnormal end of a container that had run for a while."""

    STORED_AS: ClassVar[str] = "Crash"
    at: Timestamp
    after_seconds: float
    restarts: int
    """The kubelet's count for the container, which includes reboots and failed starts."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodePod:
    """One pod that is bound to this node, and is neither complete nor being deleted."""

    uid: str
    """The kubelet's UID: for a static pod the hash of its file."""
    name: str
    """`NAMESPACE/NAME`."""
    workload: str = ""
    """`daemonset NAMESPACE/NAME` or `static NAMESPACE/NAME`; empty for all other pods."""
    revision: str = ""
    """A hash of its template, its images, or both."""
    template: str = ""
    """A digest of its owner, its revision, and the settings with which it was admitted."""
    has_template_started: bool = False
    """A pod with the same `template` has been ready on this node, or has finished here."""
    sandbox_settings: str = ""
    """A digest of what it asks of its sandbox, such as sysctls; empty for an ordinary one."""
    is_ready: bool = False
    in_host_network: bool = False
    containers: tuple[PodContainer, ...] = ()
    application: str = ""
    """`NAMESPACE/NAME` of its Deployment or other owner; its own name if it has none."""
    has_volumes: bool = False
    """It needs a volume from a storage driver or a server."""
    bound_at: Timestamp = NEVER
    """When the kubelet accepted it."""
    started_at: Timestamp = NEVER
    """The latest start among its running containers."""
    awaits_mounts: bool = False
    """It has volumes of any kind, such as a Secret, and nothing shows that they are mounted."""
    may_break_its_sandbox: bool = False
    """It has `sandbox_settings`, and nothing shows that they have ever worked on this node."""
    release: str = ""
    """`NAMESPACE/NAME` of the Helm release or the like that has deployed it; empty if none."""
    restarted_at: Timestamp = NEVER
    """The last abnormal end of a short run, in a container with more than one restart."""
    crash: ContainerCrash | None = None
    ran_until: Timestamp = NEVER
    """The last end, with any exit code, of a container that had run for some minutes."""
    is_dns: bool = False
    """It belongs to the cluster's DNS."""
    has_sandbox: bool = False
    """This host has a process of the pod, so its volumes and its network are set up."""
    is_shut_down: bool = False
    """The kubelet has ended or rejected it for a shutdown. Only its controller can replace it."""
    address: str = ""
    host_ports: tuple[tuple[int, int], ...] = ()
    """Each TCP port that it has on the node, with the port in the pod that this leads to."""

    @property
    def settings(self) -> tuple[str, ...]:
        """The digests that have worked on a node once this pod has started there."""
        return tuple(filter(None, (self.template, self.sandbox_settings)))


@dataclass(frozen=True, slots=True, kw_only=True)
class JobWait:
    """Since when no pod of a CronJob or Job has started here. It outlasts those pods."""

    application: str
    since: Timestamp
    precedes_first_poll: bool = False
    """It began before anything was known of Jobs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JobPods:
    """The pods that never restart, as evidence on whether this node starts new pods."""

    waiting: tuple[NodePod, ...] = ()
    """The pods of Jobs in which no container has started yet."""
    failed: tuple[NodePod, ...] = ()
    """The pods of Jobs that have ended because their first container could not be started."""
    started: tuple[NodePod, ...] = ()
    """Pods of any owner in which a container has started. They may be gone by now."""
    started_settings: tuple[str, ...] = ()
    """The `settings` of the pods of Jobs that were ready, or have succeeded."""
    waits: tuple[JobWait, ...] = ()
    too_many_after: Timestamp = NEVER
    """The end of the package run after which the pods that have ended were too many to read."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterView:
    """The result of one poll of the API server."""

    is_of_this_boot: bool
    """The kubelet has reported in this boot. Until then the rest is empty, except `unready`."""
    unready: str = ""
    """Why the Node is not Ready; empty if it is."""
    is_cordoned: bool = False
    is_excluded: bool = False
    """The Node has the label that keeps it out of the load balancers."""
    hides_sandboxes: bool = False
    """The runtime is CRI-O, whose sandboxes have no process."""
    versions: tuple[Package, ...] = ()
    """Those of the kubelet and the runtime, as `name_node_versions` names them."""
    resources: tuple[tuple[str, int], ...] = ()
    """Each allocatable extended resource, with its amount."""
    pods: tuple[NodePod, ...] = ()
    tasks: tuple[NodePod, ...] = ()
    """The pods that never restart, except agents. They count only if `pods` has no application."""
    agents: tuple[NodePod, ...] = ()
    """See `is_node_agent`. They start only in service, so a cordoned node does not read them."""
    jobs: JobPods | None = None
    """None until they have been read in this boot."""
    api_service: Service | None = None
    dns_service: Service | None = None
    exposed: tuple[ExposedService, ...] | Unknown = ()
    """The few Services at which the node knocks, each with a few of its endpoints."""
    left_to_soak: tuple[str, ...] = ()
    """The workloads that were not ready under the cordon, even on the known-good."""
