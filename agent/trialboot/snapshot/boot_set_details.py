"""Reads one boot set in detail: from the files of a menu entry, or from the boot store."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, Fingerprint, combine_initrd_hashes
from trialboot.core.formats.kernel_command_line import get_argument_value, normalize_command_line
from trialboot.core.formats.microcode import find_revisions
from trialboot.core.menus.menu import CANDIDATE, CANDIDATE_WORD, Menu, MenuEntry
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot
from trialboot.core.update.modules_and_devices import ModuleTree
from trialboot.core.update.part import GONE
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.file_systems.bind_mounts import MODULES
from trialboot.host.file_systems.hashes import (
    MODULE_ENDINGS,
    Cache,
    Links,
    cached_sha256,
    hash_tree,
)
from trialboot.host.host import Host
from trialboot.host.kernel.module_symlinks import resolve_symlinks_leaving_module_tree
from trialboot.loaders import menu_files as bootmenu
from trialboot.readers import (
    cpu_disk_and_cgroups,
    firmware_files,
    initrd,
    kernel,
    kernel_files,
    modules,
)
from trialboot.snapshot.read_errors import try_read, value_or_raise_host_error
from trialboot.writers.boot_store import boot_sets, file_layout, kept_parts, linked_modules


@dataclass(frozen=True, slots=True, kw_only=True)
class HashingContext:
    """A host and its cache of file hashes, which reading extends."""

    host: Host
    cache: Cache
    links: Links = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class NextBootContext(HashingContext):
    """What all readers of boot sets need: the snapshot, the menu, and the cache of hashes."""

    kernel: Kernel
    snapshot: Snapshot
    menu: Menu | Unknown
    wanted_modules: tuple[str, ...]
    """The names of the modules in use, whose files are compared."""
    aliases: tuple[str, ...] | Unknown
    """The modaliases of this host's devices, and names and protocols of the modules in use."""
    used_modules: tuple[str, ...] = ()
    """The modules that this node's work used in the last days."""


@dataclass(frozen=True, slots=True)
class _EntryContents:
    """What a menu entry would load now: its files, the kernel's banner, and the boot set."""

    files: list[str]
    banner: str
    boot_set: BootSet


def read_boot_set_details(context: NextBootContext, entry: MenuEntry) -> BootSetDetails | Unknown:
    """Read and hash the files that a menu entry would load now."""
    return try_read(lambda: _read_boot_set_details_or_raise(context, entry))


def _read_boot_set_details_or_raise(context: NextBootContext, entry: MenuEntry) -> BootSetDetails:
    if entry.id == CANDIDATE:
        return _read_kept_set_details_or_raise(context, _load_kept_candidate(context.host, entry))
    firmware = value_or_raise_host_error(context.snapshot.firmware)
    loaded = _read_entry_contents(context, entry, firmware, context.kernel.release)
    release, initrds = loaded.boot_set.release, () if entry.image else loaded.files[1:]
    damages = (initrd.why_initrd_damaged(context.host, file, context.cache) for file in initrds)
    sections = [*entry.image.files.values()][1:] if entry.image else []
    starts = [(file, 0) for file in initrds] + [(loaded.files[0], at) for at, _ in sections]
    return BootSetDetails(
        boot_set=loaded.boot_set,
        firmware=_treat_empty_firmware_as_unchanged(context, firmware),
        modules=_read_module_tree(context, release, f"{MODULES}/{release}"),
        options=kernel_files.read_kernel_config_options(context.host, release),
        microcode=try_read(lambda: _read_microcode(context, starts)),
        microcode_revision=_read_microcode_revision(context.host, starts),
        build=kernel.parse_kernel_build_string(loaded.banner),
        initrd_damage=next((each for each in damages if each and isinstance(each, str)), ""),
        has_second_start=bool(entry.again),
    )


def read_boot_set(source: HashingContext, entry: MenuEntry) -> BootSet | Unknown:
    """Return the boot set that a menu entry would load now."""

    def read() -> BootSet:
        if entry.id == CANDIDATE:
            return _load_kept_candidate(source.host, entry)
        firmware = firmware_files.read_firmware_tree(source.host, source.cache, source.links)
        return _read_entry_contents(source, entry, firmware).boot_set

    return try_read(read)


def _load_kept_candidate(host: Host, entry: MenuEntry) -> BootSet:
    """Return what our entry for a kept candidate loads. Raises `HostError`."""
    name = value_or_raise_host_error(get_argument_value(entry.arguments, CANDIDATE_WORD))
    kept = value_or_raise_host_error(boot_sets.load_kept_boot_set(host, Fingerprint(name)))
    return replace(kept, command_line=normalize_command_line(entry.arguments))


def read_kept_boot_set_details(
    context: NextBootContext, kept: BootSet
) -> BootSetDetails | Unknown:
    """Read a boot set from the boot store."""
    return try_read(lambda: _read_kept_set_details_or_raise(context, kept))


def _read_kept_set_details_or_raise(context: NextBootContext, kept: BootSet) -> BootSetDetails:
    folder = context.host.path(file_layout.kept_firmware_path(kept.fingerprint))
    modules_kept = file_layout.kept_modules_path(kept)
    if not context.host.exists(modules_kept):  # an old version kept it without modules
        modules_kept = f"/lib/modules/{kept.release}"
    initrds = kept_parts.kept_initrd_paths(context.host, kept)
    starts = initrds if isinstance(initrds, Unknown) else [(file, 0) for file in initrds]
    image = kept_parts.kept_boot_files_folder(context.host, kept.fingerprint) / file_layout.KERNEL
    banner = kernel_files.read_version_banner(image, 0, kept.kernel, context.cache)
    return BootSetDetails(
        boot_set=kept,
        firmware=hash_tree(folder, cache=context.cache, links=context.links),
        modules=_read_module_tree(context, kept.release, modules_kept),
        options=kernel_files.read_kernel_config_options(context.host, kept.release),
        microcode=try_read(lambda: _read_microcode(context, value_or_raise_host_error(starts))),
        microcode_revision=_read_microcode_revision(context.host, starts),
        build="" if isinstance(banner, Unknown) else kernel.parse_kernel_build_string(banner),
    )


# --- what an entry loads: all of this raises `OSError` and `HostError` ---------------------------


def _read_entry_contents(
    source: HashingContext, entry: MenuEntry, firmware: HashedFileTree, running: str = ""
) -> _EntryContents:
    def hash_file(path: str, part: tuple[int, int] | None = None) -> str:
        return cached_sha256(source.host.path(path), source.cache, part)

    files = entry_file_paths(source.host, entry)
    if entry.image:
        # The boot store keeps a section as a file with the same content, and so with the same
        # hash.
        hashes = [hash_file(files[0], part) for part in entry.image.files.values()]
    else:
        hashes = [hash_file(file) for file in files]
    offset = entry.image.linux.offset if entry.image else 0
    banner = value_or_raise_host_error(
        kernel_files.read_version_banner(
            source.host.path(files[0]), offset, hashes[0], source.cache
        )
    )
    release = banner.split(" ", 1)[0]
    folder = f"{MODULES}/{release}"
    if running not in {"", release} and _is_whole_module_tree_missing(
        source.host, release, folder
    ):
        modules = hash_file_tree(HashedFileTree(files=()))
    else:
        modules = _compute_module_tree_identity(source, release, folder)
    device_tree = entry.devicetree and value_or_raise_host_error(
        bootmenu.menu_path_to_host_path(source.host, entry.devicetree)
    )
    boot_set = BootSet(
        release=release,
        kernel=hashes[0],
        initrd=combine_initrd_hashes(hashes[1:]),
        modules=modules,
        firmware=hash_file_tree(firmware),
        command_line=normalize_command_line(entry.arguments),
        devicetree=hash_file(device_tree) if device_tree else "",
    )
    return _EntryContents(files, banner, boot_set)


def entry_file_paths(host: Host, entry: MenuEntry) -> list[str]:
    """Return the kernel of an entry and the initrds that its boot loader will load.

    If one initrd is missing, GRUB loads none (grub-core/loader/linux.c, grub_initrd_init) and
    starts the kernel anyway. An initrd is known to be missing only if its path is in the kernel's
    folder.
    """
    files = [value_or_raise_host_error(bootmenu.menu_path_to_host_path(host, entry.kernel))]
    for path in entry.initrds:
        place = bootmenu.menu_path_to_host_path(host, path)
        is_beside = path.rpartition("/")[0] == entry.kernel.rpartition("/")[0]
        if isinstance(place, Unknown) and is_beside:
            return files[:1]
        files.append(value_or_raise_host_error(place))
    return files


def hash_module_files(source: HashingContext, release: str) -> HashedFileTree:
    """Return the modules of a release with their hashes, including the targets of links.

    Raises `OSError`.
    """
    folder = f"{MODULES}/{release}"
    return resolve_symlinks_leaving_module_tree(
        source.host, folder, _hash_modules_in_folder(source, folder), source.cache
    )


def _hash_modules_in_folder(source: HashingContext, folder: str) -> HashedFileTree:
    place = source.host.path(folder)
    return hash_tree(place, cache=source.cache, links=source.links, endings=MODULE_ENDINGS)


def _compute_module_tree_identity(source: HashingContext, release: str, folder: str) -> str:
    tree = _hash_modules_in_folder(source, folder)
    whole = resolve_symlinks_leaving_module_tree(source.host, folder, tree, source.cache)
    if whole is tree:
        return hash_file_tree(tree)
    kept = boot_sets.list_kept_fingerprints(source.host)
    return linked_modules.compute_module_tree_identity(source.host, kept, release, tree, whole)


def _treat_empty_firmware_as_unchanged(
    context: NextBootContext, firmware: HashedFileTree
) -> HashedFileTree:
    """Return the firmware tree; an empty one counts as unchanged if no module requests firmware.

    The only sign of when the folder was deleted is the time of its parent folder, which installing
    any package can change, including ours.
    """
    loaded = context.snapshot.modules
    # A module whose firmware list is unknown counts as requesting firmware.
    if firmware.files or isinstance(loaded, Unknown) or any(each.firmware for each in loaded):
        return firmware
    return replace(firmware, newest_change=0)


def _read_module_tree(context: NextBootContext, release: str, folder: str) -> ModuleTree:
    if release != context.kernel.release and _is_whole_module_tree_missing(
        context.host, release, folder
    ):
        return ModuleTree(release=release, names=(), builtin=())
    return value_or_raise_host_error(
        modules.read_module_tree(
            context.host,
            release,
            context.wanted_modules,
            context.aliases,
            folder=folder,
            cache=context.cache,
        )
    )


def _is_whole_module_tree_missing(host: Host, release: str, folder: str) -> bool:
    """Return whether a kernel was built with modules, and none of them are installed."""
    if host.exists(folder):
        return False
    options = kernel_files.read_kernel_config_options(host, release)
    return not isinstance(options, Unknown) and "m" in dict(options).values()


def _read_microcode(
    context: NextBootContext, initrds: Iterable[tuple[str, int]]
) -> tuple[tuple[str, str], ...]:
    """Read the microcode of all initrds. Of two files with one name the kernel uses the first."""
    files: dict[str, str] = {}
    for path, start in initrds:
        files = {
            **dict(
                value_or_raise_host_error(initrd.read_microcode_hashes(context.host, path, start))
            ),
            **files,
        }
    return tuple(sorted(files.items()))


def _read_microcode_revision(host: Host, initrds: Iterable[tuple[str, int]] | Unknown) -> str:
    """Return the value for `BootSetDetails.microcode_revision`."""
    processor = cpu_disk_and_cgroups.read_processor(host)
    if isinstance(processor, Unknown) or isinstance(initrds, Unknown):
        return ""
    file = try_read(lambda: initrd.read_microcode_file(host, initrds, f"{processor.vendor}.bin"))
    revisions = file if isinstance(file, Unknown) else find_revisions(file, processor)
    if isinstance(revisions, Unknown):
        return ""
    return f"{processor.name} {'+'.join(map(hex, revisions)) or GONE}"
