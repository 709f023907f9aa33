"""Any file of a UEFI host spoiled: a typed answer, and nothing written that is somebody else's."""

import os
import shutil
import tempfile
from collections.abc import Callable
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path

from hypothesis import given, settings
from hypothesis import strategies as st

from tests.fakes.folder import folder_host
from tests.unit.loaders.asked import against
from tests.unit.loaders.efi_host import Firmware, arm, boot_next_node
from tests.unit.loaders.host_folder import OLD, SIMPLE
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import Menu
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import read_menu
from trialboot.readers.uefi_boot_next import describe_efi_boot_next

VARIABLES = "sys/firmware/efi/efivars"
ESP = "boot/efi/EFI"
PLACES = (
    *(Firmware(Path()).file(name) for name in ("BootNext", "BootOrder", "BootCurrent")),
    *(Firmware(Path()).file(name) for name in ("Boot0000", "Boot0001", "Boot0003", "Boot000a")),
    *(Path(f"{ESP}/trialboot/{name}") for name in ("trial.env", "shimx64.efi", "grubx64.efi")),
    *(Path(f"{ESP}/debian/{name}") for name in ("shimx64.efi", "grubx64.efi")),
    *(Path(name) for name in ("boot/grub/grubenv", "boot/grub/grub.cfg", "run/udev/data/b8:1")),
    Path("proc/self/mountinfo"),
)


@lru_cache(maxsize=1)
def good():
    """Make an armed host once: the candidate is booted once through BootNext."""
    root = Path(tempfile.mkdtemp(prefix="efi-host-")) / "root"
    root.mkdir()
    node, _ = boot_next_node(root)
    arm(node)
    return root


@contextmanager
def spoiled(place, raw):
    with tempfile.TemporaryDirectory(prefix="host-") as folder:
        root = Path(folder) / "root"
        shutil.copytree(good(), root, symlinks=True)
        (root / place).unlink()
        if raw is not None:
            (root / place).write_bytes(raw)
        yield root


def foreign(root):
    """Return what is not ours: other entries of the firmware, other programs of the ESP."""
    ours = (f"{VARIABLES}/BootNext", f"{VARIABLES}/Boot0003", f"{ESP}/trialboot")
    found = {}
    for top in (VARIABLES, "boot/efi"):
        for path in (root / top).rglob("*"):
            name = str(path.relative_to(root))
            if path.is_file() and not name.startswith(ours):
                found[name] = without_ours(name, path.read_bytes())
    return found


def without_ours(name, raw):
    """Return BootOrder without our entry, which trialboot removes from it."""
    numbers = [raw[at : at + 2] for at in range(4, len(raw), 2)]
    return b"".join(n for n in numbers if n != b"\3\0") if "BootOrder" in name else raw


def cut(raw, at):
    return raw[: at % (len(raw) + 1)]


def turned(raw, at):
    changed = bytearray(raw or b"x")
    changed[at % len(changed)] ^= 1 + at % 255
    return bytes(changed)


def gone(_, __):
    return None


def huge(raw, _):
    return raw * 300


def random(_, at):
    return os.urandom(at % 2000)


Harm = Callable[[bytes, int], bytes | None]
HARMS: tuple[Harm, ...] = (cut, turned, gone, huge, random)


@settings(max_examples=150, deadline=None)
@given(place=st.sampled_from(PLACES), harm=st.sampled_from(HARMS), at=st.integers(0, 1 << 20))
def test_corrupt_file_causes_no_crash_and_no_write_to_foreign_files(place, harm, at):
    raw = harm((good() / place).read_bytes(), at)
    with spoiled(place, raw) as root:
        grub = Grub(folder_host(root))
        assert isinstance(read_menu(grub.host), Menu | Unknown)
        assert isinstance(describe_efi_boot_next(grub.host), str | Unknown)
        assert all(against(grub, SIMPLE))
        before = foreign(root)
        with suppress(LoaderError):
            grub.boot_once(OLD)
        with suppress(LoaderError):
            grub.clear_one_shot()
        assert foreign(root) == before
