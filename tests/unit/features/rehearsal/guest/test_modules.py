"""A guest gets the modules that are named, what they need, and what its kernel may call for."""

from pathlib import Path

from tests.fakes.folder import folder_host
from trialboot.core.formats.cpio_archive import (
    HEADER,
    CpioMember,
    decode_member_name,
    parse_member_header,
)
from trialboot.features.rehearsal.guest.initramfs_files import InitramfsBuilder
from trialboot.features.rehearsal.guest.modules import GuestModules, add_kernel_modules

DEPENDENCIES = """\
kernel/drivers/net/vxlan/vxlan.ko: kernel/net/ipv4/udp_tunnel.ko
kernel/net/ipv4/udp_tunnel.ko:
kernel/drivers/net/dummy.ko:
kernel/drivers/net/ethernet/card.ko: kernel/lib/mdio.ko
kernel/lib/mdio.ko:
kernel/fs/overlayfs/overlay.ko: kernel/lib/needed.ko
kernel/lib/needed.ko:
updates/dkms/my-own.ko:
"""


def _names(archive: bytes) -> set[str]:
    names, at = set(), 0
    while isinstance(member := parse_member_header(archive[at : at + HEADER], at), CpioMember):
        names.add(decode_member_name(archive[member.name_at : member.name_at + member.name_size]))
        at = member.next_offset
    return names


def _files(root: Path) -> set[str]:
    """Lay down a kept tree on a host whose /lib is a link, and return what a guest gets of it."""
    tree = root / "kept/modules"
    for line in DEPENDENCIES.splitlines():
        place = tree / line.partition(":")[0]
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_bytes(b"module")
    (tree / "modules.dep").write_text(DEPENDENCIES)
    (root / "usr/lib").mkdir(parents=True)
    (root / "lib").symlink_to("usr/lib")
    host = folder_host(root)
    files = InitramfsBuilder(host)
    add_kernel_modules(
        files,
        host,
        GuestModules(release="7.2", folder="/kept/modules"),
        ["overlay", "my_own", "none"],
    )
    return _names(files.pack_archive())


def test_modules_and_dependencies_are_packed_under_lib_modules(tmp_path: Path) -> None:
    names = _files(tmp_path)
    assert "lib" in names
    assert {name.removeprefix("usr/lib/modules/7.2/") for name in names if ".ko" in name} == {
        "kernel/drivers/net/vxlan/vxlan.ko",
        "kernel/net/ipv4/udp_tunnel.ko",
        "kernel/drivers/net/dummy.ko",
        "kernel/fs/overlayfs/overlay.ko",
        "kernel/lib/needed.ko",
        "updates/dkms/my-own.ko",
    }
