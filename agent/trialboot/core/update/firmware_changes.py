"""Compares the firmware that the modules of two boots ask for."""

from collections.abc import Iterator, Mapping
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.firmware_lookup import FirmwareFiles, has_wildcard
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.kernel_config import firmware_suffixes
from trialboot.core.update.modules_and_devices import Module
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change
from trialboot.core.update.used_modules import module_name_on_disk

_PATH_OPTION: Final = "firmware_class.path"
"""The kernel parameter that names a folder to search first."""
_OFTEN_WITHOUT_FILE: Final = frozenset(
    {"csiostor", "cxgb4", "isci", "nfp", "qla2xxx", "r8152", "r8169", "tg3"}
)
"""Drivers that name files which many of their devices have in flash, or do without."""


def firmware_changes(
    before: BootSetDetails, after: BootSetDetails, loaded: tuple[Module, ...] | Unknown
) -> Iterator[Change]:
    """Yield the firmware files that differ, and whether this host uses them."""
    old, new = dict(before.firmware.files), dict(after.firmware.files)
    differing = sorted({path for path, _ in old.items() ^ new.items()})
    if not differing:
        return
    read_now, read_next = (
        _resolve_requested_firmware(before, loaded),
        _resolve_requested_firmware(after, _with_next_drivers(before, after, loaded)),
    )
    if isinstance(read_now, Unknown) or isinstance(read_next, Unknown):
        why = "whether this host uses it is not known"
        for path in differing:
            yield make_change(
                ChangeKind.FIRMWARE_NOT_KNOWN,
                path,
                *_format_before_and_after(path, old, new, ""),
                why=why,
            )
        return
    # Exact names come last, so that they override wildcard matches.
    asked_for = sorted(read_now, key=has_wildcard, reverse=True)
    names = {path: name for name in asked_for for path in read_now[name]}
    used_next = {path for paths in read_next.values() for path in paths}
    for path in differing:
        asked = names.get(path, "")
        instead = read_next[asked][-1] if asked in read_next and not has_wildcard(asked) else ""
        contents = _format_before_and_after(path, old, new, instead)
        if asked or path in used_next:
            risk = ChangeRisk.DANGER if asked and asked not in read_next else ChangeRisk.CAUTION
            yield make_change(ChangeKind.FIRMWARE_USED, path, *contents, risk, "this host uses it")
        else:
            yield make_change(ChangeKind.FIRMWARE_UNUSED, path, *contents, ChangeRisk.NOTICE)


def _with_next_drivers(
    before: BootSetDetails, after: BootSetDetails, loaded: tuple[Module, ...] | Unknown
) -> tuple[Module, ...] | Unknown:
    """Add the next kernel's versions of the loaded modules, and the drivers that replace them."""
    if isinstance(loaded, Unknown) or before.boot_set.modules == after.boot_set.modules:
        return loaded
    idle = {file.name for file in before.modules.used} - {*map(module_name_on_disk, loaded)}
    files = (file for file in after.modules.used if file.name not in idle)
    return (*loaded, *(Module(name=file.name, firmware=file.firmware) for file in files))


def list_firmware_names_by_driver(
    boot: BootSetDetails, loaded: tuple[Module, ...] | Unknown
) -> dict[str, tuple[str, ...]]:
    """Return the firmware names that a boot set's version of each module in use may ask for."""
    asked = {each.name: each.firmware for each in (() if isinstance(loaded, Unknown) else loaded)}
    asked |= {file.name: file.firmware for file in boot.modules.used}
    return {name: each for name, each in sorted(asked.items()) if isinstance(each, tuple) and each}


def changes_for_missing_firmware(
    before: BootSetDetails,
    after: BootSetDetails,
    loaded: tuple[Module, ...] | Unknown,
    essential: Mapping[str, str],
) -> Iterator[Change]:
    """Yield a change for each loaded module that finds firmware now but none in the next boot.

    Many modules name several versions of a file, and load the newest that exists. `essential` says
    why the node cannot do without a driver; the loss is dangerous for those.
    """
    if isinstance(loaded, Unknown):
        return
    following = {file.name: file.firmware for file in after.modules.used}
    endings_differ = _supported_firmware_suffixes(before) != _supported_firmware_suffixes(after)
    is_changed = before.boot_set.firmware != after.boot_set.firmware
    needing = essential.keys() - _OFTEN_WITHOUT_FILE
    asking = [
        (module, module.firmware, asked)
        for module in loaded
        if not isinstance(module.firmware, Unknown)
        and (asked := following.get(module.name))
        and (endings_differ or asked != module.firmware or (is_changed and module.name in needing))
    ]
    if not asking:
        return
    old, new, unpacked = (
        index_firmware_files(before),
        index_firmware_files(after),
        index_firmware_files(after, _supported_firmware_suffixes(before)),
    )
    for module, names, asked in asking:
        had_one = any(map(old.resolve_firmware_name, names))
        if not had_one or any(map(new.resolve_firmware_name, asked)):
            continue
        why = f"{module.name} of the next kernel asks for it"
        kind, name, then = ChangeKind.FIRMWARE_MISSING, asked[-1], "missing"
        if packed := next(filter(unpacked.resolve_firmware_name, asked), ""):
            name, then = packed, "not readable"
            why += ", and cannot read the compressed file that is there"
        risk, driver = ChangeRisk.CAUTION, ""
        if _cmdline_sets_firmware_path(after):
            kind, why = (
                ChangeKind.FIRMWARE_NOT_KNOWN,
                f"{why}; the folder of {_PATH_OPTION} may have it",
            )
        elif module.name in needing:
            risk, driver, why = (
                ChangeRisk.DANGER,
                module.name,
                f"{why}; it {essential[module.name]}",
            )
        now = "read now" if name in names else "not needed"
        yield make_change(kind, name, now, then, risk, why, driver)


def _format_before_and_after(
    path: str, old: Mapping[str, str], new: Mapping[str, str], instead: str
) -> tuple[str, str]:
    """Return what a file was and will be; `instead` is the file that the next kernel loads."""
    if path not in old:
        return "absent", "new"
    if path in new:
        return old[path][:12], new[path][:12]
    return "there", f"gone, {instead} is taken" if instead else "gone"


def _resolve_requested_firmware(
    boot: BootSetDetails, loaded: tuple[Module, ...] | Unknown
) -> dict[str, tuple[str, ...]] | Unknown:
    """Map each name that a loaded module may ask for to the links and the file that are read."""
    if isinstance(loaded, Unknown):
        return loaded
    if _cmdline_sets_firmware_path(boot):
        return Unknown(f"{_PATH_OPTION} on the command line names another folder")
    found: dict[str, tuple[str, ...]] = {}
    files = index_firmware_files(boot)
    for module in loaded:
        if isinstance(module.firmware, Unknown):
            return Unknown(f"{module.name}: {module.firmware.why}")
        for asked in module.firmware:
            if paths := files.resolve_firmware_name(asked):
                found[asked] = paths
    return found


def _cmdline_sets_firmware_path(boot: BootSetDetails) -> bool:
    return isinstance(get_argument_value(boot.boot_set.command_line, _PATH_OPTION), str)


def index_firmware_files(boot: BootSetDetails, endings: tuple[str, ...] = ()) -> FirmwareFiles:
    """Return a boot set's firmware as its kernel finds it, or a kernel with other `endings`."""
    return FirmwareFiles(
        boot.firmware, boot.boot_set.release, endings or _supported_firmware_suffixes(boot)
    )


def _supported_firmware_suffixes(boot: BootSetDetails) -> tuple[str, ...]:
    """Return the firmware file suffixes that a kernel can read."""
    return firmware_suffixes({} if isinstance(boot.options, Unknown) else dict(boot.options))
