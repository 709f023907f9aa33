"""The walk of an operator who follows only `trialboot why` after a bad package."""

import re
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.apt import FakeApt
from tests.fakes.folder import folder_host, write
from tests.unit.cli.node_in_repair import NO_CONTAINERS, NodeInRepair, list_commands
from tests.unit.core.packages.changed_packages import row
from tests.unit.report.states import PROVEN, WISH, change
from trialboot.cli.package_repair import find_repair_advice
from trialboot.core.status_enums import ChangeArea, Outcome
from trialboot.core.timestamp import add_seconds
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.package_rollout.failures.package_results import (
    APPLICATIONS_RECOVER_WITHIN,
    PackageFailure,
)
from trialboot.package_rollout.repair.snapshot_archive import REMOVE_SNAPSHOTS, SOURCES_FILE
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.records.package_records import JOURNAL
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.status_with_advice import WATCH

APT: Final = "apt-get install --allow-downgrades --no-remove"
REBOOT: Final = "trialboot may-reboot && systemctl reboot"
HOLD: Final = "apt-mark hold '?installed?source-package(^{}$)'"
IN_SERVICE: Final = DeliveredNodeState(
    desired=replace(WISH, boot="boot-1"), cordoned=False, foreign=False
)


def worse(check: str, **other: Any) -> Verdict:
    failed = Check(name=check, answer=CheckAnswer.FAIL, broken=(f"{check[:-1]}: a",))
    return Verdict(
        outcome=Outcome.WORSE, reasons=("sysctl a is 0, was 1",), checks=(failed,), **other
    )


def upgraded(
    root: Path, *names: str, verdict: Verdict = NO_CONTAINERS, versions: str = "12", **facts: str
) -> NodeInRepair:
    apt = FakeApt(listed=[(name, version) for name in names for version in versions])
    node = NodeInRepair(folder_host(root, run=apt.run, run_check=apt.run_check))
    node.judge(PROVEN)
    node.record_run(*(row(name, **facts) for name in names))
    node.judge(verdict)
    return node


def commands(node: NodeInRepair, **inputs: Any) -> list[str]:
    return list_commands(node.why(**inputs))


def test_walk_through_a_wrong_guess_to_a_culprit_that_needs_a_reboot(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "tzdata", "libc6", "runc")
    assert commands(node) == [f"{APT} runc=1"]
    node.record_run(row("runc", "2", "1"))
    assert commands(node) == ["trialboot status --watch"]
    node.judge(NO_CONTAINERS)
    assert commands(node) == [REBOOT]
    node.reboot(NO_CONTAINERS)
    assert commands(node) == [f"{APT} libc6=1"]
    node.record_run(row("libc6", "2", "1"))
    node.judge(NO_CONTAINERS)
    assert commands(node) == [REBOOT]
    node.reboot(PROVEN)
    assert sorted(node.stopped) == ["libc6@2", "runc@2"]
    assert "undo the downgrade of runc: apt-get install --no-remove runc=2\n" in node.why()
    node.record_run(row("runc"))
    node.judge(PROVEN)
    assert (commands(node), node.stopped) == ([HOLD.format("libc6")], ["libc6@2"])
    node.record_run(row("libc6", "1", "3"))
    node.judge(PROVEN)
    assert "libc6" not in node.why()


def test_last_suspect_in_vain_ends_the_walk_and_the_snapshot(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc")
    write(tmp_path, SOURCES_FILE)
    node.record_run(row("runc", "2", "1"))
    node.judge(NO_CONTAINERS)
    assert "no package has changed" not in node.why()
    node.reboot(NO_CONTAINERS)
    assert "To do: no suspect is left" in node.why()
    assert "another cause, undo the downgrade of runc: apt-get install" in node.why()
    assert commands(node) == [REMOVE_SNAPSHOTS]


def test_suspect_is_downgraded_although_none_is_likely(tmp_path: Path) -> None:
    screen = upgraded(tmp_path, "tzdata", "sed").why()
    assert ("likely" in screen, list_commands(screen)) == (False, [f"{APT} sed=1"])


def test_older_upgrade_is_not_undone_with_the_failed_one(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc", verdict=PROVEN)
    node.now = add_seconds(node.now, 4 * 86400)
    node.record_run(row("runc", "2", "3"))
    node.judge(NO_CONTAINERS)
    assert commands(node) == [f"{APT} runc=2"]


def test_repair_of_an_earlier_fault_is_no_try_at_the_next_one(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "containerd", "sed")
    node.record_run(row("containerd", "2", "1"))
    node.judge(PROVEN)
    node.judge(worse("mounts"))
    lost = PackageFailure(at=node.now, why="w", suspects=("sed@2",), losses=("mount: a",))
    node.results = replace(node.results, failures=(node.results.failures[0], lost))
    assert commands(node) == [f"{APT} sed=1"]


def test_stopped_version_is_not_brought_back_for_a_fault_soon_after_its_repair(
    tmp_path: Path,
) -> None:
    node = upgraded(tmp_path, "containerd", "runc", "sed", verdict=PROVEN, versions="123")
    node.now = add_seconds(node.now, 86400)
    node.record_run(row("containerd", "2", "3"))
    node.judge(NO_CONTAINERS)
    node.now = add_seconds(node.now, 86400)
    node.record_run(row("containerd", "3", "2"))
    node.judge(PROVEN)
    node.record_run(row("runc", "2", "3"), row("sed", "2", "3"))
    node.judge(NO_CONTAINERS)
    assert commands(node) == [f"{APT} runc=2"]
    assert "containerd: containerd 3 has failed on this node" in node.why()
    node.record_run(row("runc", "3", "2"))
    node.reboot(NO_CONTAINERS)
    assert commands(node) == [f"{APT} sed=2"]


def test_only_suspect_of_an_earlier_failure_is_not_brought_back(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc", versions="123")
    node.now = add_seconds(node.now, 86400)
    node.record_run(row("runc", "2", "3"), row("sed"))
    node.judge(PROVEN)
    node.judge(NO_CONTAINERS)
    assert "runc: runc 2 has failed on this node" in node.why()
    assert not [line for line in commands(node) if "runc" in line]


def test_repair_goes_on_when_a_second_failure_joins_the_first(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc", "sed")
    node.record_run(row("runc", "2", "1"))
    node.record_run(row("vim"))
    node.judge(NO_CONTAINERS)
    lost = PackageFailure(at=node.now, why="w", suspects=("vim@2",), losses=("mount: a",))
    node.results = replace(node.results, failures=(*node.results.failures, lost))
    assert commands(node) == [REBOOT]


def test_downgrade_before_the_bad_package_came_is_no_try(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc", "sed", "vim", verdict=PROVEN)
    node.record_run(row("vim", "2", "1"))
    node.record_run(row("runc", "2", "3"))
    node.judge(NO_CONTAINERS)
    assert commands(node) == [f"{APT} runc=1"]


def test_downgrade_before_the_verdict_is_a_try(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "libc6", "sed", verdict=PROVEN)
    node.record_run(row("libc6", "2", "1"))
    node.judge(NO_CONTAINERS)
    assert commands(node) == [REBOOT]


def test_culprit_is_not_installed_again_because_of_an_older_loss(tmp_path: Path) -> None:
    node, old = upgraded(tmp_path, "runc", verdict=PROVEN), worse("routes")
    node.results = replace(node.results, old_losses=old.checks[0].broken, first_verdict=node.now)
    node.judge(replace(NO_CONTAINERS, checks=(*NO_CONTAINERS.checks, *old.checks)))
    node.record_run(row("runc", "2", "1"))
    node.reboot(old)
    assert commands(node) == [HOLD.format("runc")]
    assert "look for another cause of what still fails" in node.why()


def test_node_in_service_is_drained_before_the_reboot(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "iproute2", verdict=worse("mounts"))
    node.record_run(row("iproute2", "2", "1"))
    node.judge(worse("mounts"))
    assert "To do: drain this node and reboot" in node.why(delivered=IN_SERVICE)


def test_repaired_node_says_what_all_nodes_need(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc")
    node.record_run(row("runc", "2", "1"))
    node.judge(PROVEN)
    assert "on all nodes, after the same downgrade" in node.why(delivered=IN_SERVICE)
    node.host = replace(node.host, run=FakeApt(held=["runc"]).run)
    assert (commands(node), "apt-mark unhold" in node.why()) == ([], True)


def test_snapshot_that_apt_has_not_read_can_be_fetched_or_removed(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc", versions="2")
    _pin, source, _update = commands(node)
    write(tmp_path, SOURCES_FILE, source.split("'")[1])
    assert (commands(node), REMOVE_SNAPSHOTS in node.why()) == (["apt-get update"], True)


def test_restart_of_the_cni_comes_before_a_downgrade(tmp_path: Path) -> None:
    screen = upgraded(tmp_path, "systemd", verdict=worse("roles")).why()
    assert screen.index("To do: restart the CNI") < screen.index("If the fault stays: downgrade")


@pytest.mark.parametrize(
    ("verdict", "inputs"),
    [
        (worse("rules", restarted=("systemd-networkd",)), {}),
        (
            worse("sysctls"),
            {"foreseen_settings": (change(ChangeArea.SETTINGS, "sysctl a", "1", "0"),)},
        ),
        (worse("cluster", elsewhere=True), {}),
    ],
    ids=["networkd", "setting", "outage"],
)
def test_downgrade_that_hardly_helps_needs_verbose(
    tmp_path: Path, verdict: Verdict, inputs: dict[str, Any]
) -> None:
    node = upgraded(tmp_path, "sed", verdict=verdict)
    assert "If the fault stays: 'trialboot why --verbose'" in node.why(**inputs)
    assert commands(node, **inputs) == []
    assert commands(node, verbose=True, **inputs) == [f"{APT} sed=1"]


def test_silent_port_is_no_outage_and_gets_its_downgrade_at_once(tmp_path: Path) -> None:
    reasons = ("clients get no answer from a NodePort over IPv4 (a/shop at 10.0.0.1:30080)",)
    verdict = replace(worse("proof", elsewhere=True), reasons=reasons)
    assert commands(upgraded(tmp_path, "sed", verdict=verdict)) == [f"{APT} sed=1"]


def with_failing_application(node: NodeInRepair, *names: str) -> NodeInRepair:
    suspects = tuple(f"{name}@2" for name in names)
    failure = PackageFailure(
        at=node.now, why="w", suspects=suspects, losses=("a",), is_of_applications=True
    )
    node.results = replace(node.results, failures=(failure,))
    return node


def test_failed_application_gets_time_to_recover_in_place_of_a_reboot(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc", "sed", verdict=PROVEN)
    assert commands(with_failing_application(node, "runc", "sed")) == [f"{APT} runc=1"]
    node.record_run(row("runc", "2", "1"))
    node.judge(PROVEN)
    assert commands(node) == [WATCH] == [choose_most_urgent_status(node.state()).command]
    assert f"If new pods fail too, go on with: {APT} sed=1" in node.why()
    node.now = add_seconds(node.now, APPLICATIONS_RECOVER_WITHIN)
    assert commands(node) == [f"{APT} sed=1"]
    assert choose_most_urgent_status(node.state()).command != WATCH
    cordoned = replace(IN_SERVICE, cordoned=True, foreign=True)
    assert "To do: uncordon this node" in node.why(delivered=cordoned)
    assert commands(node, delivered=cordoned) == []


@pytest.mark.parametrize("architecture", ["amd64", "x86_64"], ids=["apt", "dnf"])
@pytest.mark.parametrize("is_of_application", [False, True])
@pytest.mark.parametrize("culprits", ["runc", "tzdata", "runc sed", "nothing"])
def test_pasted_lines_never_install_a_suspect_again(
    tmp_path: Path, architecture: str, culprits: str, *, is_of_application: bool
) -> None:
    """With `nothing`, the damage outlasts each downgrade."""
    names, bad = ("runc", "sed", "tzdata"), set(culprits.split())
    sick = PROVEN if is_of_application else NO_CONTAINERS
    node = upgraded(tmp_path, *names, verdict=sick, architecture=architecture)
    if is_of_application:
        with_failing_application(node, *names)
    pasted: list[str] = []
    while (lines := commands(node)) and not re.search("hold|versionlock", lines[0]):
        (line,) = lines
        pasted.append(line)
        assert len(pasted) < 20
        if found := re.fullmatch(r".* install .*?(\w+)[=-](\d)(\.x86_64)?", line):
            assert found[2] == "1"
            bad.discard(found[1])
            node.record_run(row(found[1], "2", "1", architecture=architecture))
        elif line == REBOOT:
            node.reboot(sick if bad else PROVEN)
        else:
            node.judge(sick)
            node.watch_applications(failing=("a",) * bool(bad))
    assert bad == ({"nothing"} if culprits == "nothing" else set())
    assert bool(lines) == (not bad)
    assert {f"{name}@2" for name in {*culprits.split()} - bad} <= {*node.stopped}


def test_no_command_is_printed_if_apt_does_not_answer(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc")
    node.host = folder_host(tmp_path)
    assert ("To do: repair apt" in node.why(), commands(node)) == (True, [])


def test_no_downgrade_is_advised_while_packages_are_half_installed(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc")
    assert commands(node)
    assert not find_repair_advice(
        node.host, {**node.state(), "half_installed": [{}]}, verbose=False
    )


def test_reader_who_cannot_read_the_records_is_sent_to_root(tmp_path: Path) -> None:
    node = upgraded(tmp_path, "runc")
    write(tmp_path, JOURNAL, "no record")
    advice = find_repair_advice(node.host, node.state(), verbose=False)
    assert advice
    assert advice.commands == ["sudo -i"]
