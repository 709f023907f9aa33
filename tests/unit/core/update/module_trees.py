"""Builds and compares module trees."""

from dataclasses import replace

from tests.unit.core.checks.samples import boot_set
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.transaction import WHOLE
from trialboot.core.timestamp import NEVER
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot
from trialboot.core.update.module_changes import dkms_changes, module_changes
from trialboot.core.update.modules_and_devices import (
    Dkms,
    Hardware,
    Interface,
    Module,
    ModulesForDevice,
    ModuleTree,
)
from trialboot.core.update.next_boot_change import Change

BLIND = Unknown("not read")


def tree(
    *names: str, builtin: tuple[str, ...] = (), aliases: dict[str, str] | None = None
) -> ModuleTree:
    drivers = (
        ModulesForDevice(alias=a, modules=tuple(m.split())) for a, m in (aliases or {}).items()
    )
    return ModuleTree(release="6", names=names, builtin=builtin, drivers=tuple(drivers))


def compared(
    before: ModuleTree,
    after: ModuleTree,
    *loaded: Module,
    lately: tuple[str, ...] = (),
    built: tuple[str, ...] = (),
    links: tuple[Interface, ...] = (),
) -> list[Change]:
    old = BootSetDetails(boot_set=boot_set(), firmware=HashedFileTree(files=()), modules=before)
    new = replace(old, boot_set=replace(old.boot_set, release="7", modules="m"), modules=after)
    taken = Snapshot(
        taken_at=NEVER, kernel=BLIND, modules=loaded, firmware=BLIND, packages=BLIND,
        condition=WHOLE, equipment=Hardware(interfaces=(), devices=()), dkms=(), settings=(),
        boot_next="", evidence=(),
    )  # fmt: skip
    releases = {"old": old.boot_set.release, "new": "7"}
    dkms = tuple(Dkms(name="vendor", version="1", release=releases[one]) for one in built)
    taken = replace(taken, dkms=dkms, equipment=Hardware(interfaces=links, devices=()))
    return [*module_changes(old, new, taken, lately), *dkms_changes(old, new, taken, lately)]
