"""A program that prints what apt would upgrade: «SOURCE VERSION PACKAGE VERSION» for each package.

A removal has only its source. With the path of unattended-upgrade as its argument, it lets that
program choose. The distribution's Python runs it, which has python3-apt but perhaps no trialboot.
"""

import sys
from importlib import import_module
from importlib.machinery import SourceFileLoader
from types import ModuleType
from typing import Any


def _mark_full_upgrade() -> Any:
    cache = import_module("apt").Cache()
    cache.upgrade(dist_upgrade=True)
    return cache


def _mark_unattended_upgrade(path: str) -> Any:
    """Return apt's cache with what unattended-upgrade would install, without taking its lock."""
    program = ModuleType("unattended_upgrade")
    SourceFileLoader(program.__name__, path).exec_module(program)
    cache = program.UnattendedUpgradesCache(rootdir=None)
    chosen = program.calculate_upgradable_pkgs(cache, program.Options())
    program.mark_pkgs_to_upgrade(cache, sorted(package.name for package in chosen))
    return cache


if __name__ == "__main__":
    marked = _mark_unattended_upgrade(sys.argv[1]) if sys.argv[1:] else _mark_full_upgrade()
    for each in marked.get_changes():
        if each.marked_delete:
            print(each.installed.source_name)  # noqa: T201  only host/ reads this
        else:
            new = each.candidate
            print(new.source_name, new.source_version, each.shortname, new.version)  # noqa: T201
