"""Modules that are loaded, and those that a kernel's tree has for this host."""

import json
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.fakes.module_files import (
    PACK,
    SIGNATURE,
    depmod,
    elf64,
    install,
    load,
    missing,
    module,
    note,
    program,
)
from tests.unit.workers.debian_host import OLD
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.update.modules_and_devices import (
    Module,
    ModuleFile,
    ModulesForDevice,
    ModuleTree,
)
from trialboot.host.file_systems.hashes import is_kernel_module_path
from trialboot.host.host import Host
from trialboot.host.kernel.kmod import MAX_MODULE_BYTES
from trialboot.readers import modules

LOADED = """\
nf_tables 331776 29 nft_ct,nft_log, Live 0xffffffffc0a00000
bnx2 118784 0 - Live 0xffffffffc0900000 (OE)

ext4 999424 - - Live 0x0
"""

DEPENDENCIES = """\
kernel/drivers/net/bnx2.ko.xz:
kernel/net/nf-tables.ko.xz: kernel/net/nfnetlink.ko.xz
updates/dkms/nv.ko.zst:
kernel/plain.ko:
"""

ICE = module(
    "version=1.2.3",
    "firmware=intel/ice/ddp/ice.pkg",
    "firmware=a.bin",
    "firmware=a.bin",
    "alias=net-pf-16-proto-12",
    "alias=pci:v00008086d00001592sv*sd*bc*sc*i*",
    "srcversion=ABC",
    "parm=debug:netif level",  # codespell:ignore parm
    "parmtype=debug:int",
    build_id=b"\x01\xab",
    signature=SIGNATURE,
    code=b"\x90" * 4096,
)


def ice(path: str) -> ModuleFile:
    """Return the facts in the file ICE, at a path."""
    return ModuleFile(
        name="ice",
        path=path,
        version="1.2.3",
        srcversion="ABC",
        build_id="01ab",
        signed=True,
        firmware=("a.bin", "intel/ice/ddp/ice.pkg"),
        parameters=("debug",),
        protocols=("net-pf-16-proto-12",),
    )


def tree_of(
    root: Path, *names: str, cache: dict[str, str] | None = None, folder: str | None = None
) -> ModuleTree:
    """Read a tree whose drivers are of no interest."""
    found = modules.read_module_tree(
        Host(root=root), OLD, names, Unknown("not asked"), cache=cache, folder=folder
    )
    assert isinstance(found, ModuleTree)
    return found


# --- loaded modules ---------------------------------------------------------------------------


def test_proc_modules_refcounts_are_parsed_and_default_to_zero() -> None:
    used = {"nf_tables": (29, ("nft_ct", "nft_log")), "bnx2": (0, ()), "ext4": (0, ())}
    assert modules.parse_proc_modules(LOADED) == used
    odd = "a\nb 1\nc 1 x\nd 1 99999999999\ne 1 ²"
    assert modules.parse_proc_modules(odd) == dict.fromkeys("abcde", (0, ()))


@pytest.mark.parametrize("text", ["../../etc 1 0", "a 1 0\n.. 1 0", "/a 1 0", ". 1 0"])
def test_module_name_with_path_traversal_is_rejected(text: str) -> None:
    with pytest.raises(HostError, match=r"^/proc/modules: .* is not a module name$"):
        modules.parse_proc_modules(text)


def test_loaded_modules_include_sysfs_details_and_firmware(tmp_path: Path) -> None:
    install(tmp_path, OLD, {"kernel/ice.ko": ICE, "kernel/nf-tables.ko": module("license=GPL")})
    load(tmp_path, "nf_tables", 29, build_id=note(b"\x02"))
    load(
        tmp_path, "ice", 1, version=b"1.2\n", srcversion=b"ABC\n", build_id=note(b"\x01\xab")
    )  # fmt: skip
    load(tmp_path, "by_hand", build_id=note(b"\x03")[:15])
    assert modules.read_loaded_modules(Host(root=tmp_path), OLD) == (
        Module(name="by_hand"),
        Module(
            name="ice",
            firmware=("a.bin", "intel/ice/ddp/ice.pkg"),
            protocols=("net-pf-16-proto-12",),
            references=1,
            version="1.2",
            srcversion="ABC",
            build_id="01ab",
            path="kernel/ice.ko",
        ),
        Module(name="nf_tables", references=29, build_id="02", path="kernel/nf-tables.ko"),
    )


def test_damaged_module_file_makes_firmware_list_unknown(tmp_path: Path) -> None:
    install(tmp_path, OLD, {"kernel/ice.ko": ICE[:999]})
    load(tmp_path, "ice")
    found = modules.read_loaded_modules(Host(root=tmp_path), OLD)
    why = "it is cut short: the table of its sections is not whole"
    assert found == (Module(name="ice", firmware=Unknown(why), path="kernel/ice.ko"),)


@pytest.mark.parametrize(
    ("path", "build_id", "is_its_file"),
    [
        ("updates/dkms/nvidia-current.ko", b"\x01\xab", True),
        ("updates/dkms/nvidia-current.ko", b"\x02", False),
        ("kernel/drivers/nvidia-wmi.ko", b"\x01\xab", False),
    ],
)
def test_renamed_dkms_module_file_is_matched_by_build_id(
    tmp_path: Path, path: str, build_id: bytes, *, is_its_file: bool
) -> None:
    install(tmp_path, OLD, {path: ICE})
    load(tmp_path, "nvidia", build_id=note(build_id))
    found = modules.read_loaded_modules(Host(root=tmp_path), OLD)
    assert found == (Module(name="nvidia", build_id=build_id.hex(), path=path * is_its_file),)


def test_live_patch_module_is_detected_by_taint_flag(tmp_path: Path) -> None:
    install(tmp_path, OLD, {})
    load(tmp_path, "fix", taint=b"OEK\n")
    load(tmp_path, "zfs", taint=b"POE\n")
    found = modules.read_loaded_modules(Host(root=tmp_path), OLD)
    assert found == (Module(name="fix", is_live_patch=True), Module(name="zfs"))


def test_loaded_modules_are_unknown_without_proc_modules(tmp_path: Path) -> None:
    install(tmp_path, OLD, {})
    found = modules.read_loaded_modules(Host(root=tmp_path), OLD)
    assert found == Unknown("/proc/modules: No such file or directory")


# --- what a tree has --------------------------------------------------------------------------


def test_modules_dep_file_is_parsed_into_module_names_and_paths() -> None:
    assert modules.parse_modules_dep(DEPENDENCIES) == {
        "bnx2": "kernel/drivers/net/bnx2.ko.xz",
        "nf_tables": "kernel/net/nf-tables.ko.xz",
        "nv": "updates/dkms/nv.ko.zst",
        "plain": "kernel/plain.ko",
    }


@pytest.mark.parametrize(
    ("text", "line"),
    [("kernel/a.ko", 1), ("kernel/a.ko:\nkernel/b.k", 2), (":\n", 1), ("\n\x7fELF:\n", 2)],
)
def test_corrupt_modules_dep_is_rejected(text: str, line: int) -> None:
    with pytest.raises(HostError, match=f"^line {line} names no module: run depmod$"):
        modules.parse_modules_dep(text)


def test_modules_builtin_is_parsed_into_sorted_names() -> None:
    assert modules.parse_modules_builtin("kernel/net/x-y.ko\n\nkernel/fs/ext4/ext4.ko\n") == (
        "ext4",
        "x_y",
    )
    with pytest.raises(HostError, match=r"^line 2 names no module: "):
        modules.parse_modules_builtin("kernel/fs/ext4/ext4.ko\nkernel/ne")


def test_ko_files_count_as_modules_but_depmod_output_does_not() -> None:
    assert all(map(is_kernel_module_path, ("kernel/a.ko", "a.ko.xz", "a.ko.zst", "a.ko.gz")))
    assert not any(
        map(is_kernel_module_path, ("modules.dep", "modules.builtin.bin", "kernel/a.ko.sig"))
    )


def test_module_tree_has_details_only_for_modules_in_use(tmp_path: Path) -> None:
    files = {"kernel/ice.ko": ICE, "updates/b-b.ko": module("license=GPL"), "kernel/a.ko": b"?"}
    install(tmp_path, OLD, files, "kernel/fs/ext4.ko\n")
    assert tree_of(tmp_path, "ice", "b_b", "ext4", "gone") == ModuleTree(
        release=OLD,
        names=("a", "b_b", "ice"),
        builtin=("ext4",),
        used=(ModuleFile(name="b_b", path="updates/b-b.ko"), ice("kernel/ice.ko")),
        drivers=Unknown("not asked"),
    )


def test_module_tree_is_read_from_given_folder(tmp_path: Path) -> None:
    install(tmp_path, OLD, {"kernel/ice.ko": ICE})
    (tmp_path / "kept").mkdir()
    (tmp_path / "lib/modules" / OLD).rename(tmp_path / "kept/modules")
    assert tree_of(tmp_path, "ice", folder="/kept/modules").used == (ice("kernel/ice.ko"),)


@pytest.mark.parametrize("ending", [*PACK])
def test_module_details_are_identical_for_every_compression(tmp_path: Path, ending: str) -> None:
    if why := missing(ending):
        pytest.skip(why)
    path = f"kernel/ice{ending}"
    install(tmp_path, OLD, {path: PACK[ending](ICE)})
    assert tree_of(tmp_path, "ice") == ModuleTree(
        release=OLD,
        names=("ice",),
        builtin=(),
        used=(ice(path),),
        drivers=Unknown("not asked"),
    )


@pytest.mark.parametrize(
    ("path", "content", "why"),
    [
        ("kernel/ice.ko", b"", "it is not a little-endian ELF64 file"),
        ("kernel/ice.ko", PACK[".ko.xz"](ICE), "it is not a little-endian ELF64 file"),
        ("kernel/ice.ko", elf64({".text": b"x"}), "it has no section .modinfo"),
        (
            "kernel/ice.ko",
            elf64({".modinfo": b"", ".note.gnu.build-id": b"short"}),
            "its notes are cut short",
        ),
        ("kernel/ice.ko.xz", PACK[".ko.xz"](ICE)[:-1], "it cannot be unpacked: it is cut short"),
        ("kernel/ice.ko.gz", PACK[".ko.gz"](ICE)[:-1], "it cannot be unpacked: it is cut short"),
        ("kernel/ice.ko.zst", b"?", "it cannot be unpacked: it is not a complete zstd frame"),
    ],
)
def test_unparsable_module_file_is_reported_with_reason(
    tmp_path: Path, path: str, content: bytes, why: str
) -> None:
    install(tmp_path, OLD, {path: content, "kernel/good.ko": module("license=GPL")})
    found = tree_of(tmp_path, "ice", "good")
    assert found.used == (ModuleFile(name="good", path="kernel/good.ko"),)
    assert found.unread == (f"{path} of {OLD} is not understood: {why}",)


def test_fifo_or_oversized_module_file_is_reported_and_not_read(tmp_path: Path) -> None:
    tree = install(tmp_path, OLD, {f"kernel/{name}.ko": b"" for name in ("gone", "huge", "pipe")})
    for name in ("gone", "pipe"):
        (tree / f"kernel/{name}.ko").unlink()
    os.mkfifo(tree / "kernel/pipe.ko")
    os.truncate(tree / "kernel/huge.ko", MAX_MODULE_BYTES + 1)
    found = tree_of(tmp_path, "gone", "huge", "pipe")
    assert found.names == ("huge", "pipe"), "a package was half removed, and depmod did not run"
    assert found.unread == (
        f"kernel/huge.ko of {OLD} is not understood: it has more than 64 MiB",
        f"kernel/pipe.ko of {OLD} is not understood: it is not a regular file",
    )


@pytest.mark.parametrize("path", ["/etc/ice.ko", "../x/ice.ko", "kernel/../../ice.ko"])
def test_module_file_outside_module_tree_is_not_read(tmp_path: Path, path: str) -> None:
    tree = install(tmp_path, OLD, {})
    (tree / "modules.dep").write_text(f"{path}:\n")
    assert tree_of(tmp_path, "ice").unread == (
        f"{path} of {OLD} is not understood: it is outside the kernel's tree",
    )


TREE = f"/lib/modules/{OLD}"


@pytest.mark.parametrize(
    ("spoil", "why"),
    [
        (
            lambda tree: tree.rename(tree.with_name("away")),
            f"{OLD} has no modules: there is no {TREE}",
        ),
        (
            lambda tree: (tree / "modules.dep").unlink(),
            f"depmod has not run for {OLD}: there is no {TREE}/modules.dep",
        ),
        (
            lambda tree: (tree / "modules.dep").write_bytes(bytes(64)),
            f"{TREE}/modules.dep is damaged: it is not text",
        ),
        (
            lambda tree: os.truncate(tree / "modules.dep", MAX_MODULE_BYTES + 1),
            f"{TREE}/modules.dep: File too large",
        ),
        (
            lambda tree: (tree / "modules.dep").write_text("kernel/a."),
            f"{TREE}/modules.dep: line 1 names no module: run depmod",
        ),
        (
            lambda tree: (tree / "modules.builtin").write_text("kern"),
            f"{TREE}/modules.builtin: line 1 names no module: install the kernel's package again",
        ),
    ],
)
def test_missing_or_corrupt_module_tree_is_unknown(
    tmp_path: Path, spoil: Callable[[Path], object], why: str
) -> None:
    spoil(install(tmp_path, OLD, {"kernel/a.ko": b""}, "kernel/b.ko\n"))
    host = Host(root=tmp_path)
    assert modules.read_module_tree(host, OLD, (), ()) == Unknown(why)
    if "builtin" not in why:
        load(tmp_path, "a")
        assert modules.read_loaded_modules(host, OLD) == Unknown(why)


# --- what is remembered -----------------------------------------------------------------------


def test_module_details_are_cached_until_file_changes(tmp_path: Path) -> None:
    cache: dict[str, str] = {"8:1:2:3": "a hash of content.Cache"}
    tree = install(tmp_path, OLD, {"kernel/ice.ko.xz": PACK[".ko.xz"](ICE)})
    first = tree_of(tmp_path, "ice", cache=cache)
    (key,) = set(cache) - {"8:1:2:3"}
    assert key.startswith("module:")
    kept = json.loads(json.dumps({key: cache[key].replace("1.2.3", "remembered")}))
    assert tree_of(tmp_path, "ice", cache=kept).used[0].version == "remembered"
    (tree / "kernel/ice.ko.xz").write_bytes(PACK[".ko.xz"](ICE + b"longer"))
    assert tree_of(tmp_path, "ice", cache=kept).used[0].version == first.used[0].version


def test_hard_linked_module_files_share_one_cache_entry(tmp_path: Path) -> None:
    tree = install(tmp_path, OLD, {"kernel/ice.ko": ICE})
    os.link(tree / "kernel/ice.ko", tree / "kernel/twin.ko")
    (tree / "modules.dep").write_text("kernel/ice.ko:\nkernel/twin.ko:\n")
    cache: dict[str, str] = {}
    used = tree_of(tmp_path, "ice", "twin", cache=cache).used
    assert [(file.name, file.path) for file in used] == [
        ("ice", "kernel/ice.ko"),
        ("twin", "kernel/twin.ko"),
    ]
    assert len(cache) == 1


def test_unparsable_module_file_is_not_cached(tmp_path: Path) -> None:
    cache: dict[str, str] = {}
    install(tmp_path, OLD, {"kernel/ice.ko": b"?"})
    assert tree_of(tmp_path, "ice", cache=cache).unread
    assert not cache


@pytest.mark.parametrize(
    "noted",
    [
        "",
        "no JSON",
        "7",
        "null",
        "[]",
        "{}",
        '["", "", "", true, [], []]',
        '["", "", "", 1, [], [], []]',
        '["", "", 7, true, [], [], []]',
        '["", "", "", true, "ab", [], []]',
        '["", "", "", true, [], [], [7]]',
        "[" * 100_000,
    ],
)
def test_corrupt_cache_entry_is_replaced_by_rereading_module(tmp_path: Path, noted: str) -> None:
    cache: dict[str, str] = {}
    install(tmp_path, OLD, {"kernel/ice.ko": ICE})
    tree_of(tmp_path, "ice", cache=cache)
    (key,) = cache
    damaged = {key: noted}
    assert tree_of(tmp_path, "ice", cache=damaged).used == (ice("kernel/ice.ko"),)
    assert damaged == cache


# --- devices ----------------------------------------------------------------------------------


@pytest.mark.skipif(not program("depmod"), reason="depmod is not installed")
def test_drivers_are_looked_up_once_per_distinct_modalias(tmp_path: Path) -> None:
    files = {"kernel/ice.ko": module("alias=pci:v00008086d*"), "kernel/a.ko": module("alias=x")}
    install(tmp_path, OLD, files)
    depmod(tmp_path, OLD)
    aliases = ("pci:v00008086d00001592", "acpi:PNP0C0A:", "pci:v00008086d00001592")
    assert modules.read_module_tree(Host(root=tmp_path), OLD, (), aliases).drivers == (
        ModulesForDevice(alias="acpi:PNP0C0A:", modules=()),
        ModulesForDevice(alias="pci:v00008086d00001592", modules=("ice",)),
    )


def test_without_binary_index_drivers_are_unknown_but_modules_are_still_listed(
    tmp_path: Path,
) -> None:
    install(tmp_path, OLD, {"kernel/ice.ko": ICE})
    found = modules.read_module_tree(Host(root=tmp_path), OLD, (), ("x",))
    assert found.names == ("ice",)
    assert found.drivers == Unknown(
        f"drivers of {OLD}: modules.dep.bin cannot be read: No such file or directory"
    )


def device(root: Path, path: str, alias: str) -> None:
    place = root / "sys/devices" / path / "modalias"
    place.parent.mkdir(parents=True)
    place.write_text(alias)


def test_device_modaliases_are_collected_without_duplicates(tmp_path: Path) -> None:
    device(tmp_path, "pci0000:00/0000:00:02.0", "pci:v1\n")
    device(tmp_path, "pci0000:00/0000:00:02.0/virtio0", "virtio:d1\n")
    device(tmp_path, "pci0000:00/0000:00:03.0", "pci:v1\n")
    device(tmp_path, "pci0000:00/0000:00:03.0/net/eth0/ctlr_0/host1", "scsi:t-0x00\n")
    device(tmp_path, "system/cpu", "cpu:type:x86\n")
    device(tmp_path, "virtual/dmi/id", "\n")
    device(tmp_path, "pci0000:00/0000:00:02.0/power", "nobody asks here\n")
    device(tmp_path, "system/memory/memory0", "nor here\n")
    found = modules.read_modaliases(Host(root=tmp_path))
    assert found == ("cpu:type:x86", "pci:v1", "scsi:t-0x00", "virtio:d1")


def test_symlinks_in_sys_devices_are_not_followed(tmp_path: Path) -> None:
    device(tmp_path, "a", "a\n")
    (tmp_path / "sys/devices/a/subsystem").symlink_to(tmp_path / "sys/devices")
    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "elsewhere/modalias").write_text("not below\n")
    (tmp_path / "sys/devices/a/driver").symlink_to(tmp_path / "elsewhere")
    assert modules.read_modaliases(Host(root=tmp_path)) == ("a",)


def test_device_removed_during_scan_is_skipped(tmp_path: Path) -> None:
    device(tmp_path, "a", "a\n")
    (tmp_path / "sys/devices/b").mkdir()
    (tmp_path / "sys/devices/b/modalias").symlink_to("gone")
    assert modules.read_modaliases(Host(root=tmp_path)) == ("a",)


def test_unreadable_modalias_makes_result_unknown(tmp_path: Path) -> None:
    device(tmp_path, "a", "a\n")
    place = tmp_path / "sys/devices/a/modalias"
    place.unlink()
    place.symlink_to("modalias")
    why = f"{place}: Too many levels of symbolic links"
    assert modules.read_modaliases(Host(root=tmp_path)) == Unknown(why)


def test_missing_sys_devices_makes_modaliases_unknown(tmp_path: Path) -> None:
    found = modules.read_modaliases(Host(root=tmp_path))
    assert found == Unknown(f"{tmp_path}/sys/devices: No such file or directory")


def test_too_deeply_nested_sys_devices_makes_modaliases_unknown(tmp_path: Path) -> None:
    device(tmp_path, "a/" * 40, "x\n")
    found = modules.read_modaliases(Host(root=tmp_path))
    assert found.why.endswith("devices are nested too deeply")
