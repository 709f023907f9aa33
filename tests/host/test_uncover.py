"""The boot of a known-good from its second initrd to the unmounting, with real mounts and kmod.

The kernel's two settings are files of the test: the real ones belong to the whole machine.
"""

import lzma
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import pytest

from tests.fakes import module_files
from tests.fakes.folder import write
from tests.host.conftest import Inside, sh
from tests.unit.packaging.scripts import ROOT, with_places, write_program
from trialboot.core.formats.cpio_archive import (
    HEADER,
    CpioMember,
    decode_member_name,
    parse_member_header,
)

pytestmark = pytest.mark.host

_T = TypeVar("_T")
RELEASE = os.uname().release
KEPT = "usr/lib/trialboot/kept/ab"
TREE = f"lib/modules/{RELEASE}"
STATE = Path("/run/trialboot")
LATE = f"{STATE}/late"
MODPROBE = module_files.program("modprobe")
PACK: dict[str, Callable[[bytes], bytes]] = {
    "": bytes,
    ".xz": lzma.compress,
    ".zst": module_files.PACK[".ko.zst"],
}


class Node:
    """A root with a loaded driver, whose firmware and modules are kept by `keep`."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.second = (ROOT / "packaging/node/initramfs/scripts/trialboot").read_text()
        driver = module_files.module("name=nic", "firmware=nic/fw.bin", "firmware=nic/phy-*.bin")
        files = {"kernel/nic.ko": driver, "kernel/vxlan.ko": module_files.module("name=vxlan")}
        module_files.install(root, RELEASE, files)
        module_files.depmod(root, RELEASE)
        module_files.load(root, "nic")
        write(root, "firmware_path", "\n")
        write(root, "modprobe_path", f"{MODPROBE}\n")
        words = f"trialboot.firmware=/{KEPT}/firmware trialboot.modules=/{KEPT}/modules/{RELEASE}"
        write(root, "initrd_cmdline", f"ro {words}\n")
        write(root, "proc/cmdline", f"ro {words.replace('=/', f'={root}/')}\n")
        (root / "proc/self").symlink_to("/proc/self")
        (root / "bin").mkdir()
        modinfo = module_files.program("modinfo")
        write_program(root / "bin/modinfo", f'exec {modinfo} -b {root} "$@"')
        write_program(root / "bin/udevadm", "")
        write_program(root / "bin/package-hook", f'echo "$*" >{root}/{TREE}/hook')
        self.install("lib/firmware/other.bin", b"good")

    def install(self, name: str, content: bytes) -> None:
        """Replace a file as a package manager does."""
        place = self.root / name
        place.parent.mkdir(parents=True, exist_ok=True)
        place.unlink(missing_ok=True)
        place.write_bytes(PACK.get(place.suffix, bytes)(content))

    def keep(self) -> None:
        sh(f"mkdir -p {self.root}/{KEPT}\ncp -al {self.root}/lib/. {self.root}/{KEPT}")

    def boot(self, inside: Inside, then: Callable[[], _T]) -> _T:
        """Run the second initrd's script, then `uncover`; return what `then` finds."""
        root = self.root
        write(root, "second", self.second)
        script = with_places(
            "packaging/node/boot/uncover",
            lib=root / "lib",
            proc=root / "proc",
            firmware_path=root / "firmware_path",
            modprobe_path=root / "modprobe_path",
            selinux=root / "selinux",
            package_hook=root / "bin/package-hook",
            PATH=f"{root}/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        )
        write(root, "uncover", script)

        def run() -> _T:
            sh(
                f"""
                mount --bind {root}/initrd_cmdline /proc/cmdline
                mount --bind /dev/null /dev/kmsg
                mount -t tmpfs -o noexec tmpfs /run
                mount --make-rshared /
                rootmnt={root} dash {root}/second
                ls {STATE}/kept-*-mounted
                setsid -w dash {root}/uncover
                """
            )
            mounts = Path("/proc/self/mountinfo").read_text(encoding="utf-8")
            assert f"{root}/lib" not in mounts
            assert not [*STATE.glob("*-mounted"), *STATE.glob("packaged-*")]
            return then()

        found: _T = inside(run)
        return found

    def loads(self, name: str) -> bytes:
        """Return the firmware that the kernel finds (_request_firmware, fw_path[])."""
        first = (self.root / "firmware_path").read_text().strip()
        below = (f"updates/{RELEASE}", "updates", RELEASE, "")
        folders = [*filter(None, [first]), *(f"{self.root}/lib/firmware/{b}" for b in below)]
        for suffix, reader in (("", "cat"), (".zst", "zstdcat"), (".xz", "xzcat")):
            for folder in folders:
                if Path(file := f"{folder}/{name}{suffix}").is_file():
                    return subprocess.check_output([reader, "--", os.path.realpath(file)])
        return b""

    def requests(self, name: str) -> str:
        """Return the file that the kernel's modprobe would load, or why there is none."""
        modprobe = (self.root / "modprobe_path").read_text().strip()
        done = subprocess.run(
            [modprobe, "--show-depends", "--", name], capture_output=True, text=True, check=False
        )
        return os.path.realpath(done.stdout.split()[1]) if done.stdout else done.stderr


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def left() -> list[str]:
    return sorted(path.name for path in STATE.glob("*-left"))


def script_of_release_0_2() -> str:
    (second,) = (ROOT / "tests/unit/released/records/0.2.0").rglob("firmware.cpio")
    raw, at = second.read_bytes(), 0
    while isinstance(member := parse_member_header(raw[at : at + HEADER], at), CpioMember):
        if (
            decode_member_name(raw[member.name_at : member.name_at + member.name_size])
            == "scripts/trialboot"
        ):
            return raw[member.content_at : member.content_at + member.size].decode()
        at = member.next_offset
    raise AssertionError(second)


@pytest.mark.parametrize("is_released", [False, True], ids=["today", "kept by 0.2.0"])
@pytest.mark.parametrize("prefix", ["", "unshare --mount"], ids=["on the node", "from a pod"])
def test_dpkg_overwrites_installed_files_but_not_their_kept_copies(
    inside: Inside, node: Node, prefix: str, *, is_released: bool
) -> None:
    root, names = node.root, ("firmware/nic/fw.bin", f"modules/{RELEASE}/updates/own.ko")
    node.second = script_of_release_0_2() if is_released else node.second
    for name in names:
        node.install(f"lib/{name}", b"good")
    node.keep()
    for name in names:
        node.install(f"lib/{name}", b"bad")
        node.install(f"package/lib/{name}", b"mended")
    fields = "Package: toy\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n"
    write(root, "package/DEBIAN/control", fields)
    write(root, "var/lib/dpkg/status", "")
    sh(f"chmod -R u=rwX,go=rX {root}/package\ndpkg-deb -Znone -b {root}/package {root}/toy.deb")
    dpkg = f"PATH=$PATH:/usr/sbin {prefix} dpkg --root={root} --log=/dev/null -i {root}/toy.deb"

    def install() -> list[str]:
        sh(dpkg)
        return [(root / tree / name).read_text() for tree in ("lib", KEPT) for name in names]

    assert node.boot(inside, install) == ["mended", "mended", "good", "good"]


@pytest.mark.parametrize(
    ("kept", "packaged"),
    [
        ("nic/fw.bin", "nic/fw.bin"),
        ("nic/fw.bin", "nic/fw.bin.zst"),
        ("nic/fw.bin", "gone"),
        ("nic/fw.bin.zst", "nic/fw.bin.zst"),
        ("nic/fw.bin.zst", "nic/fw.bin"),
        ("nic/fw.bin.xz", "nic/fw.bin.zst"),
        ("nic/fw.bin.xz", "updates/nic/fw.bin"),
        (f"updates/{RELEASE}/nic/fw.bin", "nic/fw.bin"),
        ("nic/phy-7.bin.zst", "nic/phy-7.bin.zst"),
    ],
)
def test_firmware_requested_after_unmount_is_loaded_from_kept_copy(
    inside: Inside, node: Node, kept: str, packaged: str
) -> None:
    node.install(f"lib/firmware/{kept}", b"good")
    node.keep()
    (node.root / "lib/firmware" / kept).unlink()
    node.install(f"lib/firmware/{packaged}", b"bad")
    name = "nic/phy-7.bin" if "phy" in kept else "nic/fw.bin"
    assert node.boot(inside, lambda: (node.loads(name), left())) == (b"good", [])


@pytest.mark.parametrize("is_absolute", [False, True])
def test_symlinked_firmware_is_loaded_from_kept_copy(
    inside: Inside, node: Node, *, is_absolute: bool
) -> None:
    node.install("lib/firmware/nic/1.bin", b"good")
    folder = node.root / "lib/firmware/nic"
    (folder / "fw.bin").symlink_to(folder / "1.bin" if is_absolute else "1.bin")
    node.keep()
    node.install("lib/firmware/nic/1.bin", b"bad")
    assert node.boot(inside, lambda: node.loads("nic/fw.bin")) == b"good"


def test_firmware_of_built_in_driver_is_loaded_from_kept_copy(inside: Inside, node: Node) -> None:
    write(node.root, f"{TREE}/modules.builtin.modinfo", "a.license=GPL\0a.firmware=other.bin\0")
    node.keep()
    node.install("lib/firmware/other.bin", b"bad")
    assert node.boot(inside, lambda: node.loads("other.bin")) == b"good"


def test_firmware_and_modprobe_paths_are_untouched_if_kept_files_match(
    inside: Inside, node: Node
) -> None:
    node.install("lib/firmware/nic/fw.bin", b"good")
    node.keep()
    node.install("lib/firmware/nic/fw.bin", b"good")
    node.install("lib/firmware/other.bin", b"new")
    assert node.boot(inside, lambda: [*STATE.iterdir()]) == [STATE / "second-initrd-ran"]
    assert (node.root / "firmware_path").read_text() == "\n"
    assert (node.root / "modprobe_path").read_text() == f"{MODPROBE}\n"


def test_custom_firmware_search_path_is_left_unchanged_and_reported(
    inside: Inside, node: Node
) -> None:
    node.install("lib/firmware/nic/fw.bin", b"good")
    node.keep()
    node.install("lib/firmware/nic/fw.bin", b"bad")
    write(node.root, "firmware_path", "/opt/firmware\n")
    assert node.boot(inside, left) == ["kept-firmware-left"]
    assert (node.root / "firmware_path").read_text() == "/opt/firmware\n"


def test_corrupt_compressed_kept_firmware_is_reported(inside: Inside, node: Node) -> None:
    write(node.root, "lib/firmware/nic/fw.bin.xz", "not xz")
    node.keep()
    node.install("lib/firmware/nic/fw.bin", b"new")
    found = node.boot(inside, lambda: (node.loads("nic/fw.bin"), left()))
    assert found == (b"new", ["kept-firmware-left"])


def test_module_autoloading_prefers_kept_modules_over_installed_ones(
    inside: Inside, node: Node
) -> None:
    node.keep()
    node.install(f"{TREE}/kernel/vxlan.ko", module_files.module("name=vxlan", "version=2"))
    node.install(f"{TREE}/kernel/added.ko", module_files.module("name=added"))
    module_files.depmod(node.root, RELEASE)
    # The last -d counts, so this is modprobe with the test's root as its default.
    own = write_program(node.root / "bin/modprobe", f'exec {MODPROBE} -d {node.root} "$@"')
    write(node.root, "modprobe_path", f"{own}\n")
    assert node.boot(inside, lambda: [node.requests(name) for name in ("vxlan", "added")]) == [
        f"{node.root}/{KEPT}/modules/{RELEASE}/kernel/vxlan.ko",
        f"{node.root}/{TREE}/kernel/added.ko",
    ]
    assert (node.root / TREE / "hook").read_text() == f"restore ab {RELEASE}\n"


@pytest.mark.parametrize(
    ("file", "text", "flags"),
    [("modprobe_path", "\n", []), ("selinux", "1", ["kept-modules-left"])],
    ids=["switched off", "SELinux"],
)
def test_modprobe_path_is_unchanged_if_autoloading_is_off_or_selinux_is_on(
    inside: Inside, node: Node, file: str, text: str, flags: list[str]
) -> None:
    node.keep()
    shutil.rmtree(node.root / TREE)
    write(node.root, file, text)
    assert node.boot(inside, left) == flags
    assert LATE not in (node.root / "modprobe_path").read_text()


def test_kept_trees_are_unmounted_on_sigterm(inside: Inside, node: Node) -> None:
    node.keep()
    node.install("lib/firmware/other.bin", b"new")
    # As systemd does: a signal to all processes, here those of the session that `boot` made.
    write_program(node.root / "bin/udevadm", "kill -TERM 0")
    assert node.boot(inside, (node.root / "lib/firmware/other.bin").read_text) == "new"
