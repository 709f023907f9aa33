"""What the API server reports about a healthy node, and what can happen to its pods."""

from dataclasses import replace

from trialboot.core.sample.cluster_view import (
    ClusterView,
    NodePod,
    PodContainer,
    Service,
    ServiceEndpoint,
)

DNS = Service(
    address="10.96.0.10", port=53, backends=(ServiceEndpoint(address="10.244.2.5", node="b"),)
)


def pod(name: str, kind: str = "daemonset", *, in_host_network: bool = False) -> NodePod:
    """Return a pod that has been ready for long. Without a kind it is an application's."""
    return NodePod(
        uid=f"uid-{name}",
        name=f"ns/{name}-x7k2p",
        workload=f"{kind} ns/{name}" if kind else "",
        revision="r1",
        is_ready=True,
        in_host_network=in_host_network,
        containers=(PodContainer(name="main", identity=name, age=500.0),),
    )


def running(one: NodePod, age: float, restarts: int = 0) -> NodePod:
    return replace(one, containers=(replace(one.containers[0], age=age, restarts=restarts),))


def unready(one: NodePod) -> NodePod:
    return replace(one, is_ready=False)


def down(one: NodePod, trouble: str, message: str = "", last_end: str = "") -> NodePod:
    container = PodContainer(
        name="main", trouble=trouble, message=message, last_end=last_end, has_started=True
    )
    return replace(one, is_ready=False, containers=(container,))


def left_over(one: NodePod, end: str) -> NodePod:
    """Return a pod whose container the last shutdown has ended, and nothing has started since."""
    container = PodContainer(name="main", trouble=end, last_end=end)
    return replace(one, is_ready=False, containers=(container,))


def refused(one: NodePod) -> NodePod:
    """Return a pod whose container the runtime cannot start."""
    return down(one, "CrashLoopBackOff", "error loading seccomp filter", "StartError")


def pulling(one: NodePod) -> NodePod:
    container = PodContainer(name="main", trouble="ContainerCreating")
    return replace(one, is_ready=False, has_sandbox=True, containers=(container,))


def building(one: NodePod, cpu_seconds: float = 400) -> NodePod:
    """Return a pod that has run for 400 seconds without getting ready."""
    container = PodContainer(name="main", age=400, cpu_seconds=cpu_seconds, has_started=True)
    return replace(one, is_ready=False, containers=(container,))


def crashing(one: NodePod) -> NodePod:
    return down(one, "CrashLoopBackOff", last_end="Error")


def as_init(one: NodePod, **changes: object) -> NodePod:
    """Return a pod whose container is an init container, for which the main one waits."""
    init = replace(one.containers[0], name="init", is_lasting=False, **changes)
    return replace(one, containers=(init, PodContainer(name="main", trouble="PodInitializing")))


def view(*pods: NodePod, gpus: int = 0) -> ClusterView:
    resources = (("nvidia.com/gpu", gpus),)
    return ClusterView(is_of_this_boot=True, pods=pods, resources=resources, dns_service=DNS)
