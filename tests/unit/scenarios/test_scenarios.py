"""What `trialboot next --now` says on whole nodes, one story each: the text is held word by word.

The texts lie beside this file. `make renew` writes them anew: read the difference as a tired
administrator would before it is committed.
"""

import json
import shutil
import struct
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.boot_programs import (
    core_image,
    installed,
    sbat,
    sbat_level,
    uefi_program,
    with_efi_stub,
)
from tests.fakes.kernel_images import kernel_image
from tests.unit import boot_hosts
from tests.unit.boot_hosts import MACHINE, SPLIT
from tests.unit.loaders.efi_host import DEBIAN, UDEV
from tests.unit.loaders.host_folder import UUID
from tests.unit.recorded import compare
from tests.unit.scenarios.node import (
    BUILDS,
    GPU,
    ICE,
    LOADED,
    NEW,
    OLD,
    Node,
    Part,
    furnish,
    node,
    observed,
)
from tests.unit.scenarios.whole_nodes import (
    REQUIREMENTS,
    TOP,
    armed_for_a_trial,
    armed_node,
    fedora,
    put_ours_into_the_menu,
    rolled_back_and_still_wanted,
    systemd_boot,
)
from tests.unit.workers.debian_host import ARGUMENTS, NEXT_BOOT, menu_of
from trialboot.cli import commands as cli
from trialboot.cli import commands_without_daemon
from trialboot.core.menus.efi import encode_boot_number, encode_boot_order, encode_load_option
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.systemd_boot import LOADER_VENDOR
from trialboot.report import state_file

HERE: Final = Path(__file__).parent
ENTRY_OF_OLD: Final = f"gnulinux-advanced-{UUID}>gnulinux-{OLD}-advanced-{UUID}"
REBUILT: Final = "#1 SMP PREEMPT_DYNAMIC Debian 6.1.170-3 (2025-09-28)"

Story = Callable[[Path], Node]
STORIES: Final[dict[str, Story]] = {}


def story(make: Story) -> Story:
    """Take a story into the table; its name is that of its text."""
    STORIES[make.__name__] = make
    return make


def on_a_node(change: Callable[[Node], None]) -> Callable[[Node], None]:
    """Take a story into the table that changes a node which trialboot has observed."""

    def make(root: Path) -> Node:
        host = node(root)
        change(host)
        return host

    STORIES[change.__name__] = make
    return change


EXTRA: Final = frozenset({"ice", "bnxt_en", "vxlan", "i915", "coretemp"})
"""Modules of linux-modules-extra, without which card and overlay are."""
RAID: Final = LOADED["megaraid_sas"]
UPGRADES: Final[Mapping[str, Mapping[str, Any]]] = {
    # Nothing asks for a reboot, and the next one switches the kernel.
    "kernel_switches_without_reboot_required": {},
    "modules_extra_missing": {"without": EXTRA},
    # The name is gone, and another module of the next kernel answers to it.
    "module_renamed": {
        "without": {"coretemp"},
        "other": {
            "intel_coretemp": Part(folder="kernel/drivers/hwmon", aliases=("coretemp",)),
        },
    },
    "module_built_in_now": {"without": {"overlay"}, "builtin": {"overlay": LOADED["overlay"]}},
    # Another module of the next kernel answers to the second network card.
    "driver_of_a_device_switches": {
        "other": {
            "bnge": replace(LOADED["bnxt_en"], folder="kernel/drivers/net/ethernet/bnge"),
            "bnxt_en": Part(folder="kernel/attic"),
        },
    },
    # The next kernel has the controller's module, which no longer takes this old card.
    "a_device_has_no_driver": {"other": {"megaraid_sas": replace(RAID, aliases=())}},
    # megaraid_sas 07.717 becomes 07.727 and forgets a parameter.
    "driver_version_and_parameter": {
        "other": {
            "megaraid_sas": replace(RAID, version="07.727.03.00-rc1", parameters=("max_sectors",)),
        },
    },
    # The next kernel takes signed modules only, and its bridge is not signed.
    "unsigned_module_under_enforcement": {
        "unsigned": {"bridge"},
        "options": {"MODULE_SIG_FORCE": "y"},
    },
    # The next kernel's modules are packed with xz, one of another version.
    "packed_modules": {
        "other": {"megaraid_sas": replace(RAID, version="07.727.03.00-rc1")},
        "ending": ".ko.xz",
    },
    "cni_options_lost": {"options": {"NET_SCH_FQ": "n", "WIREGUARD": "y", "NETKIT": "y"}},
}
"""What the next kernel brings, or lacks."""
WRITTEN: Final[Mapping[str, Mapping[str, str | bytes | None]]] = {
    # A flag that somebody set for another reason is evidence, not an answer.
    "reboot_required_though_nothing_changes": {
        "/run/reboot-required": "*** System restart required ***\n",
        "/run/reboot-required.pkgs": "libc6\ndbus\n",
    },
    # A new file in updates/ hides the package's from the next boot on.
    "firmware_put_into_updates": {f"/lib/firmware/updates/{ICE}": "ice of the vendor"},
    "command_line_changes": {
        "/boot/grub/grub.cfg": menu_of(OLD).replace(
            " quiet", " quiet mitigations=off systemd.unified_cgroup_hierarchy=0"
        ),
    },
    # A sysctl, a blacklist of a loaded module, and one nobody feels.
    "settings_change": {
        "/etc/sysctl.d/99-hardening.conf": "net.ipv4.ip_forward = 0\nkernel.sysrq = 0\n",
        "/etc/modprobe.d/cis.conf": "install br_netfilter /bin/false\nblacklist floppy\n",
    },
    "kexec_is_staged": {"/sys/kernel/kexec_loaded": "1\n"},
}
"""Files that are written after the boot, and nothing else; None for one that is removed."""
WRITTEN_BESIDE_NEW: Final[Mapping[str, Mapping[str, str | bytes | None]]] = {
    # A kernel from elsewhere brought no config: its options are not known, and that is said.
    "no_configuration_of_the_next_kernel": {f"/boot/config-{NEW}": None},
    # depmod did not run for the next kernel.
    "no_modules_dep": {f"/lib/modules/{NEW}/modules.dep": None},
    # Somebody ran grub-reboot: the older kernel boots once.
    "one_shot_is_set": {"/boot/grub/grubenv": format_environment({"next_entry": ENTRY_OF_OLD})},
    # GRUB_DEFAULT names the kernel that was purged: GRUB falls to its first entry.
    "default_names_nothing": {
        "/boot/grub/grub.cfg": menu_of(NEW).replace(
            'default="0"', f'default="gnulinux-5.10.0-{UUID}"'
        ),
    },
}
"""The same on a node with another kernel, which boots next."""


def _written(
    root: Path, files: Mapping[str, str | bytes | None], *, is_upgraded: bool = False
) -> Node:
    host = node(root).install_next() if is_upgraded else node(root)
    for path, text in files.items():
        host.remove(path) if text is None else host.write(path, text)
    return host


STORIES |= {name: partial(_written, files=files) for name, files in WRITTEN.items()}
STORIES |= {
    name: partial(_written, files=files, is_upgraded=True)
    for name, files in WRITTEN_BESIDE_NEW.items()
}
STORIES |= {
    name: lambda root, brought=brought: node(root).install_next(**brought)
    for name, brought in UPGRADES.items()
}


# --- nothing, and the incident ------------------------------------------------------------------


@story
def nothing_changed(root: Path) -> Node:
    """Nobody touched anything since the boot."""
    return node(root)


@on_a_node
def the_incident(host: Node) -> None:
    """«Only a linux-firmware update», on a node where a new kernel has waited for weeks."""
    host.install_next()
    host.install_firmware({ICE: "ice 1.3.36.0", "amdgpu/navi10_pfp.bin": "pfp 2"})
    host.install_firmware({f"amdgpu/gc_11_0_{n}_me.bin": "new" for n in range(12)})
    host.make_initrd(OLD, content="rebuilt")
    host.make_initrd(NEW, content="rebuilt")


# --- firmware -----------------------------------------------------------------------------------


@on_a_node
def firmware_in_use(host: Node) -> None:
    host.install_firmware({ICE: "ice 1.3.36.0"})
    host.make_initrd(OLD)


@on_a_node
def firmware_not_in_use(host: Node) -> None:
    host.install_firmware({"amdgpu/navi10_pfp.bin": "pfp 2", "amdgpu/navi10_me.bin": "me 2"})
    host.make_initrd(OLD)


@story
def firmware_shadowed_by_updates(root: Path) -> Node:
    """The operator's own file in updates/ is what the kernel takes: the package's is not."""
    host = Node(root)
    host.write(f"/lib/firmware/updates/{ICE}", "ice of the vendor")
    observed(furnish(host, OLD))
    host.install_firmware({ICE: "ice 1.3.36.0"})
    host.make_initrd(OLD)
    return host


@on_a_node
def firmware_packed_now(host: Node) -> None:
    """The package packs its files from now on: the plain ones go, .zst comes."""
    for path in (ICE, GPU, "amdgpu/navi10_me.bin"):
        host.remove(f"/lib/firmware/{path}")
        host.write(f"/lib/firmware/{path}.zst", f"packed {path}")
    host.list_package("linux-firmware", None)
    host.make_initrd(OLD)


@story
def firmware_in_use_behind_a_link(root: Path) -> Node:
    """The driver's name is a link, as distributions have it for ice, cxgb4, nfp and others."""
    host = furnish(Node(root))
    host.remove(f"/lib/firmware/{ICE}")
    host.link(f"/lib/firmware/{ICE}", "ice-1.pkg")
    host.write("/lib/firmware/intel/ice/ddp/ice-1.pkg", "ice 1.3.30.0")
    host.install_kernel(OLD)
    observed(host)
    host.install_firmware({"intel/ice/ddp/ice-1.pkg": "ice 1.3.36.0"})
    host.make_initrd(OLD)
    return host


@on_a_node
def firmware_in_use_is_gone(host: Node) -> None:
    """The package that had the network card's firmware was removed."""
    host.remove(f"/lib/firmware/{ICE}")
    host.make_initrd(OLD)


# --- kernels and modules ------------------------------------------------------------------------


@on_a_node
def same_name_rebuild(host: Node) -> None:
    """The kernel's package came anew under the same release: other image, other modules."""
    host.install_kernel(OLD, build=REBUILT)


@on_a_node
def modules_not_installed(host: Node) -> None:
    """The modules of the next kernel were removed, and its image stayed."""
    host.install_next()
    shutil.rmtree(host.root / f"lib/modules/{NEW}")


@story
def modules_extra_missing_armed(root: Path) -> Node:
    """A kernel that lacks them is refused on an armed node, and the known-good boots."""
    host, trial = armed_node(root, without=EXTRA)
    host.decide(trial)
    return host


@story
def names_vanish_inside_a_stable_series(root: Path) -> Node:
    """Fourteen names go, as from 5.15.0-100 to -204; the network of this node uses none."""
    gone = (
        *("sch_cbq", "sch_dsmark", "sch_atm", "cls_tcindex", "cls_rsvp", "cls_rsvp6"),
        *("ems_pcmcia", "mISDN_core", "capi", "hisax_isac", "pktcdvd", "rndis_wlan", "orinoco"),
        "sp8870",
    )
    host = furnish(Node(root))
    old = {name: Part(folder="kernel/attic") for name in gone}
    host.loaded |= {name: old[name] for name in ("sch_cbq", "pktcdvd")}
    host.install_kernel(OLD, other=old)
    return observed(host).install_next()


@story
def dkms_not_built(root: Path) -> Node:
    return _with_zfs(root).install_next()


@story
def zfs_changes_its_version(root: Path) -> Node:
    """zfs-dkms was upgraded, and built for the kernel that runs."""
    host = _with_zfs(root)
    shutil.rmtree(root / "var/lib/dkms/zfs")
    host.install_zfs(OLD, "2.2.7-1")
    return host


def _with_zfs(root: Path) -> Node:
    host = furnish(Node(root), OLD)
    host.install_zfs(OLD)
    return observed(host)


# --- initrd, microcode, command line, settings --------------------------------------------------


@on_a_node
def microcode_changes(host: Node) -> None:
    host.list_package("intel-microcode", None)
    host.make_initrd(OLD, microcode="microcode 2")


@on_a_node
def initrd_rebuilt(host: Node) -> None:
    host.make_initrd(OLD, content="with another hook")


@on_a_node
def initrd_older_than_the_firmware(host: Node) -> None:
    """The firmware came and update-initramfs did not run: the initrd has the old file."""
    host.install_firmware({ICE: "ice 1.3.36.0"})


# --- what the boot loader does ------------------------------------------------------------------


@on_a_node
def operator_saved_the_older_kernel(host: Node) -> None:
    """GRUB_DEFAULT=saved, and the operator saved the kernel that runs: nothing switches."""
    host.install_next()
    menu = menu_of(NEW).replace('default="0"', 'default="${saved_entry}"')
    host.write("/boot/grub/grub.cfg", menu)
    host.write("/boot/grub/grubenv", format_environment({"saved_entry": ENTRY_OF_OLD}))
    host.boots(OLD, boot=NEXT_BOOT)
    host.look()


@on_a_node
def an_older_kernel_installed_later(host: Node) -> None:
    """/vmlinuz points to it, GRUB's default does not: nothing changes."""
    host.install_kernel("6.1.0-55-amd64")
    host.link("/vmlinuz", "boot/vmlinuz-6.1.0-55-amd64")
    host.write("/boot/grub/grub.cfg", menu_of(OLD).replace(NEW, "6.1.0-55-amd64"))


@on_a_node
def uefi_starts_another_loader(host: Node) -> None:
    windows = (
        struct.pack("<IH", 1, 4) + "Windows Boot Manager\0".encode("utf-16-le") + b"\x7f\xff\4\0"
    )
    host.efi(BootNext=b"\3\0", BootCurrent=b"\1\0", Boot0003=windows, Boot0001=windows)
    loader = f"/sys/firmware/efi/efivars/LoaderInfo-{LOADER_VENDOR}"
    host.write(loader, b"\7\0\0\0" + "GRUB 2.12\0".encode("utf-16-le"))


@on_a_node
def bios_update_waits(host: Node) -> None:
    host.write("/run/dbus/system_bus_socket", "")
    waiting = {"Name": "System Firmware", "Version": "2.19.1", "UpdateVersion": "2.21.0"}
    host.fwupd = ({**waiting, "UpdateState": 4},)


# --- what cannot be known -----------------------------------------------------------------------


@on_a_node
def no_boot_folder(host: Node) -> None:
    """A VM whose kernel comes from its hypervisor."""
    shutil.rmtree(host.root / "boot")
    (host.root / "var/lib/trialboot/ran.json").unlink()
    host.boots(OLD, boot=NEXT_BOOT, command_line="console=ttyS0 root=/dev/vda ro")


@on_a_node
def grub_cfg_cannot_be_read(host: Node) -> None:
    host.remove("/boot/grub/grub.cfg")
    (host.root / "boot/grub/grub.cfg").mkdir()


@on_a_node
def parts_cannot_be_read(host: Node) -> None:
    """BootNext, DKMS and the settings cannot be read: what they would change is not known."""
    host.install_next()
    _spoil_small_parts(host)


@on_a_node
def parts_cannot_be_read_and_nothing_else_changes(host: Node) -> None:
    _spoil_small_parts(host)


def _spoil_small_parts(host: Node) -> None:
    host.efi(BootNext=b"\3")
    host.write("/var/lib/dkms", "a file where a folder was")
    host.write("/etc/sysctl.d/huge.conf", b"#" * (2 << 20))


@on_a_node
def a_module_file_is_damaged(host: Node) -> None:
    """The next kernel's file of the network card's module is half written."""
    host.install_next()
    path = f"/lib/modules/{NEW}/{LOADED['ice'].folder}/ice.ko"
    host.write(path, (host.root / path.lstrip("/")).read_bytes()[:100])


@on_a_node
def looked_at_too_late(host: Node) -> None:
    """trialboot was installed after the initrd had been rebuilt: what runs is not known."""
    (host.root / "var/lib/trialboot/ran.json").unlink()
    host.boots(OLD, boot=NEXT_BOOT, started=1_765_000_000)


# --- other layouts ------------------------------------------------------------------------------


@story
def dracut_layout(root: Path) -> Node:
    """Debian with dracut, /boot on the btrfs subvolume of the root."""
    boot_hosts.with_dracut(root)
    host = furnish(Node(root), OLD, NEW)
    subvolume = menu_of(OLD).replace("\t/", "\t/@rootfs/boot/")
    host.write("/boot/grub/grub.cfg", subvolume)
    host.boots(OLD, command_line=f"BOOT_IMAGE=/@rootfs/boot/vmlinuz-{OLD} {ARGUMENTS}")
    host.write("/proc/self/mountinfo", "29 1 0:25 /@rootfs / rw - btrfs /dev/vda2 rw\n")
    host.look()
    host.write(
        "/boot/grub/grub.cfg", subvolume.replace(OLD, "X").replace(NEW, OLD).replace("X", NEW)
    )
    return host


@story
def debian_7_split_packages(root: Path) -> Node:
    """Debian sid: the image lies below /usr/lib/modules, linux-base links it into /boot."""
    boot_hosts.split_packages(root)
    return _on_merged_usr(Node(root), "/boot/vmlinuz-{}")


@story
def debian_7_without_copies_in_boot(root: Path) -> Node:
    """The same where no hook links: the menu names the package's own file."""
    boot_hosts.without_copy(root)
    return _on_merged_usr(Node(root), "/usr/lib/modules/{}/vmlinuz")


def _on_merged_usr(host: Node, image: str) -> Node:
    host.image, host.config = image, "/usr/lib/modules/{}/config"
    host.remove(f"/boot/config-{SPLIT}")
    furnish(host, OLD, SPLIT)
    menu = (host.root / "boot/grub/grub.cfg").read_text()
    kernel = image.format(OLD)
    swapped = menu.replace(SPLIT, "X").replace(OLD, SPLIT).replace("X", OLD)
    for release in (OLD, SPLIT):
        swapped = swapped.replace(f"/boot/vmlinuz-{release}", image.format(release))
    host.write("/boot/grub/grub.cfg", swapped)
    host.boots(OLD, command_line=f"BOOT_IMAGE={kernel} {ARGUMENTS}")
    host.look()
    host.write("/boot/grub/grub.cfg", menu.replace(f"/boot/vmlinuz-{OLD}", kernel))
    return host


story(fedora)


story(systemd_boot)


@story
def unified_kernel_image(root: Path) -> Node:
    """Debian with systemd-boot, whose newer kernel comes with its initrd in one image."""
    host = systemd_boot(root)
    folder = f"/boot/efi/{MACHINE}/{NEW}"
    image = boot_hosts.image_parts(
        linux=(root / f"{folder}/linux".lstrip("/")).read_bytes(),
        initrd=(root / f"{folder}/initrd.img-{NEW}".lstrip("/")).read_bytes(),
        cmdline=f"root=UUID=a ro systemd.machine_id={MACHINE}\0".encode(),
        osrel=b"ID=debian\nVERSION_ID=13\n",
        uname=NEW.encode(),
    )
    (root / f"boot/efi/loader/entries/{MACHINE}-{NEW}.conf").unlink()
    shutil.rmtree(root / folder.lstrip("/"))
    boot_hosts.BootHost(root).write(f"/boot/efi/EFI/Linux/{MACHINE}-{NEW}+3.efi", image)
    boot_hosts.BootHost(root).write("/boot/efi/loader/loader.conf", f"default {MACHINE}-6.12*\n")
    return host


# --- another boot loader than that of this boot --------------------------------------------------

FOLDER: Final = "/boot/efi/EFI/debian"
OLD_LEVEL: Final = "sbat,1,2024010900\nshim,4\ngrub,3\n"
NEW_LEVEL: Final = "sbat,1,2025021800\nshim,4\ngrub,5\n"


def bios_node(root: Path) -> Node:
    """Make a node that was started by GRUB 2.02 from the boot sectors of its only disk."""
    host = node(root)
    host.write("/sys/block/sda/dev", "8:0\n")
    install_modules(host, "2.02")
    host.write("/dev/sda", installed(core_image("2.02")))
    return started(host)


def install_modules(host: Node, version: str) -> None:
    host.write("/boot/grub/i386-pc/normal.mod", f"normal of GRUB {version}")
    host.write("/boot/grub/i386-pc/core.img", core_image(version))


def started(host: Node) -> Node:
    """Boot once more, and let trialboot see it."""
    host.boots(OLD, boot=NEXT_BOOT)
    host.look()
    return host


@story
def grub_stays_behind_its_modules(root: Path) -> Node:
    """The package was upgraded, and grub-install went to a disk that is gone."""
    host = bios_node(root)
    install_modules(host, "2.04")
    return host


@story
def grub_is_upgraded(root: Path) -> Node:
    host = grub_stays_behind_its_modules(root)
    host.write("/dev/sda", installed(core_image("2.04")))
    return host


def shim(version: str, level: str) -> bytes:
    about = sbat("shim,4,1", f"shim.debian,1,{version}")
    return uefi_program(signature=64, __text=b"shim", __sbatlevel=sbat_level(level), __sbat=about)


def grub(version: str, generation: int) -> bytes:
    about = sbat(f"grub,{generation},2.06", f"grub.debian,{generation},{version}")
    return uefi_program(signature=64, __text=version.encode(), __sbat=about)


@story
def boot_loader_stays(root: Path) -> Node:
    """Make a node that Secure Boot, shim and GRUB have started."""
    host = node(root)
    mounts = (root / "proc/self/mountinfo").read_text()
    host.efi(
        SecureBoot=b"\1",
        Boot0000=encode_load_option(DEBIAN),
        BootOrder=encode_boot_order([0]),
        BootCurrent=encode_boot_number(0),
    )
    host.write("/run/udev/data/b8:1", UDEV)
    (root / "sys/dev/block/8:1").mkdir()
    host.write(f"{FOLDER}/shimx64.efi", shim("15.8", OLD_LEVEL))
    host.write(f"{FOLDER}/grubx64.efi", grub("2.06-3~deb11u6", 4))
    host.boots(OLD, boot=NEXT_BOOT)
    esp = "40 1 8:1 / /boot/efi rw - vfat /dev/sda1 rw\n"
    host.write("/proc/self/mountinfo", f"{mounts}{esp}")
    host.look()
    return host


@story
def shim_and_grub_are_upgraded(root: Path) -> Node:
    host = boot_loader_stays(root)
    host.write(f"{FOLDER}/shimx64.efi", shim("16.1", NEW_LEVEL))
    host.write(f"{FOLDER}/grubx64.efi", grub("2.06-13+deb12u2", 5))
    return host


@story
def a_new_shim_revokes_grub(root: Path) -> Node:
    """Only shim was upgraded: the GRUB beside it is of a generation that it refuses."""
    host = boot_loader_stays(root)
    host.write(f"{FOLDER}/shimx64.efi", shim("16.1", NEW_LEVEL))
    return host


@story
def the_esp_was_full(root: Path) -> Node:
    host = boot_loader_stays(root)
    host.write(f"{FOLDER}/grubx64.efi", grub("2.06-13+deb12u2", 5)[:1200])
    return host


@on_a_node
def the_next_kernel_is_not_signed(host: Node) -> None:
    """An upgrade made a kernel of another source the default, under Secure Boot."""
    sign(host, OLD, 0x5C0)
    host = started(host)
    host.efi(SecureBoot=b"\1")
    host.install_next()
    sign(host, NEW, 0)


def sign(host: Node, release: str, signature: int) -> None:
    image = with_efi_stub(kernel_image(release, BUILDS[release]), signature=signature)
    host.write(host.image.format(release), image)


# --- an armed node ------------------------------------------------------------------------------


story(armed_for_a_trial)


story(rolled_back_and_still_wanted)


@story
def known_good_is_damaged(root: Path) -> Node:
    """The known-good's kernel package was purged, and with it the modules in /lib/modules."""
    host, trial = armed_node(root, once=TOP)
    host.decide(trial)
    host.remove(f"/boot/vmlinuz-{OLD}")
    shutil.rmtree(root / f"lib/modules/{OLD}")
    return host


@story
def somebody_made_another_entry_the_default(root: Path) -> Node:
    """A postinst ran grub-set-default: it is wanted, by a trial, and not the default."""
    host, _ = armed_node(root)
    host.write("/boot/grub/grubenv", format_environment({"saved_entry": TOP}))
    return host


@on_a_node
def somebody_removed_the_environment_block(host: Node) -> None:
    """With it the default went: the first entry of the menu boots, which is ours by chance."""
    trial = host.prove()
    put_ours_into_the_menu(host, trial)
    (host.root / "boot/grub/grubenv").unlink(missing_ok=True)


@on_a_node
def known_good_lacks_its_entry(host: Node) -> None:
    """Somebody ran a grub-mkconfig of his own: the menu has our entry no more."""
    host.prove()


# --- the texts ----------------------------------------------------------------------------------

pytestmark = REQUIREMENTS


@pytest.mark.parametrize("name", STORIES)
def test_trialboot_next_gives_recorded_output_and_matching_exit_code(
    name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    host = STORIES[name](tmp_path)
    code = cli.main(["next", "--now", "--exit-code", "--verbose"], host.host)
    told = capsys.readouterr()
    assert not told.err
    said = told.out.replace(str(tmp_path), "")
    compare(HERE / f"{name}.txt", said)
    assert code == rehearsal_exit_code(said)


def test_rolled_back_node_requests_no_reboot_for_failed_change(tmp_path: Path) -> None:
    """kured asks `next --exit-code`, then `may-reboot`: two times yes for ever is a loop."""
    back = rolled_back_and_still_wanted(tmp_path / "back")
    assert asks_for_a_reboot(back) is False
    line = (tmp_path / "back/proc/cmdline").read_text().strip()
    back.boots(OLD, boot="33333333-3333-3333-3333-333333333333", command_line=line)
    assert asks_for_a_reboot(back) is False
    assert asks_for_a_reboot(armed_for_a_trial(tmp_path / "armed")) is True


def asks_for_a_reboot(host: Node) -> bool:
    """Play the recipe for kured of our own manual."""
    state = commands_without_daemon.compute_state_without_daemon(host.host)
    state_file.write_state_and_login_message(host.host, state)
    there = replace(host.host, call=lambda *_, **__: json.dumps(state))
    changes = cli.main(["next", "--exit-code"], there) == 1
    return changes and cli.main(["may-reboot"], there) == 0


def rehearsal_exit_code(said: str) -> int:
    """Give what --exit-code must end with, by the first line."""
    boots = said.splitlines()[0].partition(": the next boot is ")[2]
    if said.startswith("UNKNOWN"):
        return 2
    # In these stories the known-good runs.
    return 0 if boots.startswith("the same as this boot") or "the known-good" in boots else 1


def test_scenarios_and_recorded_text_files_match_one_to_one() -> None:
    assert {path.stem for path in HERE.glob("*.txt")} == set(STORIES)
