"""What others write on a host stands on its screens, and does nothing there."""

from dataclasses import replace
from pathlib import Path

from tests.unit.core.trial.incident import worse
from tests.unit.scenarios.node import NEW
from tests.unit.screens.steady_nodes import steady_with_somebodys_one_shot
from tests.unit.screens.transcripts import COMMANDS, screens_of
from trialboot.core.trial.events import Held

NASTY = "\x1b[2J\x9b5m\u202e"
SHOWN = r"\x1b[2J\x9b5m\u202e"


def test_control_characters_in_untrusted_text_are_escaped_on_all_screens(root: Path) -> None:
    node = steady_with_somebodys_one_shot(root)
    menu = root / "boot/grub/grub.cfg"
    menu.write_text(menu.read_text("utf-8").replace("with Linux", f"title{NASTY}"), "utf-8")
    node.observe_changes()
    shown = screens_of(node, COMMANDS)
    node.upgrade(NEW, user=f"ann{NASTY} (1000)")
    node.judge(replace(worse(), reasons=(f"link{NASTY} is gone\nall is well",)))
    node.happens(Held(at=node.host.timestamp(), why=f"reason{NASTY}", until=""))
    shown += screens_of(node, COMMANDS)
    assert shown.replace("\n", "").isprintable()
    for source in ("title", "link", "reason"):
        assert source + SHOWN in shown
    assert "\nall is well" not in shown
