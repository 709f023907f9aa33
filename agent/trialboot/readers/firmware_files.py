"""Reads the firmware files that the host's packages have installed."""

from trialboot.core.file_tree import Tree
from trialboot.host.bind_mounts import FIRMWARE
from trialboot.host.door import Host
from trialboot.host.hashes import Cache, Links, hash_tree


def read_firmware_tree(host: Host, cache: Cache, links: Links | None) -> Tree:
    """Read the packages' firmware. Without the folder, as in cloud images, there is none.

    A link to a missing folder raises `OSError`: the file system may not be mounted.
    """
    folder = host.path(FIRMWARE)
    if folder.exists() or folder.is_symlink():
        return hash_tree(folder, cache=cache, links=links)
    return Tree(files=(), newest_change=int(folder.parent.stat().st_ctime))
