"""The running boot and the next one of a small host, to be compared."""

from dataclasses import replace

from tests.unit.core.checks.samples import boot_set
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.transaction import WHOLE
from trialboot.core.timestamp import NEVER
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot
from trialboot.core.update.modules_and_devices import (
    Hardware,
    Interface,
    Module,
    ModulesForDevice,
    ModuleTree,
)

BLIND = Unknown("no permission")
NIC = Module(name="mlx5_core", firmware=("mellanox/a.bin", "mellanox/b.bin"))
VXLAN = Module(name="vxlan")
SOUND_CARD = Module(name="snd")
ETH0 = Interface(name="eth0", driver="mlx5_core", bus="0000:3b:00.0", default_route=True)
USE = Snapshot(
    taken_at=NEVER,
    kernel=BLIND,
    modules=(NIC, VXLAN, SOUND_CARD),
    firmware=BLIND,
    packages=BLIND,
    condition=WHOLE,
    equipment=Hardware(interfaces=(ETH0, Interface(name="flannel.1", driver="vxlan")), devices=()),
    dkms=(),
    settings=(),
    boot_next="",
    evidence=(),
)
TREE = ModuleTree(
    release="6.1-old",
    names=("mlx5_core", "snd", "vxlan"),
    builtin=("ext4",),
    drivers=(ModulesForDevice(alias="pci:v15b3", modules=("mlx5_core",)),),
)
BEFORE = BootSetDetails(
    boot_set=boot_set(),
    firmware=HashedFileTree(files=(("mellanox/a.bin.zst", "1" * 64), ("other.bin", "2" * 64))),
    modules=TREE,
    options=(("BPF_SYSCALL", "y"), ("NET_SCH_FQ", "m")),
    microcode=(("kernel/x86/microcode/GenuineIntel.bin", "1" * 64),),
    build="#1 SMP Debian 6.1.1-1",
)
NEXT = replace(
    BEFORE,
    boot_set=replace(BEFORE.boot_set, release="6.2-new", kernel="k", initrd="i", modules="m"),
    modules=replace(TREE, release="6.2-new"),
)
