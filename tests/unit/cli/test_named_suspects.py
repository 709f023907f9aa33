"""`why`, `status` and the state name the suspects that the node reports, and no other package."""

from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.apt import FakeApt
from tests.fakes.folder import folder_host
from tests.unit.cli.node_in_repair import NO_CONTAINERS, NodeInRepair, list_commands
from tests.unit.core.packages.changed_packages import k3s, row
from tests.unit.report.states import PROVEN
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import add_seconds
from trialboot.core.verdict import Verdict
from trialboot.package_rollout.failures.package_results import PackageFailure
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.screens.status_screen import build_status_screen

APT: Final = "apt-get install --allow-downgrades --no-remove"
UNSURE: Final = Verdict(outcome=Outcome.UNSURE, reasons=("no API server",), checks=())


@pytest.fixture
def node(tmp_path: Path) -> NodeInRepair:
    apt = FakeApt(listed=[(name, version) for name in ("runc", "tzdata") for version in "12"])
    made = NodeInRepair(folder_host(tmp_path, run=apt.run, run_check=apt.run_check))
    made.judge(PROVEN)
    return made


def status(node: NodeInRepair, *, verbose: bool = False) -> str:
    blocks = build_status_screen(node.state(), verbose=verbose).to_blocks()
    return "\n".join(render_blocks(blocks, TerminalStyle()))


def fail_later(node: NodeInRepair, verdict: Verdict, **failure: Any) -> None:
    """Upgrade two packages, and let the node report a failure hours later."""
    node.record_run(row("runc"), row("tzdata"))
    node.judge(PROVEN)
    node.now, node.verdict, node.was_sound = add_seconds(node.now, 8 * 3600), verdict, True
    if failure:
        found = PackageFailure(at=node.now, why="shop fails", is_complete=True, **failure)
        node.results = replace(node.results, failures=(found,))


@pytest.mark.parametrize(
    ("verdict", "failure", "commands"),
    [
        (NO_CONTAINERS, {"losses": ("a",)}, [f"{APT} runc=1"]),
        (UNSURE, {"losses": ("a",)}, [f"{APT} runc=1"]),
        (PROVEN, {"losses": ("a",), "is_of_applications": True}, [f"{APT} runc=1"]),
        (PROVEN, {"in_doubt": True}, []),
    ],
    ids=["work", "unsure", "application", "recovered"],
)
def test_each_kind_of_failure_names_exactly_its_suspects(
    node: NodeInRepair, verdict: Verdict, failure: dict[str, Any], commands: list[str]
) -> None:
    fail_later(node, verdict, suspects=("runc@2",), **failure)
    for screen in (node.why(), status(node)):
        assert ("runc 1 → 2" in screen, "tzdata" in screen) == (True, False)
    assert ("shop fails" in node.why(), list_commands(node.why())) == (verdict == PROVEN, commands)
    found = node.state()
    (suspect,) = found["package_failures"][0]["suspects"]
    assert (suspect["name"], suspect["before"], suspect["after"]) == ("runc", "1", "2")
    assert "tzdata" not in str([found["package_failures"], found["other_packages"]])


def test_repair_ends_with_the_last_suspect_although_more_has_changed(node: NodeInRepair) -> None:
    fail_later(node, NO_CONTAINERS, suspects=("runc@2",), losses=("containers start",))
    others = node.state()["other_packages"]
    assert (others["undo"], others["why_no_undo"]) == ("", "other packages have changed too")
    node.record_run(row("runc", "2", "1"))
    node.reboot(NO_CONTAINERS)
    node.record_run(row("runc"))
    assert "To do: no suspect is left" in node.why()


@pytest.mark.parametrize("failure", [{}, {"suspects": (), "losses": ("a",)}])
def test_fault_without_a_suspect_points_to_no_package(node: NodeInRepair, failure) -> None:
    fail_later(node, NO_CONTAINERS, **failure)
    screen = node.why(verbose=True)
    assert ("no container starts" in screen, screen.count("no package is a suspect")) == (True, 1)
    assert ("tzdata" in screen, "runc" in screen, list_commands(screen)) == (False, False, [])
    assert node.state()["other_packages"]["sources"] == []


def test_suspect_whose_run_is_lost_is_not_called_new(node: NodeInRepair) -> None:
    fail_later(node, NO_CONTAINERS, suspects=("sed@2",), losses=("a",))
    assert "sed 2\n            this list is incomplete" in node.why()


def test_status_drops_an_inconclusive_failure_after_a_week(node: NodeInRepair) -> None:
    fail_later(node, PROVEN, suspects=("runc@2",), in_doubt=True)
    node.now = add_seconds(node.now, 8 * 86400)
    screens = (status(node), status(node, verbose=True), node.why())
    assert ["runc" in screen for screen in screens] == [False, True, True]


def test_k3s_is_repaired_as_any_suspect_but_gets_no_command(node: NodeInRepair) -> None:
    node.record_run(k3s())
    node.judge(NO_CONTAINERS)
    others = node.state()["other_packages"]
    assert "To do: downgrade k3s to v1.35.4+k3s1 as its own manual says" in node.why()
    assert (list_commands(node.why()), others["undo"], others["hold"]) == ([], "", "")
    node.record_run(k3s("v1.36.3+k3s1", "v1.35.4+k3s1"))
    node.judge(PROVEN)
    assert (node.stopped, node.results.failures[0].in_doubt) == (["k3s@v1.36.3+k3s1"], False)
    assert "install k3s v1.36.3+k3s1 on no other node" in node.why()
    assert "apt" not in node.why()
