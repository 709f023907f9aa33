"""Reboots without an update on several nodes side by side, each followed to its verdict."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from tests.fakes.folder import write
from tests.system.cluster.bundles import replay_kept_verdicts
from tests.system.cluster.running import Cluster

_SETTINGS: Final = "[verify]\ndeadline_seconds = 130\n"
_SCRIPT: Final = "usr/share/toy-faults/userspace"
_CORDON_SECONDS: Final = 15.0
"""How long a node gets to cordon itself after its verdict."""


@dataclass(frozen=True)
class PlainBoot:
    """What was seen of one node after its verdict."""

    state: dict[str, Any]
    why: str
    broken_for_pods: set[str]
    was_cordoned: bool
    """At any time since the reboot was ordered."""

    @property
    def reasons(self) -> str:
        return "; ".join(self.state["verdict"]["reasons"])


def play_at_each_boot(cluster: Cluster, name: str, script: str) -> None:
    """Change a node's configuration without a package; an empty script takes that back."""
    write(cluster.nodes[name].place, _SCRIPT, script)


def reboot_until_judged(
    cluster: Cluster, names: Sequence[str], *, with_default_deadline: Sequence[str] = ()
) -> dict[str, PlainBoot]:
    """Reboot nodes at once, most with a short deadline, and return what came of each."""
    cordoned: set[str] = set()

    def watch() -> None:
        cordoned.update(filter(cluster.is_cordoned, names))

    for name in names:
        cluster.configure(name, "" if name in with_default_deadline else _SETTINGS)
    cluster.each_second.append(watch)
    try:
        cluster.reboot(*names)
        cluster.wait("all have a verdict", lambda: all(map(cluster.outcome, names)), timeout=700)
        cluster.sleep(_CORDON_SECONDS)
    finally:
        cluster.each_second.remove(watch)
    boots = {}
    for name in names:
        node = cluster.nodes[name]
        boot = PlainBoot(
            node.state(), node.ask("why")[1], cluster.broken_for_pods(name), name in cordoned
        )
        cluster.note(f"{name}: broken for pods: {boot.broken_for_pods}; why:\n{boot.why}")
        replay_kept_verdicts(node)
        boots[name] = boot
    return boots


def wait_until_in_service(cluster: Cluster, names: Sequence[str]) -> None:
    cluster.wait(
        f"{', '.join(names)}: sound and in service",
        lambda: all(cluster.outcome(x) == "sound" and not cluster.is_cordoned(x) for x in names),
        timeout=600,
    )


def repair(cluster: Cluster, names: Sequence[str]) -> None:
    """Take the nodes' scripts back, and reboot them."""
    for name in names:
        play_at_each_boot(cluster, name, "")
    cluster.reboot(*names)
    wait_until_in_service(cluster, names)
