"""Firmware and modules that were replaced in place: what the kernel itself loads, early and late.

Where the known-good has the firmware compressed, the update brings it plain: the kernel looks for
the plain name in all its folders before it looks for a compressed one, so that a search path of
its own (`firmware_class.path`) brings the old bytes back only if they are unpacked.

This needs the toy driver, which tells which bytes it got, and whose module is not signed.
`test_real_driver_story.py` has bad firmware with a real one.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import stories
from tests.vm.image import Image
from tests.vm.node import Node, Say
from tests.vm.stories import TOYNIC_FIRMWARE

pytestmark = pytest.mark.vm

FOLDER = "/lib/firmware/toynic"
ADDED = f"{FOLDER}/added.bin"
OURS, REBUILT = "toynic: running firmware", "toynic: RUNNING firmware"
"""What the module says, and what says the same module with one string of it changed."""

PACK = {
    # The kernel's decompressor knows no other check.
    "xz": 'python3 -c \'import lzma, sys; p = sys.argv[1]; open(p + ".xz", "wb").write('
    'lzma.compress(open(p, "rb").read(), check=lzma.CHECK_CRC32))\' nic.bin',
    # From a file, so that the frame has its size: the kernel insists.
    "zst": "zstd -q nic.bin",
}
LOAD_EARLY = f"""\
set -e
cat > /etc/initramfs-tools/hooks/toynic << 'HOOK'
#!/bin/sh
[ "$1" = prereqs ] && exit 0
mkdir -p "$DESTDIR/usr/lib/firmware/toynic"
cp {FOLDER}/nic.bin* "$DESTDIR/usr/lib/firmware/toynic/"
HOOK
chmod 755 /etc/initramfs-tools/hooks/toynic
echo toynic >> /etc/initramfs-tools/modules
cd {FOLDER}
PACK
rm nic.bin
update-initramfs -u -k $(uname -r)
"""
"""The driver comes in the initrd; initramfs-tools 0.142 packs no compressed firmware by itself."""


@pytest.fixture
def node(image: Image, package: Path, tmp_path: Path, say: Say, form: str) -> Iterator[Node]:
    """A node with a card whose driver needs firmware."""
    disk = stories.nic_disk(image, package, say, LOAD_EARLY.replace("PACK", PACK[form]))
    with Node(image, tmp_path / "node", say, disk) as made:
        yield made


@pytest.mark.parametrize("form", PACK)
def test_rollback_loads_kept_firmware_and_modules_both_in_initrd_and_later(
    node: Node, form: str
) -> None:
    """S4b: a packed file is followed by a plain one, one is added, a module rebuilt in place."""
    module = f"/lib/modules/{node.good}/updates/toynic.ko"
    stories.boot_known_good(node)
    assert _says(node, OURS) == 1
    assert not _says(node, "bound the kept tree"), "nothing was changed yet"
    kept = node.sha256(module)
    _rebuild(node, module)
    node.write(ADDED, "added\n")
    stories.upgrade(node, "firmware-toynic=2.0")
    names = ["added.bin", "nic.bin", f"nic.bin.{form}"]
    assert node.exec(f"ls {FOLDER}").stdout.split() == names

    trial = stories.reboot_into_trial(node, node.good)
    assert not node.exec("ip -br link show toynic0", check=False).stdout
    stories.fall_back(node, trial)
    stories.recover(node)

    node.say(node.exec("dmesg | grep -e toynic -e trialboot").stdout)
    _assert_loads_the_old(node)
    node.say("early and late, firmware and module are those of the known-good")
    _assert_packages_have_their_trees(node, module, kept, names)
    _assert_kept_as_links(node)
    node.say("tried again: the packages' files were kept as links")
    _assert_keeps_on_vfat(node)
    node.say("a boot set is kept, verified and dropped on the ESP")


def _assert_loads_the_old(node: Node) -> None:
    # Early: what the kept initrd had. ...
    assert (_says(node, OURS), _says(node, REBUILT)) == (1, 0)
    assert node.read(TOYNIC_FIRMWARE).startswith("GOOD 1.0")
    assert _says(node, "bound the kept tree") == 2
    # ... Late: what the kernel gets if it asks for the module, and the module for its firmware.
    node.exec('modprobe -r toynic && "$(cat /proc/sys/kernel/modprobe)" -q -- toynic')
    assert node.read(TOYNIC_FIRMWARE).startswith("GOOD 1.0")
    assert (_says(node, OURS), _says(node, REBUILT)) == (2, 0)


def _assert_kept_as_links(node: Node) -> None:
    node.trialboot("retry")
    node.wait_state("the one-shot is set", lambda _: node.grubenv().get("next_entry"))
    good = node.trial()["known_good"]
    candidate = node.trial()["candidate"]["boot_set"]
    assert candidate["firmware"] != good["firmware"]
    names = f"/usr/lib/trialboot/kept/*/firmware/{FOLDER.rpartition('/')[2]}/added.bin"
    # The packages' own name, and the boot store's.
    assert node.exec(f"stat -c %h {names}").stdout.split() == ["2"]


def _assert_packages_have_their_trees(
    node: Node, module: str, kept: str, names: list[str]
) -> None:
    assert node.exec(f"ls {FOLDER}").stdout.split() == names
    assert node.read(f"{FOLDER}/nic.bin") == "BROKEN 2.0\n"
    assert node.read(ADDED) == "added\n"
    assert node.sha256(module) != kept
    mounts = node.read("/proc/self/mountinfo")
    assert "trialboot/kept" not in mounts, mounts


ON_VFAT = """\
from pathlib import Path
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.core.boot_set import BootSet
from trialboot.host.host import Host, utc_now
from trialboot.writers.boot_store import boot_sets

root = Path("/boot/efi/try")
host = Host(root=root, now=utc_now)
files = [root / "boot/vmlinuz", root / "boot/initrd.img"]
for path in files:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(path.name.encode() * 100_000)
kernel, initrd = map(file_sha256, files)
boot_set = BootSet(
    release="6", kernel=kernel, initrd=initrd, modules="", firmware="", command_line=""
)
sources = boot_sets.BootSetSources(kernel="/boot/vmlinuz", initrds=("/boot/initrd.img",))
for _ in range(2):
    boot_sets.keep_boot_set(host, boot_set, sources)
boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
kept = root / "boot/trialboot" / boot_set.fingerprint
assert sorted(p.name for p in kept.iterdir()) == ["initrd.img", "manifest.json", "vmlinuz"]
assert not (kept / "vmlinuz").samefile(files[0])
boot_sets.delete_boot_set(host, boot_set.fingerprint)
assert boot_sets.list_kept_fingerprints(host) == ()
assert not list(root.rglob(".*.draft"))
"""


def _assert_keeps_on_vfat(node: Node) -> None:
    """Keep where there are no links, no owners and no modes, as on the ESP of systemd-boot."""
    assert node.exec("stat -f -c %T /boot/efi").stdout == "msdos\n"
    node.write("/root/on_vfat.py", ON_VFAT)
    node.exec("python3 -I /root/on_vfat.py && rm -r /boot/efi/try")


def _rebuild(node: Node, module: str) -> None:
    """Have another module under the same name, as a rebuilt package of this release brings it."""
    code = (
        f"p = '{module}'; b = open(p, 'rb').read(); assert b.count(b'{OURS}') == 1; "
        f"open(p + '.dpkg-new', 'wb').write(b.replace(b'{OURS}', b'{REBUILT}'))"
    )
    node.exec(f'python3 -c "{code}" && mv {module}.dpkg-new {module}')


def _says(node: Node, words: str) -> int:
    return node.exec("dmesg").stdout.count(words)
