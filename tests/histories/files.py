"""The files of one boot, in memory, and what the product's readers would make of them."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from hashlib import sha256
from typing import Final, TypeAlias

from trialboot.core.boot_set import BootSet
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.core.update.firmware_substitution import FirmwareSubstitution
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.modules_and_devices import Module, ModuleFile, ModuleTree

Folder: TypeAlias = Mapping[str, str]
"""Path -> content. That of a link is `LINK` and its target."""
LINK: Final = "-> "
PACKED: Final = ".zst"
_HIDDEN: Final = f"{LINK}/left-behind-by-trialboot"


@dataclass(frozen=True, kw_only=True, eq=False)
class Files:
    """A kernel with its drivers, the installed firmware, and an initrd."""

    kernel: int = 0
    drivers: Mapping[str, tuple[str, ...]]
    """The firmware names that each one asks for."""
    arguments: tuple[str, ...] = ()
    installed: Folder
    in_initrd: Folder
    early: frozenset[str] = frozenset()
    """The drivers in the initrd."""
    microcode: int = 0
    initrd: str = ""
    """What tells this initrd from another build of it."""

    @cached_property
    def detail(self) -> BootSetDetails:
        release, firmware = f"6.12.{self.kernel}", make_tree(self.installed)
        used = (ModuleFile(name=x, path=x, firmware=asked) for x, asked in self.drivers.items())
        return BootSetDetails(
            boot_set=BootSet(
                release=release,
                kernel=str(self.kernel),
                initrd=_hash(f"{self.initrd} {self.microcode}"),
                modules=release,
                firmware=hash_file_tree(firmware),
                command_line=" ".join(self.arguments),
            ),
            firmware=firmware,
            modules=ModuleTree(release=release, names=(), builtin=(), used=tuple(used)),
            options=(("FW_LOADER_COMPRESS", "y"), ("FW_LOADER_COMPRESS_ZSTD", "y")),
            microcode=(("GenuineIntel.bin", str(self.microcode)),),
            microcode_revision=f"06-55-07 {self.microcode:#x}",
            build="#1 SMP",
        )

    @cached_property
    def unpacked(self) -> tuple[tuple[str, str], ...]:
        packed = (x for x in self.installed.values() if x.endswith(PACKED) and LINK not in x)
        return tuple((_hash(x), _hash(x.removesuffix(PACKED))) for x in packed)

    @cached_property
    def loaded(self) -> tuple[Module, ...]:
        return tuple(Module(name=name, firmware=asked) for name, asked in self.drivers.items())

    def with_plan(self, plan: FirmwareSubstitution, source: "Files") -> "Files":
        """Return what the pin worker would keep."""
        old = {path: source.installed.get(path) for path in plan.files}
        old |= {path: source.in_initrd.get(copy) for path, copy in plan.from_initrd}
        installed = {path: each for path, each in {**self.installed, **old}.items() if each}
        archive = {x: installed.get(x, _HIDDEN) for x in sorted((*plan.files, *plan.linked))}
        return replace(
            self,
            installed=installed,
            in_initrd={**self.in_initrd, **archive},
            microcode=source.microcode if plan.microcode else self.microcode,
            initrd=f"{self.initrd} {archive} {plan.microcode}",
        )


def make_tree(folder: Folder) -> HashedFileTree:
    pairs = sorted(folder.items())
    return HashedFileTree(
        files=tuple((path, _hash(content)) for path, content in pairs),
        links=tuple((path, x.removeprefix(LINK)) for path, x in pairs if x.startswith(LINK)),
    )


def _hash(text: str) -> str:
    return sha256(text.encode()).hexdigest()


def find_paths(folder: Folder, name: str) -> list[str]:
    """Return the link, if any, and the file that a kernel opens, apart from the product."""
    for path in (name, f"{name}{PACKED}"):
        content = folder.get(path, "")
        paths = [path, content.removeprefix(LINK)] if content.startswith(LINK) else [path]
        if folder.get(paths[-1], _HIDDEN) != _HIDDEN:
            return paths
    return []


def read_firmware(folder: Folder, name: str) -> str:
    """Return the content that a driver gets for a name; empty if there is none."""
    return "".join(folder[path].removesuffix(PACKED) for path in find_paths(folder, name)[-1:])


def list_requested(files: Files) -> set[str]:
    """Return the installed contents that the drivers list, whether they load them or not."""
    names = (name for asked in files.drivers.values() for name in asked)
    return {read_firmware(files.installed, name) for name in names} - {""}
