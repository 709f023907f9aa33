"""What can happen while a worker runs. Each is a story that also checks what must follow."""

import json
import shutil
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from threading import Event
from typing import Final

from tests.interleavings.node import ExploredNode, Story
from tests.interleavings.stages import SETTINGS, run_apt
from trialboot.host.files import write_durably
from trialboot.records import package_records

Disturbance = Callable[[ExploredNode], Story]
_WHY: Final = "the explorer says so"


def _nothing(_node: ExploredNode) -> Story:
    yield from ()


def _timeline(node: ExploredNode) -> str:
    return "\n".join(entry.text for entry in node.trial.story)


def _was_refused_later(node: ExploredNode) -> bool:
    return "was not carried out" in _timeline(node)


# --- requests; `then` happens right after the confirmation


def _hold(node: ExploredNode, then: Disturbance) -> Story:
    assert node.ask("Hold", _WHY, ""), "a hold is refused"
    yield from then(node)
    yield from node.wait(90)
    assert node.trial.hold, "the hold is lost"
    assert node.trial.phase != "armed", "the held change is still armed"
    assert node.trial.probation or not node.next_load().once, "its one-shot is still set"


def _release(node: ExploredNode, then: Disturbance) -> Story:
    assert node.ask("Hold", _WHY, ""), "a hold is refused"
    if node.ask("Release"):
        yield from then(node)
        yield from node.wait(90)
        assert not node.trial.hold, "the release is lost"


def _retry(node: ExploredNode, then: Disturbance) -> Story:
    if node.ask("Retry"):
        yield from then(node)
        yield from node.wait(90)
        assert node.trial.forgiven_at or _was_refused_later(node), "the retry is lost"


def _allow(node: ExploredNode, then: Disturbance) -> Story:
    is_refused = node.trial.refused
    if node.ask("Allow") and is_refused:
        yield from then(node)
        yield from node.expect("the allowed change is armed", lambda: node.next_load().once)


def _go_alone(node: ExploredNode, then: Disturbance) -> Story:
    if node.ask("GoAlone", _WHY):
        yield from then(node)
        yield from node.wait(90)
        assert _WHY in _timeline(node), "go-alone is lost"


def _bless(node: ExploredNode, then: Disturbance) -> Story:
    if node.ask("Bless", _WHY):
        yield from then(node)
        yield from node.wait(90)
        is_blessed = node.trial.known_good == node.trial.running.boot_set and not node.going_down
        assert is_blessed or _was_refused_later(node), "the blessing is lost"


def _roll_back(node: ExploredNode, then: Disturbance) -> Story:
    if node.ask("RollBack", _WHY):
        yield from then(node)
        yield from node.wait(max(0, node.locked_until - node.clock))  # it must wait for a backup
        yield from node.expect("the reboot", lambda: node.going_down or _was_refused_later(node))


def _drill(node: ExploredNode, then: Disturbance) -> Story:
    if node.ask("Drill", "panic"):
        yield from then(node)
        yield from node.expect(
            "the drill is ready, or has given way to a change",
            lambda: (
                (node.state()["drill"] or {}).get("ready")
                or node.trial.phase == "armed"
                or "drill is called off" in _timeline(node)
            ),
        )


def _call_off_drill(node: ExploredNode, then: Disturbance) -> Story:
    if not node.ask("Drill", "panic"):
        return
    yield from node.expect("pin", lambda: "pin" in node.jobs or not node.trial.drill)
    if node.ask("CallOffDrill", _WHY):
        yield from then(node)
        yield from node.expect("the drill is called off", lambda: not node.trial.drill)


def _disarm(node: ExploredNode, then: Disturbance) -> Story:
    was_going_down = node.going_down
    node.configure(SETTINGS.replace("armed", "observe"))
    assert node.ask("Reload")
    yield from then(node)
    yield from node.wait(90)
    is_armed = node.going_down or node.trial.is_of_armed_host
    assert was_going_down or not is_armed, "it is still armed"


def _trigger(method: str, worker: str, node: ExploredNode) -> Story:
    node.worked.clear()
    assert node.ask(method)
    yield from node.expect(f"{worker} runs", lambda: worker in node.worked)


# --- changes


def _expect_snapshot(node: ExploredNode) -> Story:
    """Check that a change made just now is seen, and that no reboot is allowed until then."""
    node.worked.clear()
    yield
    yield

    def is_seen() -> bool:
        state = node.state()
        if "snapshot" not in node.worked:
            assert not state["may_reboot"]["answer"], "may-reboot says yes to an unseen change"
            return False
        return state["next"] and not state["next"]["outdated"]

    yield from node.expect("the change is seen", is_seen)


def _delete_initrd(node: ExploredNode) -> Story:
    node.remove(f"/boot/initrd.img-{node.grub.top}")
    yield from _expect_snapshot(node)


def _update_grub(node: ExploredNode) -> Story:
    node.menu(node.grub.top)
    yield from _expect_snapshot(node)


def _edit_grubenv(node: ExploredNode) -> Story:
    """Write it in place, as grub-reboot does."""
    node.host.path("/boot/grub/grubenv").open("ab").close()
    yield from _expect_snapshot(node)


def _restore_grub_folder(node: ExploredNode) -> Story:
    folder = node.host.path("/boot/grub")
    copy = shutil.copytree(folder, node.root / "copy")
    shutil.rmtree(folder)
    copy.rename(folder)
    yield from _expect_snapshot(node)
    yield from node.wait(90)
    yield from _update_grub(node)


def _package_run(node: ExploredNode) -> Story:
    has_list = node.host.exists(package_records.PACKAGES)
    run_apt(node, "htop")
    yield from _expect_snapshot(node)
    runs = package_records.JOURNAL.load(node.host)
    changes = repr([run.changes for run in runs if run.manager == "apt"])
    assert "htop" in changes or not has_list, "the package is not recorded with its run"


def _second_writer(node: ExploredNode) -> Story:
    """Have another process stand between writing the cache's draft and renaming it."""
    has_written, may_rename = Event(), Event()

    class SlowPath(type(Path())):
        def replace(self, target: Path) -> Path:
            has_written.set()
            may_rename.wait(2)  # in real time, because a worker that waits stops the story
            return super().replace(target)

    cache = SlowPath(node.host.path("/var/lib/trialboot/content-cache.json"))
    with ThreadPoolExecutor() as other:
        writing = other.submit(write_durably, cache, b"{}")
        has_written.wait(10)
        yield from node.wait(2)
        may_rename.set()
        assert not writing.exception(), "the second writer has failed"
    assert isinstance(json.loads(cache.read_bytes()), dict)


# --- accidents


def _paused_worker(node: ExploredNode) -> str:
    return node.points[-1].rsplit("-", 2)[0]


def _worker_dies(node: ExploredNode) -> Story:
    node.jobs[_paused_worker(node)].result = "failed"
    yield from node.wait(5)


def _end_is_not_signalled(node: ExploredNode) -> Story:
    del node.jobs[_paused_worker(node)]
    yield from node.wait(5)


_REQUESTS: Final = {
    "hold": _hold,
    "release": _release,
    "retry": _retry,
    "allow": _allow,
    "go-alone": _go_alone,
    "bless": _bless,
    "roll-back": _roll_back,
    "drill": _drill,
    "call-off-drill": _call_off_drill,
    "disarm": _disarm,
}
ACCIDENTS: Final[dict[str, Disturbance]] = {
    "worker-dies": _worker_dies,
    "end-is-not-signalled": _end_is_not_signalled,
    "restart": ExploredNode.restart_daemon,
    "kill": ExploredNode.kill_daemon,
    "second-writer": _second_writer,
}
"""After one of these, the stage must end as it does without it."""
DISTURBANCES: Final[dict[str, Disturbance]] = {
    **{name: partial(ask, then=_nothing) for name, ask in _REQUESTS.items()},
    **{
        f"{name}-and-kill": partial(ask, then=ACCIDENTS["kill"]) for name, ask in _REQUESTS.items()
    },
    "hold-and-restart": partial(_hold, then=ACCIDENTS["restart"]),
    "verify": partial(_trigger, "Verify", "verify"),
    "look": partial(_trigger, "Look", "snapshot"),
    "look-at-node": partial(_trigger, "LookAtNode", "node"),
    "look-at-board": partial(_trigger, "LookAtBoard", "fleet"),
    "delete-initrd": _delete_initrd,
    "update-grub": _update_grub,
    "edit-grubenv": _edit_grubenv,
    "restore-grub-folder": _restore_grub_folder,
    "package-run": _package_run,
    **ACCIDENTS,
}
