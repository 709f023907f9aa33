"""Publishes Debian's updates on the real cluster, fires apt's timers, and waits for the result."""

import re
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import running
from tests.system.cluster.running import QUICK, STEADY, TRYING, Cluster
from trialboot.core.checks.application_health import START_SECONDS
from trialboot.core.rollout.board_entries import PACKAGES_FAILED, UPGRADE

ALL = (*TRYING, STEADY)
FIRST, OTHERS = ALL[0], ALL[1:]
BUDGET = 2
SOAK = 15
"""Seconds of a soak, of a sound node's turn, and between two questions of a waiting node."""
PATIENCE = 900


@contextmanager
def upgrading_cluster(
    package: Path, folder: Path, make_fragile: Callable[[Path], None] = lambda _: None
) -> Iterator[Cluster]:
    def prepare(place: Path) -> None:
        updates.prepare(place)
        make_fragile(place)

    with running.cluster(package, folder, tunnel=False, prepare=prepare) as cluster:
        for name in ALL:
            cluster.configure(name, QUICK)
        cluster.wait_until_settled()
        cluster.set_board(soak=f"{SOAK}s")
        wait_until_in_service(cluster, ALL)
        yield cluster


def run_on(cluster: Cluster, name: str, line: str) -> str:
    """Type a line of shell on a node, and return its output with plain quotes."""
    said = cluster.nodes[name].machine.run(("sh", "-ec", line), timeout=600)
    cluster.note(f"{name}# {line}\n{said}")
    return re.sub("[«»]", "'", said)


def ask_plugin(cluster: Cluster, words: str = "status") -> str:
    said = cluster.type(f"kubectl trialboot {words}")
    print(said, flush=True)
    return said


def wait_until_plugin_says(cluster: Cluster, pattern: str) -> str:
    """Wait until the plugin's status matches a pattern, and return that screen."""

    def matches() -> bool:
        if not (found := re.search(pattern, cluster.laptop.type("kubectl trialboot status"))):
            cluster.sleep(5)
        return bool(found)

    cluster.wait(f"the plugin says «{pattern}»", matches, timeout=PATIENCE)
    return ask_plugin(cluster)


def verify_now(cluster: Cluster, name: str) -> None:
    """Start the verification that a node would begin by itself within ten minutes."""
    manager = ("org.trialboot1", "/org/trialboot1", "org.trialboot1.Manager")
    cluster.nodes[name].machine.run(("busctl", "call", *manager, "Verify"))


def retry_failed_nodes(cluster: Cluster) -> None:
    """Withdraw all failures of packages, and wait until the board has none."""
    for name in set(re.findall(r"(?:failed|inconclusive) +on (\w+):", ask_plugin(cluster))):
        ask_plugin(cluster, f"retry {name} --yes")
        verify_now(cluster, name)
    cluster.wait(
        "no package has failed",
        lambda: not any(PACKAGES_FAILED.parts[0] in str(cluster.said(name)) for name in ALL),
        timeout=PATIENCE,
    )


def find_command(screen: str, beginning: str) -> str:
    """Return the command that begins so and ends a line of a screen, without its quotes."""
    found = re.search(rf"""(?m)(['"]?)({beginning}.*?)\1$""", screen)
    assert found, f"no command «{beginning}» in:\n{screen}"
    return found[2]


def having(cluster: Cluster, package: str) -> set[str]:
    return {name for name, node in cluster.nodes.items() if updates.has_update(node, package)}


def in_turn(cluster: Cluster) -> set[str]:
    return {name for name in ALL if UPGRADE.parts[0] in str(cluster.said(name))}


def read_version(cluster: Cluster, name: str, package: str) -> str:
    return cluster.nodes[name].machine.run(("dpkg-query", "-W", "-f=${Version}", package))


def learn_applications(cluster: Cluster) -> None:
    """Let each node learn that its applications work. It leaves younger pods out."""
    cluster.wait("all pods are ready", cluster.all_pods_are_ready)
    cluster.sleep(START_SECONDS)
    cluster.wait_until_settled()


def begin_night(cluster: Cluster, *packages: str, first: str = FIRST) -> None:
    """Publish updates, and fire one node's timer. The others follow once that node has asked."""
    _publish(cluster, packages)
    _fire_timer_and_await_turn(cluster, first)
    for name in ALL:
        if name != first:
            updates.fire_timer(cluster.nodes[name])


def begin_night_in_order(cluster: Cluster, *packages: str) -> None:
    """Publish updates, and fire each node's timer once the node before it has got its turn."""
    _publish(cluster, packages)
    for name in ALL:
        _fire_timer_and_await_turn(cluster, name, timeout=2 * PATIENCE)


def _publish(cluster: Cluster, packages: Iterable[str]) -> None:
    for name in ALL:  # a day has passed, so no node waits any more
        cluster.nodes[name].machine.run(("systemctl", "stop", updates.UPGRADE))
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda node: updates.publish(node, *packages), cluster.nodes.values()))
    cluster.note(f"published: {' '.join(packages)}")


def _fire_timer_and_await_turn(cluster: Cluster, name: str, timeout: float = 240) -> None:
    node = cluster.nodes[name]
    updates.fire_timer(node)
    cluster.wait(
        f"{name} has asked",
        lambda: name in in_turn(cluster) or not updates.is_upgrade_running(node),
        timeout=timeout,
    )


def wait_until_night_ends(cluster: Cluster) -> None:
    cluster.wait(
        "no upgrade waits or runs",
        lambda: not any(map(updates.is_upgrade_running, cluster.nodes.values())),
        timeout=PATIENCE,
    )


def wait_for_update(cluster: Cluster, package: str, names: Iterable[str]) -> None:
    wanted = set(names)

    def has_arrived() -> bool:
        is_busy = any(updates.is_upgrade_running(cluster.nodes[name]) for name in wanted)
        return having(cluster, package) >= wanted and not is_busy

    cluster.wait(f"{package} is on {', '.join(sorted(wanted))}", has_arrived, timeout=PATIENCE)


def wait_until_in_service(cluster: Cluster, names: Iterable[str]) -> None:
    wanted = sorted(names)

    def is_in_service(name: str) -> bool:
        return cluster.outcome(name) == "sound" and not cluster.is_cordoned(name)

    cluster.wait(
        f"in service: {wanted}", lambda: all(map(is_in_service, wanted)), timeout=PATIENCE
    )


def wait_until_turns_end(cluster: Cluster) -> None:
    cluster.wait("no node has a turn", lambda: not in_turn(cluster), timeout=PATIENCE)
    wait_until_in_service(cluster, ALL)


def wait_until_broken(cluster: Cluster, name: str) -> str:
    """Wait until a node has taken itself out of service, and return its `why`."""
    cluster.wait(
        f"{name} is broken and cordoned",
        lambda: cluster.outcome(name) == "worse" and cluster.is_cordoned(name),
        timeout=PATIENCE,
    )
    assert "other-node" in cluster.broken_for_pods(name)
    return run_on(cluster, name, "trialboot why || true")
