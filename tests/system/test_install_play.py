"""install.yml, run by ansible-core itself."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.ansible import connect, play, run
from tests.system.cluster_node import Node, furnished, running
from tests.system.conftest import PACKAGE, Lend
from tests.system.switch import Switch

pytestmark = pytest.mark.long

# --- an installation, on nodes with a systemd ---------------------------------------------------

NODES = ("n1", "n2")
SETTINGS = """\
[verify]
minimum_settle_seconds = 2
settle_seconds = 2
interval_seconds = 1
[node]
enabled = false
"""


@pytest.fixture
def nodes(bare: Lend, tmp_path: Path) -> Iterator[list[Node]]:
    """Two running nodes without trialboot."""
    with ExitStack() as stack:
        switch = stack.enter_context(Switch())
        made = []
        for number, name in enumerate(NODES, 11):
            place = stack.enter_context(furnished(bare("bookworm"), tmp_path / name))
            started = running(place, tmp_path / name, name, switch, number)
            made.append(stack.enter_context(started))
        yield made


def test_install_playbook_arms_nodes_and_is_idempotent(nodes: list[Node], tmp_path: Path) -> None:
    connect(tmp_path, nodes)
    shutil.copy(nodes[0].place / PACKAGE[1:], tmp_path / "trialboot.deb")
    words = play(
        NODES,
        "install.yml",
        ansible_python_interpreter="/usr/bin/python3",
        package=str(tmp_path / "trialboot.deb"),
        settings=str(write(tmp_path, "settings.toml", SETTINGS)),
    )
    observing = run(tmp_path, *words, "--extra-vars", "arm=false")
    assert observing.returncode == 0, observing.stdout + observing.stderr
    assert [node.state()["mode"] for node in nodes] == ["observe", "observe"]
    done = run(tmp_path, *words)
    assert done.returncode == 0, done.stdout + done.stderr
    for node in nodes:
        state = node.state()
        assert (state["mode"], state["pinned"]) == ("armed", True)
        assert "may-upgrade" in node.machine.run(("systemctl", "cat", "apt-daily-upgrade"))
    again = run(tmp_path, *words)
    assert again.stdout.count("changed=0") == len(NODES), again.stdout + again.stderr
    run(tmp_path, *words, "--extra-vars", "upgrades_take_turns=false")
    assert "may-upgrade" not in nodes[0].machine.run(("systemctl", "cat", "apt-daily-upgrade"))
