"""install.yml, run by ansible-core itself."""

import fcntl
import re
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import TypeAlias

import pytest

from tests.fakes.folder import write
from tests.system.ansible import FENCE, connect, play, run
from tests.system.cluster_node import Node, furnished, running
from tests.system.conftest import PACKAGE, Lend
from tests.system.play_nodes import Folders
from tests.system.switch import Switch

pytestmark = pytest.mark.long

Install: TypeAlias = Callable[..., str]

# --- what is refused before a node changes, on nodes that are folders ----------------------------


def refusal(folder: Path, **variables: object) -> str:
    """Run the play so that it cannot write into this machine's /var/cache, and expect a stop."""
    words = play(["a"], "install.yml", short_pause=0, **variables)
    guard = ("sh", "-c", 'mount -t tmpfs -o ro none /var/cache && exec "$@"', "-")
    done = run(folder, *FENCE, "--net", *guard, *words)
    assert done.returncode == 2, done.stdout + done.stderr
    assert "TASK [Install trialboot]" not in done.stdout
    return done.stdout + done.stderr


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    Folders(tmp_path).add(a={})
    return tmp_path


@pytest.mark.parametrize(
    ("variables", "said"),
    [
        ({}, "put exactly one trialboot_*_all.deb beside this play"),
        ({"package": "mistyped.deb"}, "There is no file mistyped.deb"),
        ({"package": __file__, "settings": "mistyped.toml"}, "There is no file mistyped.toml"),
    ],
)
def test_missing_file_is_named(folder: Path, variables: dict[str, str], said: str) -> None:
    assert said in refusal(folder, **variables)


def test_refusal_without_kubectl_names_the_way_on(folder: Path) -> None:
    said = refusal(folder, package=__file__, kubectl=str(folder / "no-kubectl"))
    assert "\nkubectl could not be started on your machine" in said
    assert "\nNo node was changed. With --extra-vars set_up_cluster=false" in said


def test_escapes_of_a_server_do_not_reach_the_terminal(folder: Path) -> None:
    write(folder, "bin/kubectl", "#!/bin/sh\nprintf '\\033[2Jmarker' >&2; exit 1\n").chmod(0o755)
    said = refusal(folder, package=__file__)
    assert "\\x1b[2Jmarker" in said
    assert "\x1b" not in said


def test_escapes_of_apt_do_not_reach_the_terminal_in_an_upgrade(tmp_path: Path) -> None:
    nodes = Folders(tmp_path)
    nodes.add(a={"packages": "sed", "apt-fails": "E: \x1b[31mmarker\x07\nnext line"})
    said = nodes.play(2)
    assert "E: \\x1b[31mmarker\\x07\nnext line" in said
    assert "\x1b" not in said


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


@pytest.fixture
def install(nodes: list[Node], tmp_path: Path) -> Install:
    """Run the play on the nodes, which are in no cluster; check its exit code."""
    connect(tmp_path, nodes)
    shutil.copy(nodes[0].place / PACKAGE[1:], tmp_path / "trialboot.deb")
    shared = {
        "ansible_python_interpreter": "/usr/bin/python3",
        "ansible_pipelining": True,
        "package": str(tmp_path / "trialboot.deb"),
        "settings": str(write(tmp_path, "settings.toml", SETTINGS)),
        "set_up_cluster": False,
        "short_pause": 2,
    }

    def run_play(code: int, *options: str, **variables: object) -> str:
        done = run(tmp_path, *play(NODES, "install.yml", **shared | variables), *options)
        print(done.stdout, done.stderr)
        assert done.returncode == code
        return done.stdout

    return run_play


def modes(nodes: list[Node]) -> list[str]:
    return [node.state().get("mode", "") for node in nodes]


def test_play_observes_then_arms_and_is_idempotent(nodes: list[Node], install: Install) -> None:
    assert install(0, "--check").count("changed=2") == len(NODES)
    assert [*nodes[0].place.glob("var/cache/trialboot*")] == []

    said = install(0, "--extra-vars=arm=false", at_once=2)
    assert modes(nodes) == ["observe", "observe"]
    assert re.search(r"(?m)^n2 +observe +once armed +once armed +once armed +NO$", said)
    assert "for all nodes: not armed, so nothing rolls back" in said

    said = install(0)
    for node in nodes:
        state = node.state()
        assert (state["mode"], state["pinned"]) == ("armed", True)
        assert "may-upgrade" in node.machine.run(("systemctl", "cat", "apt-daily-upgrade"))
    assert re.search(r"(?m)^n2 +armed +yes +yes +yes +NO$", said)
    assert install(0).count("changed=0") == len(NODES)
    assert install(0, "--check").count("changed=0") == len(NODES)

    install(0, "--limit=n1", arm=False, upgrades_take_turns=False, metrics=True)
    assert modes(nodes) == ["armed", "armed"]
    units = [node.machine.run(("systemctl", "cat", "apt-daily-upgrade")) for node in nodes]
    assert ["may-upgrade" in unit for unit in units] == [False, True]


def test_play_waits_for_dpkg_and_stops_at_a_node_that_fails(
    nodes: list[Node], install: Install, tmp_path: Path
) -> None:
    with (
        ThreadPoolExecutor() as threads,
        (nodes[0].place / "var/lib/dpkg/lock-frontend").open("w") as lock,
    ):
        fcntl.lockf(lock, fcntl.LOCK_EX)
        assert "Another package manager has not ended in time" in install(2, patience=1)
        assert modes(nodes) == ["", ""]
        log = write(tmp_path, "play.log", "")
        write(tmp_path, "ansible.cfg", f"[defaults]\nlog_path = {log}\n")
        mistake = write(tmp_path, "mistake.toml", "no_such_key = 1\n")
        playing = threads.submit(install, 2, settings=str(mistake))
        while not ("waits for another" in log.read_text() or playing.done()):
            time.sleep(0.2)
        fcntl.lockf(lock, fcntl.LOCK_UN)
        said = playing.result()
    assert "n1: waits for another package manager: Could not get lock" in said
    assert "stopped at n1. 'trialboot config --check' has failed.\n" in said
    assert [(node.place / "usr/bin/trialboot").exists() for node in nodes] == [True, False]


def test_refusal_to_arm_is_readable_and_can_be_overruled(
    nodes: list[Node], install: Install
) -> None:
    write(nodes[0].place, "etc/sysctl.d/50-wait.conf", "kernel.panic = 0\n")
    said = install(2, at_once=1)
    assert "\nNOT ARMED: it would not be safe on this host\n" in said
    assert modes(nodes) == ["observe", "observe"]
    (options,) = re.findall(r"(?m)^If you accept this risk, run the play again with (.*)", said)
    said = install(0, *options.split())
    assert modes(nodes) == ["armed", "observe"]
    assert "warning for n1: kernel panic: the node stays down until you reset it" in said
