"""A program that prints what apt would upgrade: «SOURCE VERSION PACKAGE VERSION» for each package.

A removal has empty versions. With the path of unattended-upgrade as its argument, it lets that
program choose. The distribution's Python runs it, which has python3-apt but perhaps no trialboot.
"""

import sys
from collections.abc import Iterable
from importlib import import_module
from importlib.machinery import SourceFileLoader
from types import ModuleType
from typing import Any


def _plan_full_upgrade() -> tuple[list[Any], list[Any]]:
    """Return the packages that «apt-get dist-upgrade» would install, and those it would remove."""
    cache = import_module("apt").Cache()
    cache.upgrade(dist_upgrade=True)
    changes = cache.get_changes()
    return [x for x in changes if not x.marked_delete], [x for x in changes if x.marked_delete]


def _plan_unattended_upgrade(path: str) -> tuple[list[Any], list[Any]]:
    """Return what unattended-upgrade would install and remove, without taking its lock."""
    program = ModuleType("unattended_upgrade")
    SourceFileLoader(program.__name__, path).exec_module(program)
    cache = program.UnattendedUpgradesCache(rootdir=None)
    unused_before = program.get_auto_removable(cache)
    chosen = program.calculate_upgradable_pkgs(cache, program.Options())
    program.mark_pkgs_to_upgrade(cache, sorted(package.name for package in chosen))
    return cache.get_changes(), _list_unused_to_remove(program, cache, unused_before)


def _list_unused_to_remove(program: Any, cache: Any, unused_before: set[str]) -> list[Any]:
    """Return the unused packages that the program would remove after the marked upgrade.

    Old kernels are not listed: their removal makes room in /boot, and must not wait.
    """
    is_set = program.apt_pkg.config.find_b
    unused = {name for name in program.get_auto_removable(cache) if cache[name].is_installed}
    if is_set("Unattended-Upgrade::Remove-Unused-Dependencies", False):
        wanted = unused
    elif is_set("Unattended-Upgrade::Remove-New-Unused-Dependencies", True):
        wanted = unused - unused_before
    else:
        return []
    lists = (cache.blacklist, cache.whitelist, cache.strict_whitelist)
    allowed = {name for name in wanted if program.is_pkg_change_allowed(cache[name], *lists)}
    removed = allowed - _find_needed(cache, unused - allowed, allowed)
    kernels = cache.versioned_kernel_pkgs_regexp
    return [cache[name] for name in sorted(removed) if not (kernels and kernels.match(name))]


def _find_needed(cache: Any, staying: Iterable[str], among: set[str]) -> set[str]:
    """Return the packages `among` some that cannot go without taking a staying one with them."""
    needed: set[str] = set()
    unvisited = list(staying)
    while unvisited:
        package = cache[unvisited.pop()]
        version = package.candidate if package.marked_upgrade else package.installed
        for dependency in version.dependencies:
            names = {each.package.name for each in dependency.installed_target_versions}
            if len(names) == 1 and names <= among - needed:  # of alternatives, any one may go
                needed |= names
                unvisited += names
    return needed


if __name__ == "__main__":
    installs, removals = (
        _plan_unattended_upgrade(sys.argv[1]) if sys.argv[1:] else _plan_full_upgrade()
    )
    for each in installs:
        new = each.candidate
        print(new.source_name, new.source_version, each.shortname, new.version)  # noqa: T201
    for each in removals:
        print(each.installed.source_name, "", each.shortname, "")  # noqa: T201  for the reader
