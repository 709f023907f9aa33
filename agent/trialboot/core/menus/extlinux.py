"""Parses extlinux.conf as U-Boot does, which uses it to boot Linux on many boards.

U-Boot's boot/pxe_utils.c: the last `default` counts, then the label with `menu default`, then the
first one. EXTLINUX itself reads the same file on PCs.
"""

import posixpath
from collections.abc import Iterator
from typing import Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.menus.menu import Menu, MenuEntry

EXTLINUX: Final = "U-Boot or EXTLINUX (extlinux.conf)"
_DEFAULTS: Final = frozenset({"default", "ontimeout"})
_KERNELS: Final = frozenset({"linux", "kernel"})
_DEVICETREES: Final = frozenset({"fdt", "devicetree"})


def parse_extlinux(text: str, place: str) -> Menu | Unknown:
    """Return the menu of a file; `place` is its folder, where relative paths begin."""
    default, marked = "", ""
    labels: list[tuple[str, dict[str, str]]] = []
    for key, value in _iter_key_values(text):
        if key == "include":
            return Unknown(f"it includes another file, which is not read yet: {value}")
        if key == "label":
            labels.append((value, {}))
        elif key in _DEFAULTS:
            default = value
        elif labels and (key, value.lower()) == ("menu", "default"):
            marked = marked or labels[-1][0]
        elif labels:
            labels[-1][1][_canonical_key(key, value)] = value
    entries = (_build_entry(n, name, words, place) for n, (name, words) in enumerate(labels))
    return Menu(
        entries=tuple(entries),
        default_spec=default or marked,
        loader=EXTLINUX,
        untried="it has a default, and nothing that boots another entry once",
    )


def _iter_key_values(text: str) -> Iterator[tuple[str, str]]:
    """Yield the key of each line in lower case, and what follows it."""
    for line in text.splitlines():
        key, *rest = line.split(maxsplit=1) or ["#"]
        if not key.startswith("#"):
            yield key.lower(), "".join(rest).strip()


def _canonical_key(key: str, value: str) -> str:
    """Return the canonical name of a key; `menu label` becomes `title`."""
    if key == "menu" and value.lower().startswith("label "):
        return "title"
    if key in _KERNELS:
        return "linux"
    return "fdt" if key in _DEVICETREES else key


def _build_entry(number: int, name: str, words: dict[str, str], place: str) -> MenuEntry:
    kernel, _, configuration = words.get("linux", "").partition("#")  # of a FIT image
    uncertainty = f"it starts a part of a FIT image, which is not read yet: {configuration}"
    return MenuEntry(
        id=EntryId(name),
        title=words.get("title", "").partition(" ")[2].strip() or name,
        place=(number,),
        kernel=_resolve_path(kernel, place),
        initrds=tuple(
            _resolve_path(file, place) for file in words.get("initrd", "").split(",") if file
        ),
        devicetree=_resolve_path(words.get("fdt", ""), place),
        arguments=words.get("append", ""),
        uncertainty=uncertainty if configuration else "",
    )


def _resolve_path(path: str, place: str) -> str:
    return posixpath.normpath(posixpath.join(place, path)) if path else ""
