"""Tests which lines the host promises, and that it promises nothing of pods or people."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.checks.host_states import (
    ROOT,
    SERVER,
    UUID,
    card,
    fstab,
    gpu,
    kernel,
    mirror,
    mounted,
    pci,
)
from trialboot.core.baseline.host_items import (
    learn_baseline_devices,
    learn_baseline_kernel_health,
    learn_baseline_mounts,
    learn_baseline_raids,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.sample.devices_and_mounts import BusDevice, HostState, MountedFileSystem

Derive = Callable[[HostState], Any]
ALL: tuple[Derive, ...] = (
    learn_baseline_devices,
    learn_baseline_mounts,
    learn_baseline_raids,
    learn_baseline_kernel_health,
)


def lines(derive: Derive, state: HostState) -> list[str]:
    return [learned_from.line for learned_from in derive(state)]


def test_baseline_of_healthy_server_lists_devices_mounts_raids_and_kernel() -> None:
    assert [line for derive in ALL for line in lines(derive, SERVER)] == [
        "device: gpu 10de:20b5: 1 with nvidia",
        "device: network 8086:1572: 2 with i40e",
        "mount: /: ext4",
        "mount: /data: xfs",
        f"raid: {UUID}: md0, raid1 with 2 in sync",
        "kernel: no bad page",
        "kernel: no lockup",
        "kernel: no oops",
    ]


def test_empty_host_state_yields_no_baseline_lines() -> None:
    assert [derive(HostState()) for derive in ALL] == [(), (), (), ()]


def test_baseline_items_ignore_unknown_keys_from_later_release() -> None:
    for learned_from in (one for derive in ALL for one in derive(SERVER)):
        assert (
            parse_record(type(learned_from), {**to_json_value(learned_from), "later": 1})
            == learned_from
        )


@pytest.mark.parametrize(
    ("derive", "part"),
    [
        (learn_baseline_devices, "devices"),
        (learn_baseline_mounts, "mounts"),
        (learn_baseline_mounts, "boot_mounts"),
        (learn_baseline_raids, "raids"),
        (learn_baseline_raids, "boot_raids"),
        (learn_baseline_kernel_health, "kernel"),
    ],
)
def test_unreadable_host_state_makes_its_baseline_lines_unknown(derive: Derive, part: str) -> None:
    unread: dict[str, Any] = {part: Unknown("denied")}
    assert derive(replace(SERVER, **unread)) == Unknown("denied")


def virtual(alias: str) -> BusDevice:
    return BusDevice(address="0", alias=alias, driver="some")


@pytest.mark.parametrize(
    ("device", "model"),
    [
        (pci("144d:a80a", "0108", "nvme"), "storage 144d:a80a"),
        (pci("1077:2261", "0c04", "qla2xxx"), "storage 1077:2261"),
        (pci("15b3:101b", "0207", "mlx5_core"), "network 15b3:101b"),
        (pci("15b3:1003", "0280", "mlx4_core"), "network 15b3:1003"),
        (pci("1077:7322", "0c06", "ib_qib"), "network 1077:7322"),
        (pci("10de:2684", "0300", "nvidia"), "gpu 10de:2684"),
        (pci("1002:744c", "0300", "amdgpu"), "gpu 1002:744c"),
        (pci("8086:46d1", "0300", "i915"), "gpu 8086:46d1"),
        (pci("1002:740f", "0380", "amdgpu"), "gpu 1002:740f"),
        (pci("8086:37c8", "0b40", "c6xx"), "accelerator 8086:37c8"),
        (pci("1da3:1020", "1200", "habanalabs"), "accelerator 1da3:1020"),
        (pci("8086:a1af", "0c03", "xhci_hcd"), "usb-controller 8086:a1af"),
        (virtual("virtio:d00000001v00001AF4"), "network virtio-net"),
        (virtual("virtio:d00000002v00001AF4"), "storage virtio-blk"),
        (virtual("virtio:d00000008v00001AF4"), "storage virtio-scsi"),
        (virtual("vmbus:635161f83edfc546913ff2d2f965ed0e"), "network hyperv-net"),
        (virtual("vmbus:d96361baa104294db60572e2ffb1dc7f"), "storage hyperv-scsi"),
        (virtual("vmbus:1df6c444444400449d52802e27ede19f"), "bus hyperv-pci"),
        (virtual("xen:vif"), "network xen-vif"),
        (virtual("xen:vbd"), "storage xen-vbd"),
    ],
)
def test_workload_relevant_device_is_added_to_baseline(device: BusDevice, model: str) -> None:
    expected = f"device: {model}: 1 with {device.driver}"
    assert lines(learn_baseline_devices, HostState(devices=(device,))) == [expected]


@pytest.mark.parametrize(
    "device",
    [
        pci("1a03:2000", "0300", "ast"),
        pci("8086:2723", "0280", "iwlwifi"),
        pci("8086:a348", "0403", "snd_hda_intel"),
        pci("8086:a1a3", "0c05", "i801_smbus"),
        pci("8086:a190", "0604", "pcieport"),
        virtual("virtio:d00000005v00001AF4"),
        card(""),
        card("iavf", is_virtual_function=True),
        *(card(name) for name in ("vfio-pci", "uio_pci_generic", "pci-stub", "pciback")),
    ],
)
def test_irrelevant_driverless_or_passthrough_device_is_not_in_baseline(device: BusDevice) -> None:
    assert learn_baseline_devices(HostState(devices=(device,))) == ()


def test_devices_of_same_model_share_one_baseline_line() -> None:
    state = HostState(devices=(gpu(), gpu("nouveau"), gpu("vfio-pci")))
    assert lines(learn_baseline_devices, state) == [
        "device: gpu 10de:20b5: 2 with nouveau or nvidia"
    ]


@pytest.mark.parametrize(
    "mount",
    [
        mounted("/mnt/by-hand"),
        mounted("/var/lib/kubelet/pods/1/volumes/kubernetes.io~csi/pvc-1/mount", "ext4"),
        mounted("/usr/lib/modules", "ext4"),
        mounted("/snap/core/17", "squashfs"),
        mounted("/snap/core/17", "fuse.snapfuse"),
        mounted("/snap/core/17", "autofs"),
        mounted("/var/lib/kubelet/pods/1/volumes/pvc-1/mount", "zfs", "tank/pvc-1"),
        mounted("/var/lib/rancher/k3s/agent/containerd/snapshots/7", "zfs", "tank/7"),
        mounted("/run/k3s/rootfs", "zfs", "tank/7"),
        mounted("/tank/.zfs/snapshot/monday", "zfs", "tank@monday"),
    ],
)
def test_mounts_made_by_pods_users_or_snap_are_left_out_of_baseline(
    mount: MountedFileSystem,
) -> None:
    state = HostState(mounts=(ROOT, mount), boot_mounts=fstab("/snap/core/17"))
    assert lines(learn_baseline_mounts, state) == ["mount: /: ext4"]


def test_zfs_dataset_for_kubelet_directory_is_in_baseline() -> None:
    state = HostState(mounts=(mounted("/var/lib/kubelet", "zfs", "tank/kubelet"),))
    assert lines(learn_baseline_mounts, state) == ["mount: /var/lib/kubelet: zfs"]


def test_read_only_mount_is_recorded_as_read_only() -> None:
    state = HostState(mounts=(mounted("/", "erofs", is_read_only=True),))
    assert lines(learn_baseline_mounts, state) == ["mount: /: erofs, read-only"]


@pytest.mark.parametrize(
    ("state", "is_expected"),
    [
        (HostState(raids=(mirror("sda1"),)), True),
        (HostState(raids=(mirror(),), boot_raids=(UUID,)), False),
        (HostState(raids=(mirror("loop0", is_on_local_disks=False),)), False),
        (HostState(raids=(mirror("sdx", is_on_local_disks=False),), boot_raids=(UUID,)), True),
    ],
)
def test_only_active_local_or_configured_raid_arrays_are_in_baseline(
    state: HostState, is_expected: bool
) -> None:
    assert bool(learn_baseline_raids(state)) is is_expected


def test_kernel_fault_seen_while_learning_is_left_out_of_baseline() -> None:
    state = HostState(kernel=kernel(14, 9, 12))
    assert lines(learn_baseline_kernel_health, state) == ["kernel: no bad page", "kernel: no oops"]
