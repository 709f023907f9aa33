"""An arm64 host recognises its known-good in each form in which Ubuntu ships a kernel."""

import gzip

import pytest

from tests.fakes.kernel_images import plain_image
from tests.unit.answers import known
from tests.unit.boot_hosts import image_parts
from tests.unit.scenarios.node import OLD, Node, furnish, observed
from tests.unit.workers.debian_host import ARGUMENTS, NEXT_BOOT

BUILD = "#1-Ubuntu SMP Wed Oct 1 10:12:04 UTC 2025"
IMAGE = plain_image(OLD, f"{BUILD} (Ubuntu 5.15.0-160.170-generic 5.15.189)")


@pytest.mark.parametrize(
    "image",
    [gzip.compress(IMAGE), image_parts(osrel=b"ID=ubuntu\n", linux=IMAGE)],
    ids=["gzip", "in a stub"],
)
def test_arm64_known_good_is_identified_after_rollback(tmp_path, image):
    """The banner ends with the package's version, and /proc/version does not."""
    node = furnish(Node(tmp_path, machine="aarch64"), OLD)
    node.write(f"/boot/vmlinuz-{OLD}", image)
    node = observed(node)
    kept = node.prove().known_good.fingerprint
    line = f"BOOT_IMAGE=/trialboot/{kept}/vmlinuz {ARGUMENTS} trialboot.boot={kept}"
    node.boots(OLD, boot=NEXT_BOOT, command_line=line)
    node.write("/proc/version", f"Linux version {OLD} (root@builder) (gcc 11.4.0) {BUILD}\n")
    assert known(node.look().running).boot_set.fingerprint == kept
