"""Finds modules and cgroup controllers that this node needs and the next boot switches off."""

from collections.abc import Iterator, Mapping
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.host_snapshot import BootSetDetails, FactsOutsideBootSet, Snapshot
from trialboot.core.update.kernel_config import CGROUP_OPTIONS, CGROUP_V1_OPTIONS
from trialboot.core.update.modules_and_devices import Module, ModuleTree
from trialboot.core.update.network_modules import find_network_modules
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change
from trialboot.core.update.pre_checks import BLACKLISTED, SWITCHED_OFF
from trialboot.core.update.used_modules import module_name_on_disk, module_names_in_use

_NO: Final = ("0", "no", "false", "off")


def find_essential_drivers(taken: Snapshot, ahead: FactsOutsideBootSet) -> dict[str, str]:
    """Return the drivers of the uplink and of the root disk, each with what it does.

    The modules that they use count too: qed loads the firmware for the cards of qede.
    """
    links = () if isinstance(taken.equipment.interfaces, Unknown) else taken.equipment.interfaces
    drivers = dict.fromkeys(ahead.root_drivers, "drives the root disk") | {
        link.driver: f"drives {link.name}, which the default route needs"
        for link in links
        if link.default_route and link.bus
    }
    loaded = () if isinstance(taken.modules, Unknown) else taken.modules
    users = ((module.name, user) for module in loaded for user in module.users if user in drivers)
    return {name: f"serves {user}, which {drivers[user]}" for name, user in users} | drivers


def changes_for_blacklisted_modules(
    before: BootSetDetails, after: BootSetDetails, taken: Snapshot, ahead: FactsOutsideBootSet
) -> Iterator[Change]:
    """Yield the needed modules that a new blacklist keeps from loading.

    modprobe's own blacklist only stops loading by alias, so it counts only for a card's driver
    that nothing loads by name.
    """
    loaded = () if isinstance(taken.modules, Unknown) else taken.modules
    settings = () if isinstance(taken.settings, Unknown) else taken.settings
    by_name = {each.subject for each in settings if each.kind == "load at boot"}
    by_name.update(module.name for module in loaded if module.users)
    essential = find_essential_drivers(taken, ahead)
    needed = _find_needed_modules(loaded, taken, ahead) | essential
    for name, (source, is_total) in _find_new_blacklists(before, after, taken, ahead).items():
        stops = is_total or (name in essential and name not in by_name)
        if stops and name in needed and not _can_do_without(name, after.modules):
            why = f"{needed[name]}; see {source}"
            yield make_change(
                ChangeKind.MODULE_MISSING,
                name,
                "loaded",
                BLACKLISTED,
                ChangeRisk.DANGER,
                why,
                name,
            )


def _find_needed_modules(
    loaded: tuple[Module, ...], taken: Snapshot, ahead: FactsOutsideBootSet
) -> dict[str, str]:
    links = () if isinstance(taken.equipment.interfaces, Unknown) else taken.equipment.interfaces
    names = {module_name_on_disk(module): module.name for module in loaded}
    in_use = (*module_names_in_use(loaded), *ahead.used_modules)
    network = find_network_modules(loaded, links)
    return {names.get(name, name): "in use" for name in in_use} | {
        name: why for name, (why, is_needed) in network.items() if is_needed
    }


def _find_new_blacklists(
    before: BootSetDetails, after: BootSetDetails, taken: Snapshot, ahead: FactsOutsideBootSet
) -> Mapping[str, tuple[str, bool]]:
    """Return where each module is newly blacklisted, and whether that stops all loading."""
    found: dict[str, tuple[str, bool]] = {}
    then, now = ahead.settings_then, taken.settings
    # An initrd that was built before the file may still load the module.
    is_in_initrd = before.boot_set.initrd != after.boot_set.initrd and ahead.stale == ()
    if is_in_initrd and not (isinstance(then, Unknown) or isinstance(now, Unknown)):
        old = {(each.subject, each.value) for each in then}
        new = (each for each in now if (each.subject, each.value) not in old)
        found = {e.subject: (e.source, e.value != e.kind) for e in new if e.kind == "blacklist"}
    for name in sorted(
        _listed(after, "modprobe.blacklist") - _listed(before, "modprobe.blacklist")
    ):
        found.setdefault(name.replace("-", "_"), ("the argument modprobe.blacklist", False))
    for name in sorted(_refused_by_kernel(after) - _refused_by_kernel(before)):
        found[name] = ("the argument module_blacklist", True)
    return found


def _refused_by_kernel(boot: BootSetDetails) -> set[str]:
    """Return the names in the last `module_blacklist=`: the kernel keeps only one list."""
    value = get_argument_value(boot.boot_set.command_line, "module_blacklist")
    return set() if isinstance(value, Unknown) else {*value.split(",")}


def _listed(boot: BootSetDetails, key: str) -> set[str]:
    """Return the values of an argument whose lists add up."""
    words = (word.partition("=") for word in boot.boot_set.command_line.split())
    return {item for name, _, value in words if name == key for item in value.split(",")}


def _can_do_without(name: str, tree: ModuleTree) -> bool:
    """Return whether a kernel has a module built in, or another driver for each of its devices."""
    drivers = () if isinstance(tree.drivers, Unknown) else tree.drivers
    choices = [{*each.modules} for each in drivers if name in each.modules and ":" in each.alias]
    return name in tree.builtin or (bool(choices) and {name} not in choices)


def changes_for_lost_controllers(
    before: BootSetDetails, after: BootSetDetails, ahead: FactsOutsideBootSet
) -> Iterator[Change]:
    """Yield the cgroup controllers without which no pod starts, and that the next boot lacks."""
    for name in sorted(CGROUP_OPTIONS.keys() & ahead.pod_controllers):
        if (why := _why_controller_is_off(name, after)) and not _why_controller_is_off(
            name, before
        ):
            subject = f"cgroup controller {name}"
            yield make_change(
                ChangeKind.OPTION_LOST, subject, "in use", SWITCHED_OFF, ChangeRisk.DANGER, why
            )


def _why_controller_is_off(name: str, boot: BootSetDetails) -> str:
    # Raspberry Pi's kernels have cgroup_enable, which undoes cgroup_disable.
    if name in _listed(boot, "cgroup_disable") - _listed(boot, "cgroup_enable"):
        return "the argument cgroup_disable names it"
    options = {} if isinstance(boot.options, Unknown) else dict(boot.options)
    if options.get(CGROUP_OPTIONS[name]) == "n":
        return f"the kernel is built without {CGROUP_OPTIONS[name]}"
    unified = get_argument_value(boot.boot_set.command_line, "systemd.unified_cgroup_hierarchy")
    if unified not in _NO:
        return ""
    if name in _listed(boot, "cgroup_no_v1"):
        return "this host asks for cgroup v1, and the argument cgroup_no_v1 names it"
    option = CGROUP_V1_OPTIONS.get(name, "")
    lacks = options.get(option) == "n"
    return (
        f"this host asks for cgroup v1, and the kernel is built without {option}" if lacks else ""
    )
