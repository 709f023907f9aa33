"""Reads and writes the manifest of a kept boot set, which is written after its other files."""

import json
from dataclasses import asdict, dataclass
from datetime import datetime
from pathlib import Path
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.host.files import write_durably

NAME: Final = "manifest.json"
_FORMAT: Final = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class KeptBootSet:
    """A kept boot set and its parts; a part that it does not have is empty."""

    boot_set: BootSet
    initrds: tuple[str, ...]
    """SHA-256 of each of its own initrds, in the order of loading."""
    second: str
    """SHA-256 of the second initrd, which mounts the kept trees."""
    firmware: bool
    """Whether its firmware tree is kept."""
    modules: str
    """The release whose module tree is kept. Older versions kept none: then it is empty."""
    module_files: str = ""
    """The `hash_file_tree` of the kept modules, if it differs from the boot set's: older versions
    kept links, and their modules were added since."""
    hmac: str = ""
    """SHA-256 of the kernel's HMAC file, which is kept in FIPS mode."""


def read(folder: Path) -> KeptBootSet:
    """Return the manifest of a kept boot set. Raises `OSError`; `ValueError` if invalid."""
    values = json.loads((folder / NAME).read_text(encoding="utf-8"))
    if not isinstance(values, dict) or values.get("format") != _FORMAT:
        raise ValueError(f"not a manifest of format {_FORMAT}")
    try:
        boot_set = BootSet(**values["boot_set"])
        second = values["second_initrd"]
        # Older versions kept one initrd at most, and did not list it. Their second initrd was only
        # for firmware.
        only = [boot_set.initrd] if boot_set.initrd else []
        return KeptBootSet(
            boot_set=boot_set,
            initrds=tuple(values.get("initrds", only)),
            second=second,
            firmware=bool(values.get("firmware", second)),
            modules=values.get("modules", ""),
            module_files=values.get("module_files", ""),
            hmac=values.get("hmac", ""),
        )
    except (KeyError, TypeError) as error:
        raise ValueError(f"it is incomplete: {error}") from error


def write(folder: Path, manifest: KeptBootSet, kept_at: datetime) -> None:
    """Write the manifest durably. Raises `OSError`."""
    values = {
        "format": _FORMAT,
        "boot_set": {
            name: value
            for name, value in asdict(manifest.boot_set).items()
            if value or name not in BootSet.LEFT_OUT
        },
        "initrds": manifest.initrds,
        "second_initrd": manifest.second,
        "firmware": manifest.firmware,
        "modules": manifest.modules,
        "module_files": manifest.module_files,
        "hmac": manifest.hmac,
        "kept_at": kept_at.isoformat(timespec="seconds"),
    }
    text = json.dumps(values, indent=2, sort_keys=True) + "\n"
    write_durably(folder / NAME, text.encode(), mode=0o644)
