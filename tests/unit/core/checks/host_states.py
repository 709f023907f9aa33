"""A healthy server's devices, mounts, RAID and kernel, and builders for variants of it."""

from __future__ import annotations

from trialboot.core.sample.devices_and_mounts import (
    BootMount,
    BusDevice,
    HostState,
    MountedFileSystem,
    RaidArray,
)

UUID = "3a1f00c2:9b7e44d0:51c6e8aa:0d2b7f19"


def pci(
    ids: str, code: str, driver: str, address: str = "0000:01:00.0", **more: bool
) -> BusDevice:
    """Return a PCI device from its `VENDOR:DEVICE` and its class code."""
    vendor, product = ids.upper().split(":")
    classes = f"bc{code[:2].upper()}sc{code[2:].upper()}i00"
    alias = f"pci:v0000{vendor}d0000{product}sv00001028sd00000000{classes}"
    return BusDevice(address=address, alias=alias, driver=driver, **more)


def card(driver: str = "i40e", port: int = 0, **more: bool) -> BusDevice:
    """Return one port of a network card."""
    return pci("8086:1572", "0200", driver, f"0000:3b:00.{port}", **more)


def gpu(driver: str = "nvidia", **more: bool) -> BusDevice:
    """Return a GPU."""
    return pci("10de:20b5", "0302", driver, "0000:af:00.0", **more)


def mounted(
    place: str, file_system: str = "xfs", source: str = "", *, is_read_only: bool = False
) -> MountedFileSystem:
    """Return a mount."""
    return MountedFileSystem(
        place=place, file_system=file_system, source=source, is_read_only=is_read_only
    )


def fstab(place: str, *options: str) -> tuple[BootMount, ...]:
    """Return an /etc/fstab with one line."""
    return (BootMount(place=place, options=options),)


def mirror(*in_sync: str, name: str = "md0", size: int = 2, **more: bool) -> RaidArray:
    """Return a RAID1 with these members in sync."""
    return RaidArray(uuid=UUID, name=name, level="raid1", size=size, in_sync=in_sync, **more)


def kernel(*taint_bits: int, **counters: int) -> tuple[tuple[str, int], ...]:
    """Return the values of a kernel with these bits of taint and these counters."""
    return (("tainted", sum(1 << bit for bit in taint_bits)), *counters.items())


ROOT = mounted("/", "ext4")
SERVER = HostState(
    devices=(card(), card(port=1), gpu()),
    mounts=(mounted("/proc", "proc"), ROOT, mounted("/data")),
    boot_mounts=fstab("/data", "nofail"),
    raids=(mirror("sda1", "sdb1"),),
    boot_raids=(UUID,),
    kernel=kernel(oops_count=0, warn_count=0),
)
