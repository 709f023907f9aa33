"""A node with something of every common CNI, and kernels that make its network again.

A virtual machine is the node: no machine that runs tests has a kernel with all of it.
"""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass
from pathlib import Path

from tests.vm import command, packages
from tests.vm.image import Image
from tests.vm.rehearsal import first_process
from tests.vm.rehearsing import kernel_of
from trialboot.core.record_codec import parse_record
from trialboot.features.rehearsal.guest.initramfs_files import InitramfsBuilder
from trialboot.features.rehearsal.guest.initramfs_image import GuestContents, write_initramfs
from trialboot.features.rehearsal.guest.modules import GuestModules, add_kernel_modules
from trialboot.features.rehearsal.guest.python import add_python_program
from trialboot.features.rehearsal.rules.virtual_machine import (
    GuestResults,
    GuestTestPlan,
    NetworkNeeds,
    VirtualMachineBoot,
    build_qemu_command,
    parse_guest_report,
)
from trialboot.host.host import Host, find_executable

_SECONDS = 300
_PACKAGES = (
    *("nftables", "libnftables1", "libjansson4", "libedit2", "libbsd0", "libmd0", "libtinfo6"),
    *("libgmp10", "libmnl0", "libnftnl11", "libpopt0"),
    *("ipset", "libipset13", "ipvsadm", "libnl-3-200", "libnl-genl-3-200"),
)
"""Not every machine that runs tests has these, and none needs them for itself."""
_PROGRAMS = (
    *("sh", "ip", "unshare", "iptables-nft"),
    *(f"{family}-{kind}-{verb}" for family in ("iptables", "ip6tables")
      for kind in ("nft", "legacy") for verb in ("save", "restore")),
)  # fmt: skip
_MODULES = ("overlay", "br_netfilter", "ip_vs_rr", "ip_vs_sh")


@dataclass(frozen=True)
class Kernel:
    """A kernel's file, and the folder with its modules."""

    release: str
    file: Path
    modules: Path

    def run(self, folder: Path, image: Path) -> str:
        """Boot it with an initramfs; give what came out of the second serial port."""
        host = Host()
        guest = VirtualMachineBoot(kernel=str(self.file), initrd=str(image))
        command = build_qemu_command(guest, str(folder), host.architecture)
        host.run_check(command, seconds=_SECONDS, most_bytes=4096, environment={})
        return (folder / "result").read_text() or (folder / "console").read_text()[-2000:]


def unpack_kernel(image: Image, series: str, folder: Path) -> Kernel:
    """Give a kernel with its modules, from the packages that the test machines install."""
    release = image.kernels[series]
    file = kernel_of(image, series, folder)
    modules = next(folder.glob(f"packages/**/lib/modules/{release}"))
    for hardware in (modules / "kernel/drivers").iterdir():  # a third of depmod's work
        if hardware.name != "net":
            shutil.rmtree(hardware)
    command.output("/usr/sbin/depmod", "-b", modules.parents[2], release, timeout=300)
    return Kernel(release=release, file=file, modules=modules)


def fetch_tools(folder: Path) -> dict[str, bytes]:
    """Give the files of tools that this machine may lack, by their path on a node."""
    root = folder / "tools"
    for package in packages.download(folder, *_PACKAGES):
        command.output("dpkg-deb", "-x", package, root)
    files = (path for path in root.rglob("*") if path.is_file() and "share" not in path.parts)
    return {f"/{path.relative_to(root)}": path.read_bytes() for path in files}


def read_node(kernel: Kernel, folder: Path, tools: dict[str, bytes]) -> NetworkNeeds:
    """Boot the node, and give what it needs by its own reading."""
    host = Host()
    files = InitramfsBuilder(host)
    for place in ("dev", "proc", "sys", "run", "tmp", "root", "var"):
        files.add_folder(place)
    files.add_device("dev/console", 5, 1)
    files.add_device("dev/urandom", 1, 9)
    add_python_program(files, host, first_process.__name__)
    files.add_host_library("libgcc_s.so.1")
    files.add_file(first_process.SCRIPT, Path(__file__).with_name("node.sh").read_bytes())
    for path, content in tools.items():
        files.add_file(path, content, 0o755)
    files.add_host_files(["/etc/protocols", *(find_executable(host, name) for name in _PROGRAMS)])
    files.add_host_files(
        map(str, Path("/usr/lib", host.architecture.libraries, "xtables").iterdir())
    )
    add_kernel_modules(
        files, host, GuestModules(release=kernel.release, folder=str(kernel.modules)), _MODULES
    )
    image = folder / "node.cpio"
    image.write_bytes(files.pack_archive())
    said = kernel.run(folder, image)
    assert said.startswith("["), said
    trouble, needs = json.loads(said.splitlines()[0])
    assert not trouble, trouble
    return parse_record(NetworkNeeds, needs)


def replay(
    kernel: Kernel, folder: Path, tools: dict[str, bytes], needs: NetworkNeeds
) -> GuestResults:
    """Make a node's network again under a kernel."""
    image = folder / "guest.cpio"
    plan = GuestTestPlan(nonce="7", seconds=60, modules=needs.modules, steps=needs.steps)
    tree = GuestModules(release=kernel.release, folder=str(kernel.modules))
    contents = GuestContents(plan=plan, files=tools, taken=needs.programs, modules=tree)
    write_initramfs(Host(), str(image), contents)
    said = kernel.run(folder, image)
    report = parse_guest_report(said, plan.nonce)
    assert isinstance(report, GuestResults), said
    return report
