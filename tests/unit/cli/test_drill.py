"""drill: what it says, what it refuses, and that the host reboots only once all is ready."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.boot_hosts import protected
from tests.unit.cli.shell import Shell
from tests.unit.report.states import GOOD, PROVEN, next_boot, state, trial
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.errors import HostError
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import Drill, DrillFault, TimelineEntry

AT = "2026-01-01T00:00:00Z"
STEADY = trial(Phase.STEADY, judged=PROVEN)
READY = Drill(failure=DrillFault.PANIC, at=AT, boot=BootId("boot-1"), entry=EntryId("own"))
WAITS = Drill(failure=DrillFault.PANIC, at=AT, boot=BootId("boot-1"))
OFF = TimelineEntry(
    at=AT, boot=BootId("boot-1"), text="the drill is called off: the next boot changes"
)


class Node(Shell):
    """A host at rest, which may have a lock against reboots."""

    is_locked = False

    def run(self, *argv: str) -> int:
        return super().run("drill", *argv)

    def _call(self, *words: Any, **_: Any) -> Any:
        if words[0] != "org.freedesktop.login1":
            return super()._call(*words)
        self.calls.append(words)
        if self.is_locked:
            raise HostError("Operation inhibited by backup")
        return None

    @property
    def asked(self) -> list[str]:
        return [" ".join(map(str, words[3:])) for words in self.calls]


def armed(made: Trial, **other: Any) -> dict[str, Any]:
    return state(made, **{"mode": "armed", "next_boot": next_boot(wanted=GOOD), **other})


@pytest.fixture
def node(tmp_path: Path) -> Node:
    made = Node(protected(tmp_path))
    made.knows(armed(STEADY))
    return made


def with_drill(drill: Drill | None, *story: TimelineEntry) -> dict[str, Any]:
    return armed(trial(Phase.STEADY, judged=PROVEN, drill=drill, story=story))


def test_drill_reboots_host_after_boot_loader_is_prepared(node: Node) -> None:
    node.becomes = [with_drill(WAITS), with_drill(READY)]
    assert node.run("--yes") == 0
    assert node.asked == ["Drill panic", "RebootWithFlags 1"]
    said = node.err
    assert "This host reboots now, and panics on purpose while 6.1-good starts." in said
    assert "about 2 minutes" in said


def test_drill_without_confirmation_does_nothing(node: Node) -> None:
    assert node.run() == 74
    assert node.asked == []
    assert "nothing was done; --yes skips" in node.err


@pytest.mark.parametrize(
    ("becomes", "is_locked", "why"),
    [
        ([with_drill(READY)], True, "Operation inhibited by backup"),
        ([with_drill(WAITS), with_drill(None, OFF)], False, OFF.text),
        ([with_drill(WAITS)], False, "the boot loader was not prepared in time"),
    ],
)
def test_drill_is_cancelled_if_preparation_or_reboot_fails(
    node: Node, becomes: list[dict[str, Any]], why: str, *, is_locked: bool
) -> None:
    node.becomes, node.is_locked = [*becomes], is_locked
    assert node.run("--yes") == 74
    assert node.asked[-1].startswith(f"CallOffDrill {why}")
    assert f"the drill is called off: {why}" in node.err


@pytest.mark.parametrize(
    ("made", "other", "why"),
    [
        (STEADY, {"mode": "observe"}, "this host is not armed"),
        (trial(Phase.ARMED), {}, "this host is in phase armed, not steady"),
        (trial(Phase.STEADY, pinned=False), {}, "there is no known-good yet"),
        (STEADY, {"against_reboot": ("a package run is under way (apt)",)}, "a package run is"),
    ],
)
def test_drill_is_refused_with_reason_if_precondition_is_unmet(
    node: Node, made: Trial, other: dict[str, Any], why: str
) -> None:
    node.knows(armed(made, **other))
    assert node.run("--yes") == 74
    assert node.asked == []
    assert f"trialboot: no drill was started: {why}" in node.err


def test_drill_refused_by_daemon_prints_only_the_refusal(node: Node) -> None:
    node.refuses = "this boot has no sound verdict"
    assert node.run("--yes") == 74
    assert node.asked == []
    assert node.err == "trialboot: this boot has no sound verdict\n"


def test_drill_is_refused_without_watchdog_or_panic_timeout(node: Node) -> None:
    assert node.run("hang", "--yes") == 74
    assert "there is no hardware watchdog" in node.err
    menu = node.root / "boot/grub/grub.cfg"
    menu.write_text(menu.read_text().replace(" panic=10", ""))
    assert node.run("panic", "--yes") == 74
    assert "panic= is not on the drill's command line" in node.err
    assert node.asked == []


@pytest.mark.parametrize(
    ("drill", "said"),
    [
        (READY, "«trialboot next» shows what the next boot does"),
        (replace(READY, cut_off=BootId("boot-1")), "this host reboots now, into its known-good"),
    ],
)
def test_call_off_option_cancels_the_drill(node: Node, drill: Drill, said: str) -> None:
    node.knows(with_drill(drill))
    assert node.run("--call-off") == 0
    assert node.asked == ["CallOffDrill by the operator"]
    assert said in node.err
