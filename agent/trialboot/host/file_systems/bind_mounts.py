"""Names the packages' firmware and module folders, and reads whether kept trees covered them.

On a known-good boot the second initrd (packaging/node/initramfs) mounts the kept trees over those
that differ. trialboot-uncover.service has unmounted them before the daemon starts.
"""

from typing import Final

from trialboot.host.host import Host

FIRMWARE: Final = "/lib/firmware"
MODULES: Final = "/lib/modules"
_STATE: Final = "/run/trialboot"


def did_trialboot_run_in_initrd(host: Host) -> bool:
    """Return whether this boot's initrd ran our part; some initrds cannot include it."""
    return host.exists(f"{_STATE}/second-initrd-ran")


def list_kept_trees_not_bind_mounted(host: Host) -> tuple[str, ...]:
    """Return the kept trees in whose place the kernel may load the packages' own files."""
    kinds = ("firmware", "modules")
    return tuple(kind for kind in kinds if host.exists(f"{_STATE}/kept-{kind}-left"))
