"""Finds the modules that a kernel's tree has only as links to the tree of another kernel.

On Fedora, RHEL and SUSE an out-of-tree driver is installed for one kernel, and all
others get a link to it, in `weak-updates`.
"""

import posixpath
from pathlib import Path
from typing import Final

from trialboot.core.update.file_tree import HashedFileTree
from trialboot.host.file_systems.hashes import Cache, cached_sha256, is_kernel_module_path
from trialboot.host.host import Host

_TREES: Final = ("/lib/modules/", "/usr/lib/modules/")


def find_symlinks_leaving_module_tree(
    host: Host, folder: str, tree: HashedFileTree
) -> dict[str, Path | None]:
    """Map the links that lead out of a module tree to their targets; None if dangling.

    `folder` is the path of the tree, next to the trees of the other kernels.
    """
    places = {
        name: _link_target_outside_tree(host, folder, name, text)
        for name, text in tree.links
        if is_kernel_module_path(name)
    }
    return {name: place if place.is_file() else None for name, place in places.items() if place}


def resolve_symlinks_leaving_module_tree(
    host: Host, folder: str, tree: HashedFileTree, cache: Cache
) -> HashedFileTree:
    """Return a module tree in which links to modules outside it count as those modules.

    A dangling link is left out, because depmod does not count it as a module. Raises `OSError`.
    """
    linked = find_symlinks_leaving_module_tree(host, folder, tree)
    if not linked:
        return tree
    files, newest = dict(tree.files), tree.newest_change
    for name, place in linked.items():
        if place is None:
            del files[name]
        else:
            files[name] = cached_sha256(place, cache)
            newest = max(newest, int(place.stat().st_ctime))
    return HashedFileTree(
        files=tuple(files.items()),
        newest_change=newest,
        links=tuple(link for link in tree.links if link[0] not in linked),
    )


def _link_target_outside_tree(host: Host, folder: str, name: str, text: str) -> Path | None:
    """Return the target of a link; None if it is inside the link's own tree.

    Absolute links name /lib/modules, but the tree may be a kept one, in another folder.
    """
    trees, _, release = folder.rpartition("/")
    top = next((top for top in _TREES if text.startswith(top)), "")
    target = text.removeprefix(top) if top else f"{release}/{posixpath.dirname(name)}/{text}"
    if text.startswith("/") and not top:
        return host.path(text)
    target = posixpath.normpath(target)
    return None if target.startswith(f"{release}/") else host.path(f"{trees}/{target}")
