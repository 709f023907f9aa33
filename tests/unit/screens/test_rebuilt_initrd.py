"""A package's hook rebuilds the initrd: the board has a new update, and `why` names it."""

import io
from pathlib import Path

from tests.unit.core.trial.faults import worse_by
from tests.unit.scenarios.node import OLD
from tests.unit.screens.life import Life
from tests.unit.screens.steady_nodes import steady_after_the_readme
from tests.unit.screens.transcripts import run
from tests.unit.screens.verdicts import SOUND
from trialboot.core.status_enums import BoardReportKind


def install(node: Life, name: str, version: str) -> None:
    node.packages[name] = version
    node.write_packages()
    node.write(f"/var/lib/dpkg/info/{name}.list", f"/usr/share/initramfs-tools/hooks/{name}\n")
    node.make_initrd(OLD, content=f"{name} {version}")
    node.observe_changes()


def pass_trial(node: Life) -> None:
    node.clock += 86400
    node.restart()
    node.judge(SOUND)
    assert node.decision.trial.candidate is None
    node.clock += 3 * 86400


def test_initrd_does_not_inherit_the_successes_of_the_one_before(tmp_path: Path) -> None:
    node = steady_after_the_readme(tmp_path)
    node.join()
    install(node, "open-iscsi", "1")
    for other in ("worker-1", "worker-2"):
        node.hears(other, BoardReportKind.SOUND)
    pass_trial(node)
    install(node, "open-iscsi", "2")
    assert node.asked().permission.why == "this node tries it first"


def test_failed_initrd_names_its_package_its_run_and_the_command_to_undo_it(
    tmp_path: Path,
) -> None:
    node = steady_after_the_readme(tmp_path)
    install(node, "mdadm", "1")
    pass_trial(node)
    install(node, "mdadm", "2")
    node.restart()
    node.judge(worse_by("the RAID does not run"))
    node.restart()
    node.judge(SOUND)
    screen = " ".join(run(node, "why", io.StringIO()).split())
    assert "came with" in screen, screen
    assert "apt-get install --allow-downgrades --no-remove mdadm=1" in screen, screen
