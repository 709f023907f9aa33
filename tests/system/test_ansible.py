"""The examples for Ansible, run by ansible-core itself."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.ansible import CONNECTION, EXAMPLES, FENCE, connect, play, run
from tests.system.cluster_node import Node, furnished, running
from tests.system.conftest import PACKAGE, Lend
from tests.system.switch import Switch

pytestmark = pytest.mark.long


@pytest.mark.parametrize("example", ["install.yml", "upgrade.yml"])
@pytest.mark.parametrize(
    "checks",
    [
        ("ansible-playbook", "--syntax-check"),
        ("ansible-lint", "--offline", "--strict", "--profile=production"),
    ],
    ids=lambda words: words[0],
)
def test_playbooks_pass_syntax_check_and_ansible_lint(tmp_path, checks, example):
    done = run(tmp_path, *FENCE, *checks, EXAMPLES / example)
    assert done.returncode == 0, done.stdout + done.stderr


# --- an upgrade, on nodes that are folders ------------------------------------------------------

# Each command knows its node.
IN_FOLDER = """
    def exec_command(self, cmd, in_data=None, sudoable=True):
        node = self._play_context.remote_addr
        return super().exec_command(f"export NODE={node}; {cmd}", in_data, sudoable)
"""
# After a reboot each look at the status brings the trial one step further.
TRIALBOOT = """\
#!/bin/sh
cd FOLDER/$NODE
case "$1" in
next) exit "$(cat next)" ;;
may-upgrade)
  echo "$NODE $2" >>../asked
  read -r code stopped <upgrade
  [ "$2" = --done ] || [ "$(wc -l <upgrade)" = 1 ] || sed -i 1d upgrade
  printf '{\\n "stopped": %s\\n}\\n' "$stopped"
  exit "$code" ;;
may-reboot)
  [ "$2" = --no-reserve ] || echo "$NODE" >>../turns
  read -r code rest <now
  exit "$code" ;;
status)
  read -r code phase outcome answer <life
  [ "$(wc -l <life)" = 1 ] || sed -i 1d life
  echo "$code $phase" >now
  verdict="{\\n  \\"outcome\\": \\"$outcome\\"\\n }"
  [ "$outcome" ] || verdict=null
  printf "{\\n \\"phase\\": \\"$phase\\",\\n \\"meaning\\": \\"it is $phase\\",\\n"
  printf ' "fleet": {"answer": "%s"},\\n' "$answer"
  printf " \\"verdict\\": $verdict\\n}\\n" ;;
esac
"""
REBOOT = """\
#!/bin/sh
cd FOLDER
echo "$NODE" >>rebooted
cat /proc/sys/kernel/random/uuid >$NODE/boot_id
mount --bind $NODE/boot_id /proc/sys/kernel/random/boot_id
cp $NODE/trial $NODE/life
echo 1 >$NODE/now
echo 0 >$NODE/next
"""
LS = """\
#!/bin/sh
cat FOLDER/$NODE/etcd || exit 2
"""
# What a node is after the reboot, step by step: 0 if it may reboot again, its phase, its verdict.
GOOD = "1 trial\n0 steady sound\n"
BAD = "1 trial\n1 condemned\n0 recovered sound\n"
BAD_TWICE = "1 trial\n1 condemned\n1 stranded worse\n"
NOT_TRIED = "0 armed\n0 armed sound\n"
BAD_IN_OBSERVE_MODE = "0 steady\n0 steady worse\n"


@pytest.fixture
def upgrade(tmp_path):
    """Play it on nodes whose candidates fare as told; give the run and who was rebooted.

    A node's `trialboot`, its `ls` and its reboot are programs of the test.
    """
    for name, text in (
        ("connections/test.py", CONNECTION + IN_FOLDER),
        ("bin/trialboot", TRIALBOOT),
        ("bin/reboot-node", REBOOT),
        ("bin/ls", LS),
        ("rebooted", ""),
        ("turns", ""),
    ):
        write(tmp_path, name, text.replace("FOLDER", str(tmp_path))).chmod(0o755)

    def upgrade(tags=("--skip-tags", "packages"), **nodes):
        for name, files in nodes.items():
            for file, text in {"next": "1", "now": "0", **files}.items():
                write(tmp_path, f"{name}/{file}", text)
        reboots = {
            "patience": 1,
            "turn_minutes": 1,
            "reboot_command": str(tmp_path / "bin/reboot-node"),
        }
        words = play(nodes, "upgrade.yml", **reboots)
        done = run(tmp_path, *FENCE, *words, *tags)
        return done, (tmp_path / "rebooted").read_text().split()

    return upgrade


@pytest.mark.parametrize(
    ("trial", "why"),
    [
        (BAD, "it is recovered: see 'trialboot why' there"),
        (BAD_TWICE, "it is stranded: see 'trialboot why' there"),
        (NOT_TRIED, "verdict sound, it is armed: see 'trialboot status' there"),
        (BAD_IN_OBSERVE_MODE, "verdict worse, it is steady: see 'trialboot status' there"),
    ],
)
def test_upgrade_playbook_stops_after_failed_canary(upgrade, trial, why):
    done, rebooted = upgrade(canary={"trial": trial}, other={"trial": GOOD})
    assert done.returncode == 2, done.stdout + done.stderr
    assert why in done.stdout
    assert rebooted == ["canary"]


WENT_BACK = {"next": "0", "life": "0 recovered sound\n"}
UNCHANGED = {"next": "0", "life": "0 steady\n"}
HELD = {"now": "3", "next": "0", "life": "3 steady\n"}
WAITS = {"now": "3", "next": "0", "life": "3 armed\n"}
FINE, FAILS = {"trial": GOOD}, {"trial": BAD}
SOAK_ENDS = {"now": "3", "life": "3 armed sound wait\n0 armed sound wait\n"}
SOAK_FAILS = {"now": "3", "life": "3 armed sound wait\n3 armed sound failed\n"}
RECALLED = {"now": "3", "life": "3 recovered sound\n"}
SERVER = {"etcd": "/var/lib/etcd", "life": "0 armed sound\n"}
PLAYS = {
    "a node that goes back waits for its turn": ([RECALLED], 2, []),
    "servers follow the workers": ([SERVER | FINE, FINE], 0, [1, 0]),
    "no server follows a worker that failed": ([SERVER | FINE, FAILS], 2, [1]),
    "servers go one by one": (
        [SERVER | trial for trial in (FINE, FINE, FINE, FAILS, FINE)],
        2,
        [0, 1, 2, 3],
    ),
    "no server goes while another is broken": (
        [SERVER | FINE, SERVER | {"life": "0 steady worse\n"}],
        2,
        [],
    ),
    "the others follow a canary that proved itself": ([FINE, FINE], 0, [0, 1]),
    "the second node is alone as well": ([FINE, FAILS, *[FINE] * 8], 2, [0, 1]),
    "the next play stops at a node that went back before": ([WENT_BACK, FINE], 2, []),
    "a node without a change is not rebooted": ([UNCHANGED, FINE], 0, [1]),
    "a node whose change is held lets the others follow": ([HELD, FINE], 0, [1]),
    "a node that waits for its fleet is waited for": ([WAITS, FINE], 2, []),
    "a soak may outlast the patience": ([SOAK_ENDS | FINE], 0, [0]),
    "a failure elsewhere ends that wait": ([SOAK_FAILS | FINE], 2, []),
    "a node that must not reboot stops the play": ([{"now": "1"}, FINE], 2, []),
}
"""The nodes in their order, how the play ends, and which of them were rebooted."""


@pytest.mark.parametrize(("nodes", "code", "who"), PLAYS.values(), ids=PLAYS)
def test_upgrade_playbook_continues_only_while_nodes_succeed(upgrade, tmp_path, nodes, code, who):
    done, rebooted = upgrade(**{f"node{number}": node for number, node in enumerate(nodes)})
    assert done.returncode == code, done.stdout + done.stderr
    assert rebooted == [f"node{number}" for number in who]
    if code == 0:
        assert (tmp_path / "turns").read_text().split() == rebooted


@pytest.mark.parametrize(
    ("answers", "code", "questions"),
    [("0 false", 0, 1), ("2", 0, 1), ("3 true", 2, 1), ("69", 2, 1), ("3 false\n0 false", 0, 2)],
    ids=["its turn", "an older trialboot", "a failed version", "an error", "a wait"],
)
def test_upgrade_playbook_asks_before_it_upgrades(upgrade, tmp_path, answers, code, questions):
    done, _ = upgrade(("--tags", "turn"), a={"upgrade": f"{answers}\n"}, b={"upgrade": "0\n"})
    assert done.returncode == code, done.stdout + done.stderr
    asked = ["a --json"] * questions + ["a --done"] + ["b --json", "b --done"] * (code == 0)
    assert (tmp_path / "asked").read_text().splitlines() == asked


def test_upgrade_playbook_keeps_the_order_of_an_inventory_without_groups(upgrade, tmp_path):
    slow = "{{ lookup('pipe', 'sleep 3; echo no') if inventory_hostname == 'b' else false }}"
    options = ("--tags", "turn", "--extra-vars", f'{{"control_plane": "{slow}"}}')
    done, _ = upgrade(options, b={"upgrade": "0\n"}, a={"upgrade": "0\n"})
    assert done.returncode == 0, done.stdout + done.stderr
    assert (tmp_path / "asked").read_text().split()[::2] == ["b", "b", "a", "a"]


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
