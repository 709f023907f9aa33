"""Publishes Debian's updates on the real cluster, fires apt's timers, and waits for the result."""

import re
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import running
from tests.system.cluster.running import STEADY, TRYING, Cluster
from trialboot.core.rollout.board_entries import UPGRADE

ALL = (*TRYING, STEADY)
BUDGET = 2
SOAK = 15
"""Seconds for which a turn outlasts its run, and between two questions of a waiting node."""
PATIENCE = 900


@contextmanager
def upgrading_cluster(
    package: Path, folder: Path, make_fragile: Callable[[Path], None]
) -> Iterator[Cluster]:
    def prepare(place: Path) -> None:
        updates.prepare(place)
        make_fragile(place)

    with running.cluster(package, folder, tunnel=False, prepare=prepare) as cluster:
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


def find_command(screen: str, beginning: str) -> str:
    """Return the command on a screen that begins so: in quotes, or up to the end of its line."""
    found = re.search(rf"'({beginning}.*?)'", screen) or re.search(rf"({beginning}.*)", screen)
    assert found, f"no command «{beginning}» in:\n{screen}"
    return found[1]


def having(cluster: Cluster, package: str) -> set[str]:
    return {name for name, node in cluster.nodes.items() if updates.has_update(node, package)}


def in_turn(cluster: Cluster) -> set[str]:
    return {name for name in ALL if UPGRADE.parts[0] in str(cluster.said(name))}


def begin_night(cluster: Cluster, *packages: str) -> None:
    """Publish updates, and fire the timers of n1 and n2. The others follow a little later."""
    for name in ALL:  # a day has passed, so no node waits any more
        cluster.nodes[name].machine.run(("systemctl", "stop", updates.UPGRADE))
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda node: updates.publish(node, *packages), cluster.nodes.values()))
    cluster.note(f"published: {' '.join(packages)}")
    first, others = ALL[:BUDGET], ALL[BUDGET:]
    for name in first:
        updates.fire_timer(cluster.nodes[name])

    def has_answer(name: str) -> bool:
        return name in in_turn(cluster) or not updates.is_upgrade_running(cluster.nodes[name])

    cluster.wait("the first nodes have asked", lambda: all(map(has_answer, first)))
    for name in others:
        updates.fire_timer(cluster.nodes[name])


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
