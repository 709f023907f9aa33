"""Tests the reader of the host's state on folders that are laid out like /sys, /proc and /etc."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.devices_and_mounts import (
    BootMount,
    BusDevice,
    HostState,
    MountedFileSystem,
    RaidArray,
)
from trialboot.host.host import Host
from trialboot.readers.devices_and_mounts import read_host_state

ALIAS = "pci:v000010DEd000020B5sv000010DEsd00001533bc03sc02i00"
UUID = "3a1f00c2:9b7e44d0:51c6e8aa:0d2b7f19"
ARRAY = "sys/devices/virtual/block/md127"
GENERATED = "run/systemd/generator"
DISK = "pci0000:00/0000:00:17.0/ata1/host0/block/sda/sda1"


def write(root: Path, files: dict[str, str]) -> None:
    """Create files; a text that begins with `-> ` makes a link to that path below the root."""
    for name, text in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if text.startswith("-> "):
            path.symlink_to(root / text.removeprefix("-> "))
        else:
            path.write_text(f"{text}\n")


def state_of(root: Path, files: dict[str, str]) -> HostState:
    write(root, files)
    return read_host_state(Host(root))


def gpu_files(taint: str) -> dict[str, str]:
    return {
        "sys/bus/pci/devices/0000:af:00.0/uevent": f"DRIVER=nvidia\nMODALIAS={ALIAS}",
        "sys/bus/pci/devices/0000:af:00.0/driver": "-> sys/bus/pci/drivers/nvidia",
        "sys/bus/pci/drivers/nvidia/module": "-> sys/module/nvidia",
        "sys/module/nvidia/taint": taint,
        "proc/sys/kernel/osrelease": "6.1.0",
    }


def array_files(disk: str = DISK) -> dict[str, str]:
    return {
        "sys/block/md127": f"-> {ARRAY}",
        "sys/block/sda/dev": "8:0",
        "sys/dev/block/9:127": f"-> {ARRAY}",
        f"sys/devices/{disk}/dev": "8:1",
        f"{ARRAY}/dev": "9:127",
        f"{ARRAY}/slaves/sda1": f"-> sys/devices/{disk}",
        f"{ARRAY}/md/array_state": "clean",
        f"{ARRAY}/md/uuid": "3a1f00c2-9b7e-44d0-51c6-e8aa0d2b7f19",
        f"{ARRAY}/md/level": "raid1",
        f"{ARRAY}/md/metadata_version": "1.2",
        f"{ARRAY}/md/raid_disks": "3 (2)",
        f"{ARRAY}/md/sync_action": "recover",
        f"{ARRAY}/md/dev-sda1/state": "in_sync,write_mostly",
        f"{ARRAY}/md/dev-sda1/block/dev": "8:1",
        f"{ARRAY}/md/dev-sdb1/state": "spare",
        f"{ARRAY}/md/dev-sdb1/block/dev": "8:17",
    }


def test_pci_and_virtio_devices_are_read_but_not_usb(tmp_path: Path) -> None:
    files = {
        "sys/bus/pci/devices/0000:af:00.4/uevent": f"PCI_CLASS=30200\nMODALIAS={ALIAS}",
        "sys/bus/pci/devices/0000:af:00.4/physfn": "-> sys/bus/pci/devices/0000:af:00.0",
        "sys/bus/pci/devices/unplugged": "-> nowhere",
        "sys/bus/virtio/devices/virtio1/uevent": "DRIVER=virtio_blk\nMODALIAS=virtio:d00000002",
        "sys/bus/usb/devices/1-1:1.0/uevent": "DRIVER=usbhid\nMODALIAS=usb:v0627",
    }
    assert state_of(tmp_path, files).devices == (
        BusDevice(address="0000:af:00.4", alias=ALIAS, is_virtual_function=True),
        BusDevice(address="virtio1", alias="virtio:d00000002", driver="virtio_blk"),
    )


@pytest.mark.parametrize(
    ("taint", "index", "is_from_pod"),
    [
        ("", "", False),
        ("POE", "updates/dkms/nvidia.ko.xz: kernel/drivers/gpu/drm/drm.ko", False),
        ("POE", "updates/dkms/nvidia-current.ko:", False),
        ("POE", "kernel/nvidia-550/nvidia.ko:", False),
        ("POE", "kernel/drivers/platform/x86/nvidia-wmi-ec-backlight.ko:", True),
        ("OE", "updates/dkms/zfs.ko:", True),
    ],
)
def test_driver_is_attributed_to_a_pod_if_host_lacks_its_module_file(
    tmp_path: Path, taint: str, index: str, is_from_pod: bool
) -> None:
    state = state_of(tmp_path, {**gpu_files(taint), "lib/modules/6.1.0/modules.dep": index})
    assert not isinstance(state.devices, Unknown)
    assert [device.is_driver_from_pod for device in state.devices] == [is_from_pod]


def test_mounts_are_read_from_pid_1(tmp_path: Path) -> None:
    files = {
        "proc/self/mountinfo": "1 0 8:1 / /home ro - tmpfs tmpfs ro",
        "proc/1/mountinfo": "1 0 8:1 / / ro,relatime shared:1 - ext4 /dev/sda1 rw\n"
        "2 1 8:2 / /my\\040data rw - xfs /dev/sda2 ro,noquota\n"
        "3 1 8:3 / /var rw - ext4 /dev/sda3 rw,errors=remount-ro,emergency_ro",
    }
    assert state_of(tmp_path, files).mounts == (
        MountedFileSystem(place="/", file_system="ext4", source="/dev/sda1"),
        MountedFileSystem(
            place="/my data", file_system="xfs", source="/dev/sda2", is_read_only=True
        ),
        MountedFileSystem(place="/var", file_system="ext4", source="/dev/sda3", is_read_only=True),
    )


def test_mount_is_expected_only_if_a_target_or_an_enabled_service_pulls_it_in(
    tmp_path: Path,
) -> None:
    files = {
        f"{GENERATED}/data.mount": "[Mount]\nWhere=/data\nOptions=ro,nofail",
        f"{GENERATED}/local-fs.target.wants/data.mount": f"-> {GENERATED}/data.mount",
        f"{GENERATED}/noauto.mount": "[Mount]\nWhere=/noauto",
        f"{GENERATED}/lazy.mount": "[Mount]\nWhere=/lazy",
        f"{GENERATED}/lazy.automount": "[Automount]\nWhere=/lazy",
        f"{GENERATED}/remote-fs.target.requires/lazy.automount": f"-> {GENERATED}/lazy.automount",
        f"{GENERATED}/masked.mount": "[Mount]\nWhere=/masked",
        f"{GENERATED}/local-fs.target.requires/masked.mount": f"-> {GENERATED}/masked.mount",
        "etc/systemd/system/masked.mount": "-> dev/null",
        "usr/lib/systemd/system/srv.mount": "[Mount]\n# Where=/old\nWhere = /srv/100%%/",
        "etc/systemd/system/multi-user.target.requires/srv.mount": "-> lib/srv.mount",
        "etc/systemd/system/backup.service.wants/noauto.mount": f"-> {GENERATED}/noauto.mount",
        "etc/systemd/system/multi-user.target.wants/k3s.service": "-> lib/k3s.service",
        f"{GENERATED}/var-lib-rancher.mount": "[Mount]\nWhere=/var/lib/rancher",
        f"{GENERATED}/k3s.service.requires/var-lib-rancher.mount": "-> var-lib-rancher.mount",
    }
    assert state_of(tmp_path, files).boot_mounts == (
        BootMount(place="/data", options=("ro", "nofail")),
        BootMount(place="/srv/100%"),
        BootMount(place="/var/lib/rancher"),
    )


@pytest.mark.parametrize(
    ("disk", "is_local"),
    [
        (DISK, True),
        ("platform/host3/session1/target3:0:0/block/sda/sda1", False),
        ("virtual/block/loop0", False),
    ],
)
def test_raid_array_is_read_with_its_members(tmp_path: Path, disk: str, is_local: bool) -> None:
    assert state_of(tmp_path, array_files(disk)).raids == (
        RaidArray(
            uuid=UUID,
            name="md127",
            level="raid1",
            size=3,
            in_sync=("sda1",),
            is_rebuilding=True,
            is_on_local_disks=is_local,
        ),
    )


@pytest.mark.parametrize(
    ("files", "uuids"),
    [
        ({f"{ARRAY}/md/array_state": "inactive", f"{ARRAY}/md/raid_disks": ""}, []),
        ({f"{ARRAY}/md/uuid": "00000000-0000-0000-0000-000000000000"}, []),
        ({"run/udev/data/b9:127": f"E:MD_UUID={UUID[::-1]}"}, [UUID[::-1]]),
    ],
)
def test_only_active_raid_arrays_with_uuid_are_listed(
    tmp_path: Path, files: dict[str, str], uuids: list[str]
) -> None:
    arrays = state_of(tmp_path, {**array_files(), **files}).raids
    assert not isinstance(arrays, Unknown)
    assert [array.uuid for array in arrays] == uuids


@pytest.mark.parametrize("file", ["mdadm.conf", "mdadm/mdadm.conf", "mdadm.conf.d/data.conf"])
def test_raid_uuids_are_read_from_mdadm_conf(tmp_path: Path, file: str) -> None:
    text = (
        f"# ARRAY /dev/md1 UUID={UUID[::-1]}\n"
        f"ARRAY <ignore> UUID={UUID[::-1]}\n"
        f"ARRAY /dev/md/0 metadata=1.2\n  uuid={UUID.upper()} name=node:0"
    )
    assert state_of(tmp_path, {f"etc/{file}": text}).boot_raids == (UUID,)


def test_kernel_taint_and_oops_count_are_read(tmp_path: Path) -> None:
    files = {"proc/sys/kernel/tainted": "128", "sys/kernel/oops_count": "1"}
    assert state_of(tmp_path, files).kernel == (("tainted", 128), ("oops_count", 1))


def test_unreadable_part_is_unknown_and_others_are_still_read(tmp_path: Path) -> None:
    files = {"sys/bus/pci/devices/0/uevent/folder": "", "proc/sys/kernel/tainted": "no"}
    state = state_of(tmp_path, files)
    assert state.devices == Unknown(f"{tmp_path}/sys/bus/pci/devices/0/uevent: Is a directory")
    assert state.kernel == Unknown(f"{tmp_path}/proc/sys/kernel/tainted holds no number")
    assert state.mounts == Unknown("/proc/1/mountinfo: No such file or directory")
    assert (state.raids, state.boot_raids, state.boot_mounts) == ((), (), ())


def test_host_state_in_a_container_includes_only_mounts(tmp_path: Path) -> None:
    files = {
        **gpu_files(""),
        **array_files(),
        "proc/sys/kernel/tainted": "128",
        "proc/1/mountinfo": "1 0 8:1 / / rw - ext4 /dev/sda1 rw",
        "run/systemd/container": "systemd-nspawn",
    }
    root = MountedFileSystem(place="/", file_system="ext4", source="/dev/sda1")
    assert state_of(tmp_path, files) == HostState(mounts=(root,))


@pytest.mark.parametrize(
    ("uptime", "is_up"), [("86399.00 1", False), ("86400.00 1", True), ("", False)]
)
def test_first_day_of_a_boot(tmp_path: Path, uptime: str, is_up: bool) -> None:
    (tmp_path / "proc").mkdir()
    (tmp_path / "proc/uptime").write_text(uptime)
    assert read_host_state(folder_host(tmp_path)).is_up_for_a_day is is_up
