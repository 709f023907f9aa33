"""The states in which an upgrade may find a node, as stories that a release's own code lives.

`python -m tests.bus.states_before_upgrade STATE FOLDER [SAVED]` saves the node as FOLDER/node, in
the middle of a package run. FOLDER/control.json has what follows if that run lacks trialboot. With
SAVED, the node is one that an earlier release has saved. As for `cluster_member.py`, releases run
this file with their code.
"""

import json
import os
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from tests.bus.cluster_member import Member, member
from tests.tour.node import BAD_FIRMWARE
from tests.unit.scenarios.node import ICE, NEW

DAY: Final = 86400.0
_APPLICATIONS: Final = ("db", "web")
Step = Callable[[Member], object]


def install(node: Member) -> None:
    node.install(libc6="2", systemd="2", tzdata="2")


def install_more(node: Member) -> None:
    node.install(vim="2")


def let_days_pass(node: Member) -> None:
    node.wait(5 * DAY, step=5 * DAY)


def verify(node: Member) -> None:
    """Wait for the next of the routine verdicts."""
    node.wait(1400, step=1400)


def get(fault: str) -> Step:
    """Return a step that gives a node a fault, which no verdict has seen yet."""
    return lambda node: node.faults.append(fault)


def repair(node: Member) -> None:
    node.faults.clear()


def downgrade(node: Member) -> None:
    node.install(systemd="1")


def reboot(node: Member) -> None:
    node.restart()
    node.wait(240)


def reboot_slowly(node: Member) -> None:
    """Reboot, and stop just before the first verdict."""
    node.verifies = False
    node.restart()
    node.wait(5)
    node.verifies = True


def run(line: str, code: int = 0) -> Step:
    """Return a step that runs a command, which must end with this exit code."""

    def step(node: Member) -> None:
        ended, screen = node.trialboot(line)
        assert ended == code, screen
        node.wait(60)

    return step


def uncordon(node: Member) -> None:
    assert node.server.nodes[node.name]["spec"]["unschedulable"]
    node.server.uncordon_as("kubectl", node.name)
    verify(node)


def install_kernel(node: Member) -> None:
    node.install_next()
    node.install(**{f"linux-image-{NEW}": NEW, "linux-image-amd64": NEW})


def install_bad_firmware(node: Member) -> None:
    node.install_firmware({ICE: BAD_FIRMWARE})
    node.make_initrd(node.running_release(), content=BAD_FIRMWARE)
    node.install(**{"linux-firmware": "2"})


def run_pods(node: Member) -> None:
    for name in _APPLICATIONS:
        node.server.cluster.pods.add(name, node.name)
    verify(node)


def install_runtime(node: Member) -> None:
    node.install(containerd="2")


def refuse_pods(node: Member) -> None:
    """Let new pods fail for a program that the host lacks, which releases up to 0.10.0 excuse."""
    message = 'exec: "apparmor_parser": executable file not found in $PATH'
    waiting = {"reason": "CreateContainerError", "message": message}
    status = {
        "startTime": node.host.timestamp(),
        "containerStatuses": [{"name": "main", "state": {"waiting": waiting}}],
    }
    for name in _APPLICATIONS:
        node.server.cluster.pods.change(name, {"status": status})


def offer(node: Member) -> None:
    node.offered = {"glibc": "2", "systemd": "2", "tzdata": "2"}


def hear_of_failure(node: Member, version: str = "systemd@2") -> None:
    failure = {"is": "next", "at": node.host.timestamp(), "parts": ["failure of packages"]}
    node.server.change_board({"node.c": json.dumps({**failure, "suspects": [version]})})
    node.poll()


def pause(node: Member) -> None:
    node.server.change_board({"gate": "closed"})


def resume(node: Member) -> None:
    node.server.change_board({"gate": None})


@dataclass(frozen=True)
class State:
    """A story, and what must be true at its end."""

    steps: tuple[Step, ...]
    shows: str
    """Words of `describe`."""
    since: str = "0.8.0"
    """The first release that has this state."""
    mode: str = "armed"


def describe(node: Member) -> set[str]:
    """Return the node's phase and verdict, and what the cluster knows of it."""
    state, entry = node.state(), node.server.board.get(f"node.{node.name}", "")
    facts = {
        "cordoned": node.server.nodes[node.name]["spec"].get("unschedulable"),
        "soaking": '"soaking"' in entry,
        "turn": "upgrade of packages" in entry,
        "failure": "failure of packages" in entry,
    }
    words = {word if holds else f"no-{word}" for word, holds in facts.items()}
    return {
        state["phase"],
        state["verdict"]["outcome"] if state["verdict"] else "unjudged",
        *words,
    }


_LOSE: Final = (get("no rule"), verify)
_SETTLE: Final = (install, let_days_pass)
_OLD_LOSS: Final = (*_SETTLE, *_LOSE, let_days_pass)
_BREAK: Final = (get("no forwarding"), reboot)
_TURN: Final = (offer, run("may-upgrade"))
_FAIL: Final = (*_TURN, get("no forwarding"), install)
_TRY: Final = (run("may-reboot"), reboot)
_ROLL_BACK: Final = (install, install_bad_firmware, *_TRY)

STATES: Final = {
    "healthy": State((), "steady sound"),
    "new-packages": State((install,), "steady sound"),
    "old-loss": State((let_days_pass, *_LOSE, let_days_pass), "worse"),
    "old-loss-after-packages": State(_OLD_LOSS, "worse no-failure"),
    "old-outside-loss": State((*_SETTLE, get("no gateway"), verify, let_days_pass), "worse"),
    "long-unsure": State((*_SETTLE, get("unreadable"), verify, let_days_pass), "unsure"),
    "stuck-pods": State((run_pods, install_runtime, refuse_pods, verify), "sound", "0.10.0"),
    "packages-after-loss": State((*_LOSE, install), "worse no-failure"),
    "loss-with-packages": State((get("no rule"), install), "worse no-cordoned"),
    "unseen-loss": State((install, let_days_pass, get("no rule")), "sound"),
    "loss-since-boot": State((install, get("no rule"), reboot), "worse"),
    "accepted-loss": State((*_OLD_LOSS, run("accept --yes rule*")), "sound"),
    "repaired-loss": State((*_OLD_LOSS, repair, verify), "sound"),
    "unsure": State((install, get("unreadable"), verify), "unsure"),
    "unsure-over-old-loss": State(
        (*_OLD_LOSS, repair, get("unreadable"), verify, repair, get("no rule")), "unsure"
    ),
    "broken-later": State((install, let_days_pass, get("no forwarding"), verify), "worse"),
    "cordoned": State((install, *_BREAK), "worse cordoned"),
    "uncordoned": State((install, *_BREAK, uncordon), "worse"),
    "armed": State((install, install_kernel), "armed sound"),
    "armed-with-old-loss": State((*_OLD_LOSS, install_kernel), "armed worse"),
    "held": State((install_kernel, run("hold --yes freeze")), "steady"),
    "reserved": State((install, install_kernel, run("may-reboot")), "armed"),
    "in-trial": State((install, install_kernel, reboot_slowly), "trial unjudged"),
    "in-bad-trial": State((install, install_bad_firmware, reboot_slowly), "trial unjudged"),
    "soaking": State((install, install_kernel, *_TRY), "steady soaking"),
    "soaking-with-loss": State((install, install_kernel, *_TRY, *_LOSE), "worse"),
    "condemned": State(_ROLL_BACK, "condemned"),
    "recovered": State((*_ROLL_BACK, reboot), "recovered sound"),
    "stranded": State((*_ROLL_BACK, *_BREAK), "stranded worse"),
    "observing": State(_OLD_LOSS, "worse no-cordoned", mode="observe"),
    "unused-turn": State(_TURN, "turn", "0.9.0"),
    "in-turn": State((*_TURN, install), "turn sound", "0.9.0"),
    "in-turn-with-old-loss": State((*_LOSE, *_TURN, install), "turn worse", "0.9.0"),
    "passed-turn": State((*_TURN, install, verify, verify), "no-turn sound", "0.9.0"),
    "failed-packages": State(_FAIL, "failure cordoned", "0.9.0"),
    "downgraded-packages": State((*_FAIL, repair, downgrade, verify), "failure sound", "0.9.0"),
    "doubted-packages": State((*_FAIL, repair, verify), "failure sound", "0.9.0"),
    "retried-packages": State((*_FAIL, run("retry")), "no-failure worse", "0.9.0"),
    "accepted-packages": State(
        (get("no rule"), install, run("accept --yes rule*")), "no-failure sound", "0.9.0"
    ),
    "stopped-version": State((offer, hear_of_failure, run("may-upgrade", 3)), "no-turn", "0.9.0"),
    "after-pause": State((offer, pause, run("may-upgrade", 3), resume), "no-turn", "0.9.0"),
}


def upgrade(node: Member, *, has_trialboot: bool = True) -> None:
    """Finish the run that a saved node has begun. It restarts the daemon with the running code."""
    names = ("apparmor", "sed", *["trialboot"] * has_trialboot)
    node.packages |= {name: f"{node.packages[name]}+1" for name in names}
    node.write_packages()
    if has_trialboot:
        node.start_daemon()
    node.wait(60)
    node.end_apt()


def observe(node: Member) -> dict[str, Any]:
    """Return a node's cluster, and its own answer to whether it may reboot."""
    node.poll()
    node.poll()  # what the first poll has led to, such as a rollback, may reach the board only now
    return {"may-reboot": node.trialboot("may-reboot --no-reserve"), **node.describe_cluster()}


def go_on(node: Member) -> dict[str, dict[str, Any]]:
    """Let a node live on, and observe it at some moments."""
    moments: dict[str, Step] = {
        "at once": lambda node: node.wait(120),
        "after the next verdicts": verify,
        "after a harmless package": install_more,
    }
    seen = {}
    for moment, step in moments.items():
        step(node)
        seen[moment] = observe(node)
    return seen


def main(name: str, folder: str, saved: str = "") -> None:
    vars(os)["geteuid"] = lambda: 0  # the host is a folder
    state = STATES[name]
    with member(saved=Path(saved) if saved else None, mode=state.mode) as node:
        if saved:
            upgrade(node)
            node.wait(120)
        else:
            for step in state.steps:
                step(node)
            assert describe(node).issuperset(state.shows.split()), describe(node)
        before = observe(node)
        node.begin_apt()
        node.save(Path(folder, "node"))
        upgrade(node, has_trialboot=False)
        Path(folder, "control.json").write_text(json.dumps({"before": before, **go_on(node)}))


if __name__ == "__main__":
    main(*sys.argv[1:])
