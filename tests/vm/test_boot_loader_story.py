"""GRUB stays behind its modules on a real disk: that is reported until grub-install has run."""

from __future__ import annotations

from typing import Any

import pytest

from tests.vm import stories
from tests.vm.node import Node

pytestmark = pytest.mark.vm

# Another build of GRUB: its kernel and its first module differ in a byte that matters to nobody.
OTHER = """\
cp -r /usr/lib/grub/i386-pc /root/other
sed -i 's/Welcome to GRUB!/Welcome to Grub!/' /root/other/kernel.img
echo >> /root/other/normal.mod
"""


def wait_changes(node: Node, *rows: tuple[str, str, str]) -> None:
    """Wait until the daemon tells these changes: subject, what it will be, risk."""

    def are_told(state: dict[str, Any]) -> bool:
        changes = state["next"] and state["next"]["changes"]  # None: not looked at yet
        if changes is None:
            return False
        return [(row["subject"], row["after"], row["risk"]) for row in changes] == list(rows)

    node.exec("touch /boot/grub/looked-at")  # a folder that the daemon watches
    node.wait_state(f"the next boot changes {rows}", are_told)


def test_mismatch_of_grub_core_and_modules_is_reported_until_grub_is_reinstalled(
    node: Node,
) -> None:
    stories.boot_known_good(node)
    wait_changes(node)
    node.say("GRUB on the disk and its modules are of one build")

    node.exec(OTHER)
    install = "grub-install --target=i386-pc --directory=/root/other"
    node.exec(f"{install} --no-bootsector /dev/vda", timeout=300)
    wait_changes(node, ("GRUB on /dev/vda", "of another build than its modules", "danger"))
    assert "grub-install /dev/vda" in node.trialboot("next")
    assert node.exec("trialboot may-reboot", check=False).code == 1
    node.say("only the modules were replaced: a danger, and no reboot daemon reboots")

    node.exec(f"{install} /dev/vda", timeout=300)
    wait_changes(node, ("GRUB on /dev/vda", "replaced", "caution"))
    node.reboot()
    wait_changes(node)
    node.say("with its modules it is another loader, which starts, and is no change from then on")
