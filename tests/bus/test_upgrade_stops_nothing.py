"""Upgrading trialboot stops nothing by itself, whatever state the node is in.

A release's own code brings a node into a state, and its daemon sees a run with ordinary and vital
packages begin. Then the node lives on twice: with that release, as the control, and with today's
code as one more package of the run. The second life must have no cordon, no report on the board
and no refusal that the control lacks, for the node or for a healthy peer.
"""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any, Final

import pytest

from tests.bus import cluster_member, states_before_upgrade
from tests.bus.cluster_member import Member, member, restore_cluster
from tests.bus.states_before_upgrade import (
    STATES,
    describe,
    go_on,
    hear_of_failure,
    install,
    install_kernel,
    offer,
    upgrade,
)
from tests.vm.released import RELEASES
from trialboot.core.rollout.board_entries import ApplicationComparisonReport, Entry, Proven
from trialboot.features.fleet.rules.board.board_format import parse_board
from trialboot.features.fleet.stored_board_answers import POLL_STATE
from trialboot.package_rollout.failures.package_results import ASKER_WAITS

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]

VERSIONS: Final = [*RELEASES][[*RELEASES].index("0.8.0") :]
"""Earlier releases lack the helpers with which the states are made."""
LAST: Final = VERSIONS[-1]
IN_CI: Final = {((LAST,), "uncordoned"), ((LAST,), "in-turn-with-old-loss")}
THROUGH_EACH_RELEASE: Final = ("new-packages", "old-loss-after-packages", "cordoned", "soaking")
Live = Callable[[tuple[str, ...], str], Path]


def list_cases() -> Iterator[object]:
    """Yield each state with the releases that the node has had, the one that made it first."""
    paths = [
        ((version,), name)
        for name, state in STATES.items()
        for version in VERSIONS[VERSIONS.index(state.since) :]
    ]
    paths += [(tuple(VERSIONS), name) for name in THROUGH_EACH_RELEASE]
    assert IN_CI.issubset(paths)
    for versions, name in paths:
        marks = () if (versions, name) in IN_CI else pytest.mark.long
        yield pytest.param(versions, name, id="-".join((*versions, name)), marks=marks)


@pytest.fixture(scope="module")
def live(tmp_path_factory: pytest.TempPathFactory) -> Live:
    """Give a function that has releases make a state, and returns the last one's folder."""

    @cache
    def unpack(version: str) -> Path:
        if why := RELEASES[version].why_missing():
            pytest.skip(why)
        code = tmp_path_factory.mktemp("release")
        RELEASES[version].unpack(code, "agent", "packaging", "tests")
        for module in (cluster_member, states_before_upgrade):
            shutil.copy(str(module.__file__), code / "tests/bus")
        return code

    def run(versions: tuple[str, ...], name: str) -> Path:
        saved = [run(versions[:-1], name) / "node"] if versions[:-1] else []
        code, folder = unpack(versions[-1]), tmp_path_factory.mktemp("state")
        subprocess.run(
            [sys.executable, "-m", states_before_upgrade.__name__, name, folder, *saved],
            env={**os.environ, "PYTHONPATH": f"{code}/agent:{code}"},
            cwd=code,
            check=True,
        )
        return folder

    return run


@pytest.fixture(scope="module")
def peer() -> Iterator[Member]:
    """A healthy node that would reboot into the same packages and kernel, and upgrade too."""
    with member("b") as node:
        for step in (install, install_kernel, offer):
            step(node)
        assert ask(node, node.describe_cluster()) == {}
        yield node


def ask(peer: Member, cluster: dict[str, Any]) -> dict[str, str]:
    """Return what a peer may not do in a cluster, with the reasons."""
    peer.sets_date = False
    own = peer.server.nodes[peer.name]
    restore_cluster(peer.server, {**cluster, "nodes": {**cluster["nodes"], peer.name: own}})
    POLL_STATE.remove(peer.host)  # or it would take this cluster for a restore of the last one
    refusals = {}
    for budget in ("1", "2"):  # a full budget would hide any other reason
        peer.server.change_board({"budget": budget})
        peer.poll()
        for question in ("may-reboot --no-reserve", "may-upgrade"):
            code, screen = peer.trialboot(question)
            assert code in {0, 3}, screen
            if code:
                refusals[f"the peer's {question} with a budget of {budget}"] = screen
        assert peer.trialboot("may-upgrade --done")[0] == 0
        if code:  # or the next poll might give that request a turn
            peer.wait(ASKER_WAITS, step=ASKER_WAITS)
    return refusals


def is_harmless(report: Entry) -> bool:
    """Return whether a report is a success, or only names the versions that a worker asks for."""
    if isinstance(report, ApplicationComparisonReport):
        return bool(report.wanted) and not (report.failing or report.broken)
    return isinstance(report, Proven)


def list_obstacles(peer: Member, cluster: dict[str, Any]) -> dict[str, object]:
    """Return the cordons, the reports that are not harmless, and the refusals."""
    found: dict[str, object] = {
        f"cordon of {name}": node["spec"]
        for name, node in cluster["nodes"].items()
        if node["spec"].get("unschedulable")
    }
    board = parse_board(cluster["board"]["data"], "")
    assert board.unread == ()
    for report in board.reports:
        stored = report.to_stored_form()
        if stored.is_unhealthy or not is_harmless(report):
            kind = f"{type(report).__name__} of {report.node}"
            facts = ("", *stored.suspects, *["unwell"] * stored.is_unhealthy)
            found |= {f"{kind} {fact}": report.why for fact in facts}
    if found or board.entries:  # the fixture has asked the peer in a quiet cluster
        found |= ask(peer, cluster)
    code, screen = cluster["may-reboot"]
    return found | ({"its own may-reboot": screen} if code else {})


@pytest.mark.parametrize(("versions", "name"), [*list_cases()])
def test_upgrade_adds_no_cordon_failure_or_hold(
    live: Live, peer: Member, versions: tuple[str, ...], name: str
) -> None:
    folder = live(versions, name)
    control = json.loads((folder / "control.json").read_text())
    with member(saved=folder / "node") as node:
        upgrade(node)
        upgraded = go_on(node)
        assert node.state()["version"] != versions[-1]
    for moment, cluster in upgraded.items():
        added = list_obstacles(peer, cluster)
        # Like any package run, the upgrade begins the five minutes of an open turn again.
        for other in (moment, "before") if moment == "at once" else (moment,):
            anyway = list_obstacles(peer, control[other]) if added else {}
            added = {key: why for key, why in added.items() if key not in anyway}
        assert added == {}, f"{moment}, with the board {cluster['board']['data']}"


def test_packages_that_0_8_0_has_recorded_wait_for_a_failure_of_their_source(live: Live) -> None:
    with member(saved=live(("0.8.0",), "new-packages") / "node") as node:
        upgrade(node)
        node.wait(120)
        hear_of_failure(node, "glibc@2")
        code, screen = node.trialboot("may-reboot --no-reserve")
    assert (code, "glibc@2 has failed on c" in screen) == (3, True)


@pytest.mark.long
def test_retry_withdraws_the_failure_that_the_upgrade_to_0_9_0_has_made_up(live: Live) -> None:
    with member(saved=live(("0.8.0", "0.9.0"), "old-loss-after-packages") / "node") as node:
        upgrade(node)
        node.wait(120)
        assert "failure" in describe(node)
        assert node.trialboot("retry")[0] == 0
        go_on(node)
        assert describe(node) >= {"no-failure", "worse"}


def test_peer_is_held_by_a_failure_of_its_packages(live: Live, peer: Member) -> None:
    """The comparison above would pass if the peer never heard of the other node."""
    control = json.loads((live((LAST,), "failed-packages") / "control.json").read_text())
    found = list_obstacles(peer, control["at once"])
    assert {"cordon of a", "PackagesFailed of a systemd@2"} <= found.keys()
    for question in ("may-reboot --no-reserve", "may-upgrade"):
        assert "has failed on a" in str(found[f"the peer's {question} with a budget of 2"])
