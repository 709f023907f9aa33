"""Runs on a node: writes to /root/cpio what `trialboot rehearse` gives its small machine.

Without the CNI's objects. `test_arm_story.py` copies this file there.
"""

from __future__ import annotations

import os

from trialboot.features.rehearsal.guest.initramfs_image import GuestContents, write_initramfs
from trialboot.features.rehearsal.guest.modules import GuestModules
from trialboot.features.rehearsal.network_needs import read_network_needs
from trialboot.features.rehearsal.rules.virtual_machine import GuestTestPlan
from trialboot.host.host import Host


def main() -> None:
    """Write the initramfs for the kernel that runs."""
    host, release = Host(), os.uname().release
    needs = read_network_needs(host, release)
    plan = GuestTestPlan(nonce="7", seconds=60, modules=needs.modules, steps=needs.steps)
    tree = GuestModules(release=release, folder=needs.tree)
    write_initramfs(
        host, "/root/cpio", GuestContents(plan=plan, files={}, taken=needs.programs, modules=tree)
    )


if __name__ == "__main__":
    main()
