"""After `apt-get install` and `trialboot arm`, a host survives its first bad update."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import plain_host, stories
from tests.vm.image import Image
from tests.vm.node import Node, Say

pytestmark = [pytest.mark.vm, pytest.mark.long]

# As in a kernel that hangs, no process runs any more, and so none feeds the watchdog.
FREEZE = f'echo "{stories.HANGS}" > /dev/console; kill -STOP -1; exec sleep 86400'


@pytest.fixture
def node(image: Image, package: Path, tmp_path: Path, say: Say) -> Iterator[Node]:
    with plain_host.plainly_armed(image, package, tmp_path / "node", say) as made:
        yield made


def test_first_firmware_update_after_arming_is_rolled_back(node: Node) -> None:
    plain_host.survive_bad_firmware(node)


def test_panic_in_first_trial_after_arming_is_rolled_back(node: Node) -> None:
    plain_host.survive_dying_kernel(node, stories.PANIC)
    assert "Rebooting in 10 seconds" in node.serial()


def test_hang_in_first_trial_after_arming_is_rolled_back(node: Node) -> None:
    plain_host.survive_dying_kernel(node, FREEZE)
    assert stories.HANGS in node.serial()
