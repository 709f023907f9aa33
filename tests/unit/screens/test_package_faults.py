"""What `why` remembers of earlier boots when a package breaks one."""

import io
from pathlib import Path

from tests.unit.core.trial.faults import worse_by
from tests.unit.screens.life import Life, life
from tests.unit.screens.steady_nodes import steady_after_the_readme
from tests.unit.screens.transcripts import run
from tests.unit.screens.verdicts import SOUND
from trialboot.package_rollout.failures.package_results import PackageFailure, PackageResults
from trialboot.records.package_result_records import RESULTS

NO_ROUTES = worse_by("no route is left")


def install(node: Life, version: str) -> None:
    node.clock += 60
    node.packages["iproute2"] = version
    node.write_packages()
    node.observe_changes()
    node.clock += 60


def test_package_is_named_again_when_it_comes_back_after_a_repair(root: Path) -> None:
    node = steady_after_the_readme(root)
    install(node, "1")
    node.restart()
    node.judge(SOUND)
    for _ in range(2):
        install(node, "2")
        node.restart()
        node.judge(NO_ROUTES)
        assert "iproute2 1 → 2, likely" in run(node, "why", io.StringIO())
        install(node, "1")
        node.judge(SOUND)


def test_node_that_records_no_failure_gets_the_hold_with_the_downgrade(root: Path) -> None:
    node = life(root)  # it only observes
    node.judge(SOUND)
    for version, verdict in (("1", SOUND), ("2", NO_ROUTES)):
        node.apt.listed.append(("iproute2", version))
        install(node, version)
        node.restart()
        node.judge(verdict)
    said = run(node, "why", io.StringIO())
    assert "if the downgrade helps, and until a fix is out: 'apt-mark hold iproute2'" in said
    assert "Run: apt-get install --allow-downgrades --no-remove iproute2=1\n" in said
    node.apt.asked.clear()
    assert "More: trialboot why" in run(node, "status", io.StringIO())
    node.observe_changes()
    assert node.apt.asked == []


def test_other_changes_are_suspected_once_the_reported_ones_are_gone(root: Path) -> None:
    node = steady_after_the_readme(root)
    install(node, "1")
    node.packages["firewalld"] = "1"
    install(node, "1")
    failure = PackageFailure(
        at=node.host.timestamp(), why="w", suspects=("firewalld@1",), losses=("a",)
    )
    RESULTS.save(node.host, PackageResults(failures=(failure,)))
    del node.packages["firewalld"]
    install(node, "1")
    node.restart()
    node.judge(NO_ROUTES)
    assert "iproute2: iproute2 was newly installed" in run(node, "why", io.StringIO())


def test_setting_whose_loss_next_has_shown_is_named_after_the_reboot(root: Path) -> None:
    node = steady_after_the_readme(root)
    node.write("/etc/sysctl.d/a.conf", "net.ipv6.conf.all.forwarding = 1\n")
    node.restart()
    node.judge(SOUND)
    node.write("/etc/sysctl.d/a.conf", "")
    node.observe_changes()
    assert "forwarding: 1 → not set" in run(node, "next", io.StringIO())
    node.restart()
    node.judge(worse_by("sysctl net.ipv6.conf.all.forwarding is 0, was 1"))
    assert "forwarding: 1 → not set, as" in run(node, "why", io.StringIO())
