"""Compares the modules of two boots, and the drivers that this host's devices get."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.change_summary import USED_LATELY, format_truncated_name_list
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot
from trialboot.core.update.modules_and_devices import (
    Interface,
    Module,
    ModuleFile,
    ModulesForDevice,
    ModuleTree,
)
from trialboot.core.update.network_modules import MERGED, find_network_modules
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change
from trialboot.core.update.used_modules import (
    IN_TREE,
    KEPT_DAYS,
    module_name_on_disk,
    module_names_in_use,
)

_LIBRARIES_STAY: Final = (
    "a rollback keeps the module {0}, but not its libraries: the GPUs then work only once the "
    "driver's packages are {0} again"
)
_ENFORCED: Final = ("MODULE_SIG_FORCE", "y")
# All modules for CPU features match the CPU's one alias, so it identifies no driver.
_CPU: Final = "cpu:"
# A live patch is built for one kernel, and no other needs it.
_LIVE_PATCHES: Final = ("lkp_", "kpatch_", "livepatch_")


class _Need(NamedTuple):
    """Why this node's work needs a module."""

    why: str
    is_out_of_tree: bool = False


def module_changes(
    before: BootSetDetails,
    after: BootSetDetails,
    taken: Snapshot,
    used_lately: Collection[str] = (),
) -> Iterator[Change]:
    """Yield how the loaded modules change, and those loaded or used that the next kernel lacks."""
    if before.boot_set.modules == after.boot_set.modules:
        return
    if isinstance(taken.modules, Unknown):
        why = f"not known: {taken.modules.why}"
        yield make_change(ChangeKind.MODULES_NOT_KNOWN, "modules in use", "loaded", why)
        return
    needed = _modules_needed_by_workloads(
        before.modules, after.modules, taken.modules, used_lately
    )
    gone = _changes_for_missing_modules(after, taken.modules, taken.equipment.interfaces, needed)
    other = [*gone, *_changes_to_loaded_modules(before, after, taken.modules)]
    yield from other
    if not other and before.boot_set.release == after.boot_set.release:
        yield make_change(ChangeKind.MODULE_FILES, "module tree", "as before", "other files")


def _modules_needed_by_workloads(
    before: ModuleTree, after: ModuleTree, loaded: tuple[Module, ...], used_lately: Collection[str]
) -> dict[str, _Need]:
    """Return why this node's work needs a module, by the name of its file.

    A driver of the kernel's own is not needed if a new one takes over its devices. That does not
    hold for others: nouveau matches the same cards as nvidia, and cannot do its work.
    """
    paths = {file.name: file.path for file in before.used}
    paths |= {module_name_on_disk(module): module.path for module in loaded if module.path}
    now = module_names_in_use(loaded)
    needed = {}
    for name in now | {*used_lately}.intersection(before.names):
        why = "in use" if name in now else f"used in the last {KEPT_DAYS} days"
        if not paths.get(name, IN_TREE).startswith(IN_TREE):
            needed[name] = _Need(f"{why}, and built apart from the kernel", is_out_of_tree=True)
        elif not _has_replacement_driver(name, before, after):
            needed[name] = _Need(why)
    return needed


def _has_replacement_driver(name: str, before: ModuleTree, after: ModuleTree) -> bool:
    """Return whether a module drives devices, and each has a new driver in the next kernel."""
    old, new = _modules_by_alias(before.drivers), _modules_by_alias(after.drivers)
    devices = [alias for alias, modules in old.items() if name in modules and ":" in alias]
    return bool(devices) and all({*new.get(alias, ())} - {*old[alias]} for alias in devices)


def _changes_for_missing_modules(
    after: BootSetDetails,
    loaded: tuple[Module, ...],
    interfaces: tuple[Interface, ...] | Unknown,
    for_work: Mapping[str, _Need],
) -> list[Change]:
    there = {*after.modules.names, *after.modules.builtin}
    carrying = find_network_modules(loaded, () if isinstance(interfaces, Unknown) else interfaces)
    answers = _modules_by_alias(after.modules.drivers)
    unloaded = [
        Module(name=name) for name in sorted({*for_work} - {*map(module_name_on_disk, loaded)})
    ]
    missing = [
        one
        for one in (*loaded, *unloaded)
        if there.isdisjoint({one.name, module_name_on_disk(one)})
    ]
    missing = [one for one in missing if not one.name.startswith(_LIVE_PATCHES)]
    merged_into = {module.name for module in missing if MERGED.get(module.name) in there}
    libraries = _find_obsolete_dependencies(missing, there | merged_into)
    rows = []
    for module in missing:
        state = USED_LATELY if module in unloaded else "loaded"
        merged = MERGED.get(module.name)
        others = _find_replacement_modules(module, answers)
        instead = others or ((merged,) if merged in there else ())
        if instead:
            after_it = f"is {' or '.join(map(str, instead))} now"
            risk = (
                ChangeRisk.CAUTION if {*others} - {*after.modules.builtin} else ChangeRisk.NOTICE
            )
            rows.append(make_change(ChangeKind.MODULE_RENAMED, module.name, state, after_it, risk))
            continue
        why, needed = carrying.get(module.name, ("", False))
        if need := None if needed else for_work.get(module_name_on_disk(module)):
            why, needed = need.why, True
        if module.name in libraries and not needed:
            why = (
                f"its users no longer need it: {format_truncated_name_list(sorted(module.users))}"
            )
            what = (module.name, "loaded", "not needed any more")
            rows.append(make_change(ChangeKind.MODULE_RENAMED, *what, ChangeRisk.NOTICE, why))
            continue
        risk = ChangeRisk.DANGER if needed else ChangeRisk.CAUTION
        row = make_change(
            ChangeKind.MODULE_MISSING, module.name, state, "missing", risk, why, module.name
        )
        rows.append(replace(row, is_out_of_tree=bool(need and need.is_out_of_tree)))
    # Modules that something depends on come first: they are what an admin must read.
    return sorted(
        rows,
        key=lambda row: (
            row.risk is not ChangeRisk.DANGER,
            row.module not in carrying,
            not row.why,
        ),
    )


def _find_replacement_modules(
    module: Module, answers: Mapping[str, tuple[str, ...]]
) -> tuple[str, ...]:
    """Return the other modules that match this module's name, or each of its protocols."""
    for asked in ((module.name,), module.protocols):
        # depmod's list may still name a module whose file is gone.
        found = [{*answers.get(alias, ())} - {module.name} for alias in asked]
        if found and all(found):
            return tuple(sorted(set().union(*found)))
    return ()


def _find_obsolete_dependencies(missing: list[Module], there: set[str]) -> set[str]:
    """Return the missing modules whose users all exist in the next kernel or are obsolete too.

    Libraries are merged and split from one kernel to the next (t10_pi, libcrc32c), and each module
    pulls in the libraries that it still needs.
    """
    found: set[str] = set()
    for _ in missing:  # one library may use another
        found |= {
            module.name
            for module in missing
            if 0 < module.references == len(module.users) and {*module.users} <= there | found
        }
    return found


def _modules_by_alias(
    drivers: tuple[ModulesForDevice, ...] | Unknown,
) -> Mapping[str, tuple[str, ...]]:
    """Map each alias to the modules that match it; libkmod also looks up module names."""
    if isinstance(drivers, Unknown):
        return {}
    return {driver.alias: driver.modules for driver in drivers}


def _changes_to_loaded_modules(
    before: BootSetDetails, after: BootSetDetails, loaded: tuple[Module, ...]
) -> Iterator[Change]:
    old = {file.name: file for file in before.modules.used}
    new = {file.name: file for file in after.modules.used}
    same_release = before.boot_set.release == after.boot_set.release
    forced = not isinstance(after.options, Unknown) and _ENFORCED in after.options
    for module in loaded:
        name = module.name if module.name in new else module_name_on_disk(module)
        if name in new:
            was = old.get(name)
            yield from _module_file_changes(module, was, new[name], same_release=same_release)
            yield from _changes_for_unsigned_module(was, new[name], forced=forced)


def _module_file_changes(
    module: Module, old: ModuleFile | None, new: ModuleFile, *, same_release: bool
) -> Iterator[Change]:
    version = module.version or (old.version if old else "")
    if version and new.version and version != new.version:
        # The module refuses a client of another version (RmPerformVersionCheck in its sources).
        is_paired = module.name == "nvidia"
        yield make_change(
            ChangeKind.MODULE_VERSION,
            f"{module.name} version",
            version,
            new.version,
            ChangeRisk.DANGER if is_paired else ChangeRisk.CAUTION,
            _LIBRARIES_STAY.format(version) if is_paired else "",
            module=module.name,
        )
    elif same_release and _is_different_build(module, old, new):
        yield make_change(ChangeKind.MODULE_REBUILT, module.name, "as loaded", "rebuilt")
    if old:
        for name in sorted({*old.parameters} - {*new.parameters}):
            subject = f"{module.name} parameter {name}"
            yield make_change(
                ChangeKind.MODULE_PARAMETER, subject, "there", "gone", ChangeRisk.NOTICE
            )


def _is_different_build(module: Module, old: ModuleFile | None, new: ModuleFile) -> bool:
    """Return whether build-id or srcversion prove that the file is not what is loaded."""
    pairs = (
        (module.build_id or (old.build_id if old else ""), new.build_id),
        (module.srcversion or (old.srcversion if old else ""), new.srcversion),
    )
    return any(then and now and then != now for then, now in pairs)


def _changes_for_unsigned_module(
    old: ModuleFile | None, new: ModuleFile, *, forced: bool
) -> Iterator[Change]:
    signed = bool(old and old.signed)
    if new.signed or not (signed or forced):
        return
    kind, risk, why = (
        (
            ChangeKind.MODULE_REJECTED,
            ChangeRisk.DANGER,
            "the next kernel accepts signed modules only",
        )
        if forced
        else (ChangeKind.MODULE_UNSIGNED, ChangeRisk.NOTICE, "")
    )
    then = "signed" if signed else "not signed"
    yield make_change(kind, f"{new.name} signature", then, "not signed", risk, why, new.name)


def driver_changes(
    before: BootSetDetails, after: BootSetDetails, taken: Snapshot
) -> Iterator[Change]:
    """Find the devices whose loaded driver does not match them in the next kernel.

    A built-in driver has no alias before Linux 6.17, so a driver that the next kernel has built in
    is assumed to match its device.
    """
    if isinstance(taken.modules, Unknown):
        return
    loaded = {module.name for module in taken.modules}
    builtin = set(after.modules.builtin)
    old, new = _modules_by_alias(before.modules.drivers), _modules_by_alias(after.modules.drivers)
    for alias in sorted({*old} & {*new}):
        driving = [name for name in old[alias] if name in loaded]
        lost = [name for name in driving if name not in new[alias] and name not in builtin]
        # An alias without a colon is a module's name: `_changes_for_missing_modules` has those.
        if not lost or ":" not in alias or alias.startswith(_CPU):
            continue
        now = ", ".join(driving)
        if new[alias]:
            yield make_change(ChangeKind.DRIVER_SWITCHED, alias, now, ", ".join(new[alias]))
        else:
            yield make_change(
                ChangeKind.DRIVER_MISSING, alias, now, "no driver", ChangeRisk.DANGER
            )


def dkms_changes(
    before: BootSetDetails,
    after: BootSetDetails,
    taken: Snapshot,
    used_lately: Collection[str] = (),
) -> Iterator[Change]:
    """Yield the dkms packages that are not built for the next kernel, or in another version."""
    old, new = before.boot_set.release, after.boot_set.release
    if isinstance(taken.dkms, Unknown):
        return
    built = {(package.name, package.release): package.version for package in taken.dkms}
    for name in sorted({package.name for package in taken.dkms}):
        then, now = built.get((name, old)), built.get((name, new))
        if then and not now:
            why = f"dkms has not built it for {new}"
            lost = ", ".join(_find_modules_with_namesake(before, after, taken, used_lately))
            risk = ChangeRisk.DANGER if lost else ChangeRisk.CAUTION
            yield make_change(ChangeKind.DKMS_NOT_BUILT, name, then, "not built", risk, why, lost)
        elif then and now and then != now:
            yield make_change(ChangeKind.DKMS_VERSION, name, then, now)


def _find_modules_with_namesake(
    before: BootSetDetails, after: BootSetDetails, taken: Snapshot, used_lately: Collection[str]
) -> list[str]:
    """Return the needed modules from outside the kernel for which the next one has its own."""
    loaded = () if isinstance(taken.modules, Unknown) else taken.modules
    links = () if isinstance(taken.equipment.interfaces, Unknown) else taken.equipment.interfaces
    carrying = [name for name, (_, must) in find_network_modules(loaded, links).items() if must]
    needed = _modules_needed_by_workloads(
        before.modules, after.modules, loaded, {*used_lately, *carrying}
    )
    own = {file.name for file in after.modules.used if file.path.startswith(IN_TREE)}
    own.update(after.modules.builtin)
    return sorted(name for name in own if name in needed and needed[name].is_out_of_tree)
