"""Returns the folders of the packages' own firmware and modules, even if kept trees cover them.

On a known-good boot the second initrd (packaging/initramfs) mounts the kept trees over the
packages' trees, mounts the packages' trees at `/run/trialboot`, and leaves a flag. A package
manager's hook unmounts the kept trees, but only in its own mount namespace.
"""

from typing import Final

from trialboot.core.facts import Unknown
from trialboot.host.door import Host
from trialboot.host.mounts import mounts_of

FIRMWARE: Final = "/lib/firmware"
MODULES: Final = "/lib/modules"
_STATE: Final = "/run/trialboot"


def firmware_folder(host: Host) -> str:
    """Return the folder with the packages' own firmware."""
    return _packaged(host, "firmware", FIRMWARE)


def modules_folder(host: Host, release: str) -> str:
    """Return the folder with the modules of packages, DKMS and the operator."""
    return f"{_packaged(host, 'modules', MODULES)}/{release}"


def second_initrd_ran(host: Host) -> bool:
    """Return whether this boot's initrd ran our part; some initrds cannot include it."""
    return host.exists(f"{_STATE}/second-initrd-ran")


def left_uncovered(host: Host) -> tuple[str, ...]:
    """Return the kept trees that the second initrd could not mount over the packages' own."""
    kinds = ("firmware", "modules")
    return tuple(kind for kind in kinds if host.exists(f"{_STATE}/kept-{kind}-left"))


def _packaged(host: Host, kind: str, usual: str) -> str:
    if not host.exists(f"{_STATE}/kept-{kind}-mounted"):
        return usual
    mounts, places = mounts_of(host), (f"{usual}/", f"/usr{usual}/")
    # Once uncovered, the folder may be deleted and made again, which the other mount would miss.
    covered = isinstance(mounts, Unknown) or any(f"{m.place}/".startswith(places) for m in mounts)
    return f"{_STATE}/packaged-{kind}" if covered else usual
