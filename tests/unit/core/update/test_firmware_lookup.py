"""Which file a kernel reads for a name of firmware, through the links that distributions make."""

import pytest

from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.firmware_lookup import FirmwareFiles

FILES = ("a.bin", "b-2.bin.xz", "nvidia/ga102/gsp/boot.bin.xz", "updates/6.1/c.bin", "c.bin")
LINKS = {
    "b.bin.xz": "b-2.bin.xz",
    "nvidia/ad102": "ga102",
    "nvidia/ad103/gsp": "../ad102/gsp",
    "old/a.bin": "/lib/firmware/a.bin",
    "gone.bin": "nowhere.bin",
    "loop": "loop",
    "regulatory.db": "/etc/alternatives/regulatory.db",
    "above": "../../x",
}


@pytest.mark.parametrize(
    ("name", "found"),
    [
        ("a.bin", ("a.bin",)),
        ("c.bin", ("updates/6.1/c.bin",)),
        ("b.bin", ("b.bin.xz", "b-2.bin.xz")),
        ("nvidia/ad102/gsp/boot.bin", ("nvidia/ad102", "nvidia/ga102/gsp/boot.bin.xz")),
        (
            "nvidia/ad103/gsp/boot.bin",
            ("nvidia/ad103/gsp", "nvidia/ad102", "nvidia/ga102/gsp/boot.bin.xz"),
        ),
        ("nvidia/ad102/gsp/other.bin", ()),
        ("old/a.bin", ("old/a.bin", "a.bin")),
        ("gone.bin", ()),
        ("loop", ()),
        ("regulatory.db", ("regulatory.db",)),
        ("above/y", ("above",)),
        ("nowhere", ()),
    ],
)
def test_firmware_symlinks_are_resolved_as_in_kernel(name: str, found: tuple[str, ...]) -> None:
    files = tuple((path, "1") for path in sorted((*FILES, *LINKS)))
    tree = HashedFileTree(files=files, links=tuple(LINKS.items()))
    assert FirmwareFiles(tree, "6.1", ("", ".zst", ".xz")).resolve_firmware_name(name) == found


WIDE = {
    "mrvl/*": ("mrvl/a.bin", "mrvl/b.bin.xz", "mrvl/c.bin", "mrvl/sd/real.bin"),
    "mrvl/?.bin": ("mrvl/a.bin", "mrvl/b.bin.xz", "mrvl/c.bin", "mrvl/sd/real.bin"),
    "mrvl/[ab].bin": ("mrvl/a.bin", "mrvl/b.bin.xz"),
    "*/sd/*.bin": ("mrvl/sd/real.bin",),
    "iwlwifi-*.ucode": ("iwlwifi-a-1.ucode.xz", "updates/iwlwifi-b-2.ucode"),
    "nvidia/ad102/gsp/*": ("nvidia/ad102", "nvidia/ga102/gsp/boot.bin.xz"),
    "old/*": ("old",),
    "*.sec": (),
    "loop/*": (),
    "none/*": (),
}
"""A name with wildcards -> what is read for it: no file that another one shadows."""


@pytest.mark.parametrize(("name", "found"), WIDE.items(), ids=WIDE)
def test_wildcard_name_expands_to_all_loadable_matches(name: str, found: tuple[str, ...]) -> None:
    files = (
        *("mrvl/a.bin", "mrvl/b.bin.xz", "mrvl/sd/real.bin", "mrvl/packed.bin.zst"),
        *("iwlwifi-a-1.ucode.xz", "iwlwifi-b-2.ucode.xz", "updates/iwlwifi-b-2.ucode"),
        "nvidia/ga102/gsp/boot.bin.xz",
    )
    links = {
        "mrvl/c.bin": "sd/real.bin",
        "nvidia/ad102": "ga102",
        "old": "/opt/firmware",
        "loop": "loop",
    }
    tree = HashedFileTree(
        files=tuple((path, "1") for path in sorted((*files, *links))), links=tuple(links.items())
    )
    # This kernel reads no .zst.
    assert FirmwareFiles(tree, "6.1", ("", ".xz")).resolve_firmware_name(name) == found
