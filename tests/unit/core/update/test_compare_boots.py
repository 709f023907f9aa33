"""What the next boot will change, row by row: each area, each danger, and what is not known."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.core.update.snapshots import BEFORE, BLIND, NEXT, NIC, SOUND_CARD, TREE, USE, VXLAN
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.status_enums import ChangeArea, ChangeRisk
from trialboot.core.update.compare_boots import list_boot_changes, list_failed_pre_checks
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.host_snapshot import BootSetDetails, FactsOutsideBootSet, Snapshot
from trialboot.core.update.modules_and_devices import (
    BootTimeSetting,
    DeviceFirmware,
    Dkms,
    Hardware,
    Module,
    ModuleFile,
    ModulesForDevice,
)
from trialboot.core.update.next_boot_change import Change, ChangeKind, sort_by_risk
from trialboot.core.update.running_kernel import Kernel

USED = "this host uses it"


ALONE = FactsOutsideBootSet()


def rows(
    then: BootSetDetails, taken: Snapshot = USE, ahead: FactsOutsideBootSet = ALONE
) -> list[Change]:
    return list(list_boot_changes(BEFORE, then, taken, ahead))


def told(found: list[Change]) -> list[tuple[str, str, str, str, str]]:
    return [(str(r.area), r.subject, r.before, r.after, str(r.risk)) for r in found]


def of(area: ChangeArea, found: list[Change]) -> list[tuple[str, str, str, str]]:
    return [(r.subject, r.before, r.after, str(r.risk)) for r in found if r.area is area]


def test_identical_boot_set_reports_no_changes() -> None:
    assert rows(BEFORE) == []
    assert rows(BEFORE, replace(USE, modules=BLIND)) == []


@pytest.mark.parametrize("name", ["lkp_Ubuntu_5_15_0_160_170_generic_113", "kpatch_5_14_0_1_1"])
def test_live_patch_module_is_not_reported_as_missing(name: str) -> None:
    patched = replace(USE, modules=(NIC, VXLAN, SOUND_CARD, Module(name=name, references=1)))
    assert rows(NEXT, patched) == rows(NEXT)


# --- kernel, initrd, command line ---------------------------------------------------------------


def loading(**parts: str) -> BootSetDetails:
    """Give the boot set from before with other parts."""
    return replace(BEFORE, boot_set=replace(BEFORE.boot_set, **parts))  # type: ignore[arg-type]  # by name


IMAGE = "image of 6.1-old"
PARTS = {
    "another kernel": (NEXT, ("kernel", "release", "6.1-old", "6.2-new")),
    "a kernel that was rebuilt under its name": (
        replace(loading(kernel="k"), build="#1 SMP Debian 6.1.2-1"),
        ("kernel", IMAGE, "#1 SMP Debian 6.1.1-1", "#1 SMP Debian 6.1.2-1"),
    ),
    "the same, and the banner does not tell": (
        loading(kernel="k"),
        ("kernel", IMAGE, "as before", "rebuilt"),
    ),
    "the same, banner unread": (
        replace(loading(kernel="k"), build=""),
        ("kernel", IMAGE, "as before", "rebuilt"),
    ),
    "another device tree, by its hash": (
        loading(devicetree="0123456789abcdef"),
        ("kernel", "device tree", "the firmware's", "0123456789ab"),
    ),
    "an initrd for the same kernel": (
        loading(initrd="i"),
        ("initrd", "initrd of 6.1-old", "as before", "rebuilt"),
    ),
    "other files in the same module tree": (
        loading(modules="m"),
        ("modules", "module tree", "as before", "other files"),
    ),
    "another command line, which is told whole": (
        loading(command_line="rw quiet"),
        ("command_line", "command line", "ro", "rw quiet"),
    ),
}


@pytest.mark.parametrize(("then", "row"), PARTS.values(), ids=PARTS)
def test_change_in_each_boot_set_part_is_reported(
    then: BootSetDetails, row: tuple[str, ...]
) -> None:
    assert told(rows(then)) == [(*row, "caution")]


MAKE_IT = (
    "rebuild it (update-initramfs -u -k 6.2-new, or dracut -f --kver 6.2-new), and then the "
    "boot menu (update-grub)"
)


@pytest.mark.parametrize(
    ("initrd", "damage", "after", "objected"),
    [
        ("", "", "missing", True),
        ("e", "empty", "empty", True),
        ("c", "cut short", "cut short", False),
    ],
)
def test_missing_or_damaged_initrd_is_rated_danger(
    initrd: str,
    damage: str,
    after: str,
    objected: bool,
) -> None:
    then = replace(NEXT, boot_set=replace(NEXT.boot_set, initrd=initrd), initrd_damage=damage)
    found = rows(then)
    assert [(r.after, r.risk) for r in found if r.area is ChangeArea.INITRD] == [
        (after, ChangeRisk.DANGER)
    ]
    assert [
        why for why in list_failed_pre_checks(found) if f"initrd of 6.2-new is {after}" in why
    ] == [f"the initrd of 6.2-new is {after}: {MAKE_IT}"] * objected


def test_objection_is_raised_if_grub_force_partuuid_skips_initrd() -> None:
    then = replace(NEXT, boot_set=replace(NEXT.boot_set, initrd=""), has_second_start=True)
    (why,) = [
        why
        for why in list_failed_pre_checks(list_boot_changes(BEFORE, then, USE))
        if "initrd" in why
    ]
    assert "without the initrd of 6.2-new, and the host boots with one now" in why
    assert "remove GRUB_FORCE_PARTUUID" in why


def test_missing_initrd_is_not_reported_if_host_boots_without_initrd() -> None:
    before, after = (replace(d, boot_set=replace(d.boot_set, initrd="")) for d in (BEFORE, NEXT))
    assert of(ChangeArea.INITRD, list(list_boot_changes(before, after, USE))) == []


def test_microcode_changes_in_initrd_are_reported() -> None:
    amd = ("kernel/x86/microcode/AuthenticAMD.bin", "3" * 64)
    intel = ("kernel/x86/microcode/GenuineIntel.bin", "2" * 64)
    then = replace(BEFORE, microcode=(amd, intel))
    assert of(ChangeArea.MICROCODE, rows(then)) == [
        ("AuthenticAMD.bin", "absent", "3" * 12, "caution"),
        ("GenuineIntel.bin", "1" * 12, "2" * 12, "caution"),
    ]
    assert rows(replace(BEFORE, microcode=BLIND)) == []
    assert list(list_boot_changes(replace(BEFORE, microcode=BLIND), then, USE)) == []


def test_changes_in_cni_relevant_kernel_options_are_reported() -> None:
    then = replace(NEXT, options=(("BPF_SYSCALL", "n"), ("NETKIT", "y"), ("NET_SCH_FQ", "y")))
    assert of(ChangeArea.OPTIONS, rows(then)) == [
        ("BPF_SYSCALL", "y", "n", "caution"),
        ("NETKIT", "n", "y", "notice"),
        ("NET_SCH_FQ", "m", "y", "notice"),
    ]
    signed = replace(BEFORE, options=(("MODULE_SIG", "y"), ("MODVERSIONS", "y")))
    found = list_boot_changes(signed, replace(NEXT, options=()), USE)
    assert {row.risk for row in found if row.area is ChangeArea.OPTIONS} == {ChangeRisk.NOTICE}
    assert of(ChangeArea.OPTIONS, rows(replace(NEXT, options=BLIND))) == []
    assert (
        of(ChangeArea.OPTIONS, list(list_boot_changes(replace(BEFORE, options=BLIND), then, USE)))
        == []
    )
    # The same image has the same options, whatever a file beside it says.
    assert rows(replace(BEFORE, options=())) == []


# --- modules ------------------------------------------------------------------------------------


def without(
    *names: str, drivers: tuple[ModulesForDevice, ...] | Unknown = TREE.drivers
) -> BootSetDetails:
    left = tuple(name for name in TREE.names if name not in names)
    return replace(NEXT, modules=replace(NEXT.modules, names=left, drivers=drivers))


def test_missing_modules_are_reported_with_dependent_interfaces() -> None:
    found = [r for r in rows(without("mlx5_core", "snd", "vxlan")) if r.area is ChangeArea.MODULES]
    assert [(r.subject, r.after, str(r.risk), r.why) for r in found] == [
        ("mlx5_core", "missing", "danger", "drives eth0, which the default route needs"),
        ("vxlan", "missing", "danger", "drives flannel.1"),
        ("snd", "missing", "caution", ""),
    ]


def test_missing_network_module_is_objection() -> None:
    assert list_failed_pre_checks(rows(without("snd"))) == ()
    assert list_failed_pre_checks(rows(without("snd", "vxlan"))) == (
        (
            "vxlan is missing from the next kernel (drives flannel.1); "
            "is a package such as linux-modules-extra missing?"
        ),
    )


def test_built_in_or_renamed_module_is_not_reported_as_missing() -> None:
    builtin = without("vxlan")
    builtin = replace(builtin, modules=replace(builtin.modules, builtin=("vxlan",)))
    assert of(ChangeArea.MODULES, rows(builtin)) == []
    renamed = without("vxlan", drivers=(ModulesForDevice(alias="vxlan", modules=("vxlan2",)),))
    assert of(ChangeArea.MODULES, rows(renamed)) == [
        ("vxlan", "loaded", "is vxlan2 now", "caution")
    ]
    assert list_failed_pre_checks(rows(renamed)) == ()
    listed = without("vxlan", drivers=(ModulesForDevice(alias="vxlan", modules=("vxlan",)),))
    assert len(list_failed_pre_checks(rows(listed))) == 1, "depmod lists it, and its file is gone"


@pytest.mark.parametrize(
    ("name", "now"),
    [
        ("nft_counter", "nf_tables"),  # Linux 5.15 -> 6.8: Ubuntu 22.04's own step
        ("nft_objref", "nf_tables"),  # 6.1 -> 6.12: Debian 12 -> 13
        ("nf_log_common", "nf_log_syslog"),
        ("nf_flow_table_ipv4", "nf_flow_table_inet"),
        ("nf_conntrack_ipv4", "nf_conntrack"),  # 4.18 -> 4.19, and RHEL 8.3 by backport
        # Those of an arm64 node, 6.12 -> 7.3.
        *(("crct10dif_ce", "crc_t10dif"), ("polyval_ce", "libgf128hash"), ("sha1_ce", "libsha1")),
        *(("polyval_generic", "libgf128hash"), ("sha256_arm64", "libsha256")),
        ("sha2_ce", "libsha256"),
    ],
)
def test_module_merged_into_another_is_not_reported_as_missing(name: str, now: str) -> None:
    use = replace(USE, modules=(Module(name=name, references=40),))
    there = replace(NEXT, modules=replace(NEXT.modules, names=(now,)))
    assert of(ChangeArea.MODULES, rows(there, use)) == [
        (name, "loaded", f"is {now} now", "notice")
    ]
    assert list_failed_pre_checks(rows(there, use)) == ()
    assert of(ChangeArea.MODULES, rows(NEXT, use))[0][2] == "missing"


def test_library_module_no_longer_needed_is_not_reported_as_missing() -> None:
    """Debian 12 -> 13 loses t10_pi on each host with a disk, and 6.12 -> 6.18 has many more."""
    loaded = (
        Module(name="t10_pi", references=2, users=("sd_mod", "nvme_core")),
        Module(name="chacha_x86_64", references=1, users=("libchacha20poly1305",)),
        Module(name="libchacha20poly1305", references=1, users=("wireguard",)),
        Module(name="crc32_pclmul"),
        Module(name="used_by_the_lost", references=1, users=("lost",)),
        Module(name="used_otherwise_too", references=2, users=("sd_mod",)),
        Module(name="lost"),
        Module(name="udp_tunnel", references=1, users=("vxlan",)),
    )
    names = ("nvme_core", "sd_mod", "vxlan", "wireguard")
    there = replace(NEXT, modules=replace(NEXT.modules, names=names, builtin=("crc32",)))
    found = rows(there, replace(USE, modules=loaded))
    assert [(r.subject, r.after, str(r.risk)) for r in found if r.area is ChangeArea.MODULES] == [
        ("udp_tunnel", "missing", "danger"),
        ("used_by_the_lost", "missing", "caution"),
        ("used_otherwise_too", "missing", "caution"),
        ("lost", "missing", "caution"),
        ("t10_pi", "not needed any more", "notice"),
        ("chacha_x86_64", "not needed any more", "notice"),
        ("libchacha20poly1305", "not needed any more", "notice"),
        ("crc32_pclmul", "is crc32 now", "notice"),
    ]


@pytest.mark.parametrize(
    ("answers", "after", "risk"),
    [
        (("netfilter",), "is netfilter now", "notice"),  # Debian's Linux 7.2
        (("other",), "is other now", "caution"),
        ((), "missing", "danger"),
        (("nfnetlink",), "missing", "danger"),  # depmod still lists a file that is gone
    ],
)
def test_module_is_treated_as_replaced_only_if_all_its_protocols_remain(
    answers: tuple[str, ...], after: str, risk: str
) -> None:
    protocols = ("net-pf-16-proto-12", "net-pf-16-proto-13")
    nfnetlink = Module(name="nfnetlink", references=9, protocols=protocols)
    drivers = (
        ModulesForDevice(alias=protocols[0], modules=answers),
        ModulesForDevice(alias=protocols[1], modules=()),
    )
    tree = replace(NEXT.modules, names=("other",), builtin=("netfilter",), drivers=drivers)
    use = replace(USE, modules=(nfnetlink,))
    found = of(ChangeArea.MODULES, rows(replace(NEXT, modules=tree), use))
    assert found == [("nfnetlink", "loaded", "missing", "danger")]
    both = tuple(replace(driver, modules=answers) for driver in drivers)
    found = of(ChangeArea.MODULES, rows(replace(NEXT, modules=replace(tree, drivers=both)), use))
    assert found == [("nfnetlink", "loaded", after, risk)]


def test_missing_module_is_reported_even_if_interfaces_are_unknown() -> None:
    blind = replace(USE, equipment=Hardware(interfaces=BLIND, devices=()))
    found = of(ChangeArea.MODULES, rows(without("vxlan", drivers=BLIND), blind))
    assert found == [("vxlan", "loaded", "missing", "caution")]


def test_unreadable_module_list_is_reported_as_unknown() -> None:
    found = of(ChangeArea.MODULES, rows(NEXT, replace(USE, modules=BLIND)))
    assert found == [("modules in use", "loaded", "not known: no permission", "caution")]


def with_files(detail: BootSetDetails, *files: ModuleFile) -> BootSetDetails:
    return replace(detail, modules=replace(detail.modules, used=files))


REBUILT = loading(modules="m")
FILE = ModuleFile(name="vxlan", path="vxlan.ko", signed=True, parameters=("udp_port", "x"))
FILES = {
    "a newer version": (
        *(NEXT, replace(FILE, version="1"), replace(FILE, version="2")),
        [("vxlan version", "1", "2", "caution")],
    ),
    "a version that is new": (NEXT, FILE, replace(FILE, version="2"), []),
    "rebuilt, by build-id": (
        *(REBUILT, replace(FILE, build_id="aa"), replace(FILE, build_id="bb")),
        [("vxlan", "as loaded", "rebuilt", "caution")],
    ),
    "rebuilt, by srcversion": (
        *(REBUILT, replace(FILE, srcversion="a"), replace(FILE, srcversion="b")),
        [("vxlan", "as loaded", "rebuilt", "caution")],
    ),
    "another kernel has other builds anyway": (
        *(NEXT, replace(FILE, build_id="aa"), replace(FILE, build_id="bb")),
        [],
    ),
    "a parameter is gone": (
        *(NEXT, FILE, replace(FILE, parameters=("x",))),
        [("vxlan parameter udp_port", "there", "gone", "notice")],
    ),
    "no longer signed": (
        *(NEXT, FILE, replace(FILE, signed=False)),
        [("vxlan signature", "signed", "not signed", "notice")],
    ),
    "never signed": (NEXT, replace(FILE, signed=False), replace(FILE, signed=False), []),
    "new here": (NEXT, None, FILE, []),
}


@pytest.mark.parametrize(("then", "old", "new", "found"), FILES.values(), ids=FILES)
def test_changed_files_of_loaded_modules_are_reported(
    then: BootSetDetails, old: ModuleFile | None, new: ModuleFile, found: list[tuple[str, ...]]
) -> None:
    before = with_files(BEFORE, *([old] if old else []))
    assert (
        of(ChangeArea.MODULES, list(list_boot_changes(before, with_files(then, new), USE)))
        == found
    )


def test_new_module_file_is_compared_with_loaded_module_not_with_old_file() -> None:
    loaded = replace(USE, modules=(replace(VXLAN, build_id="aa", version="1"),))
    then = with_files(REBUILT, replace(FILE, build_id="bb"))
    before = with_files(BEFORE, replace(FILE, build_id="bb"))
    found = of(ChangeArea.MODULES, list(list_boot_changes(before, then, loaded)))
    assert found == [("vxlan", "as loaded", "rebuilt", "caution")]
    newer = with_files(NEXT, replace(FILE, version="2"))
    found = of(ChangeArea.MODULES, list(list_boot_changes(BEFORE, newer, loaded)))
    assert found == [("vxlan version", "1", "2", "caution")]


def test_unsigned_module_is_rated_danger_if_signatures_are_enforced() -> None:
    then = with_files(NEXT, replace(FILE, signed=False))
    before = with_files(BEFORE, FILE)
    forced = replace(then, options=(("MODULE_SIG_FORCE", "y"),))
    (row,) = [r for r in list_boot_changes(before, forced, USE) if r.subject == "vxlan signature"]
    assert (row.risk, row.why) == (
        ChangeRisk.DANGER,
        "the next kernel accepts signed modules only",
    )
    never = with_files(BEFORE, replace(FILE, signed=False))
    (row,) = [r for r in list_boot_changes(never, forced, USE) if r.subject == "vxlan signature"]
    assert (row.before, row.after, row.risk) == ("not signed", "not signed", ChangeRisk.DANGER)
    (row,) = [
        r
        for r in list_boot_changes(before, replace(then, options=BLIND), USE)
        if "sig" in r.subject
    ]
    assert row.risk is ChangeRisk.NOTICE


def test_driver_change_is_reported_per_device_modalias() -> None:
    def then(*modules: str) -> BootSetDetails:
        return without(drivers=(ModulesForDevice(alias="pci:v15b3", modules=modules),))

    assert of(ChangeArea.DRIVERS, rows(then("mlx6"))) == [
        ("pci:v15b3", "mlx5_core", "mlx6", "caution")
    ]
    assert of(ChangeArea.DRIVERS, rows(then())) == [
        ("pci:v15b3", "mlx5_core", "no driver", "danger")
    ]
    assert of(ChangeArea.DRIVERS, rows(without(drivers=BLIND))) == []


def test_cpu_modalias_is_ignored_for_driver_changes() -> None:
    cpu = "cpu:type:x86,ven0000fam0006mod0055:feature:,0081"
    before = replace(BEFORE, modules=replace(TREE, drivers=(driver(cpu, "mlx5_core"),)))
    then = without(drivers=(driver(cpu, "intel_uncore"),))
    assert of(ChangeArea.DRIVERS, list(list_boot_changes(before, then, USE))) == []


def driver(alias: str, *modules: str) -> ModulesForDevice:
    return ModulesForDevice(alias=alias, modules=modules)


def test_built_in_or_unloaded_driver_is_not_reported_as_changed() -> None:
    none = ModulesForDevice(alias="pci:v15b3", modules=())
    builtin = without("mlx5_core", drivers=(none,))
    modules = replace(builtin.modules, builtin=("ext4", "mlx5_core"))
    assert of(ChangeArea.DRIVERS, rows(replace(builtin, modules=modules))) == []
    idle = replace(USE, modules=(VXLAN,))
    assert of(ChangeArea.DRIVERS, rows(without(drivers=(none,)), idle)) == []
    assert (
        of(ChangeArea.DRIVERS, rows(without(drivers=(none,)), replace(USE, modules=BLIND))) == []
    )
    both = ModulesForDevice(alias="pci:v15b3", modules=("mlx5_core", "other"))
    assert of(ChangeArea.DRIVERS, rows(without(drivers=(both,)))) == []


def test_unbuilt_and_upgraded_dkms_modules_are_reported() -> None:
    zfs, old = Dkms(name="zfs", version="2", release="6.1-old"), "6.1-old"
    nvidia = Dkms(name="nvidia", version="1", release=old)
    built = (
        *(nvidia, zfs, Dkms(name="nvidia", version="2", release="6.2-new")),
        *(Dkms(name="drbd", version="9", release=old), Dkms(name="x", version="1", release="5")),
        Dkms(name="drbd", version="9", release="6.2-new"),
    )
    found = of(ChangeArea.DKMS, rows(NEXT, replace(USE, dkms=built)))
    assert found == [("nvidia", "1", "2", "caution"), ("zfs", "2", "not built", "caution")]
    assert of(ChangeArea.DKMS, rows(NEXT, replace(USE, dkms=BLIND))) == []


# --- firmware -----------------------------------------------------------------------------------


def firmware(*files: tuple[str, str]) -> BootSetDetails:
    return replace(BEFORE, firmware=HashedFileTree(files=tuple(sorted(files))))


OTHER = ("other.bin", "2" * 64)
FIRMWARE = {
    "what this host uses": (
        firmware(("mellanox/a.bin.zst", "3" * 64), OTHER),
        [("mellanox/a.bin.zst", "1" * 12, "3" * 12, "caution", USED)],
    ),
    "what nobody asks for": (
        firmware(("mellanox/a.bin.zst", "1" * 64), ("other.bin", "3" * 64), ("x", "4" * 64)),
        [("other.bin", "2" * 12, "3" * 12, "notice", ""), ("x", "absent", "new", "notice", "")],
    ),
    "lost": (
        firmware(OTHER),
        [("mellanox/a.bin.zst", "there", "gone", "danger", USED)],
    ),
    "compressed in another way": (
        firmware(("mellanox/a.bin.xz", "3" * 64), OTHER),
        [
            ("mellanox/a.bin.xz", "absent", "new", "caution", USED),
            (
                "mellanox/a.bin.zst",
                "there",
                "gone, mellanox/a.bin.xz is taken",
                "caution",
                USED,
            ),
        ],
    ),
    "newly found": (
        firmware(("mellanox/a.bin.zst", "1" * 64), ("mellanox/b.bin", "3" * 64), OTHER),
        [("mellanox/b.bin", "absent", "new", "caution", USED)],
    ),
    "an update before it": (
        firmware(("mellanox/a.bin.zst", "1" * 64), ("updates/mellanox/a.bin", "3" * 64), OTHER),
        [("updates/mellanox/a.bin", "absent", "new", "caution", USED)],
    ),
    "a form that the kernel takes last": (
        firmware(("mellanox/a.bin.zst", "1" * 64), ("mellanox/a.bin.xz", "3" * 64), OTHER),
        [("mellanox/a.bin.xz", "absent", "new", "notice", "")],
    ),
}


@pytest.mark.parametrize(("then", "found"), FIRMWARE.values(), ids=FIRMWARE)
def test_firmware_change_is_rated_by_the_file_the_kernel_would_load(
    then: BootSetDetails, found: list[tuple[str, ...]]
) -> None:
    assert sorted(
        (r.subject, r.before, r.after, str(r.risk), r.why) for r in rows(then)
    ) == sorted(found)


WIFI = Module(name="iwlwifi", firmware=("iwlwifi-*.ucode", "iwlwifi-a.ucode"))
CARDS = (("iwlwifi-a.ucode", "1" * 64), ("iwlwifi-b.ucode", "2" * 64))


@pytest.mark.parametrize(
    ("then", "found"),
    [
        ((CARDS[0], ("iwlwifi-b.ucode", "3" * 64)), {"iwlwifi-b.ucode": ChangeRisk.CAUTION}),
        ((*CARDS, ("iwlwifi-c.ucode", "3" * 64)), {"iwlwifi-c.ucode": ChangeRisk.CAUTION}),
        # Another card's file may have gone: that is not certain to harm.
        (CARDS[:1], {"iwlwifi-b.ucode": ChangeRisk.CAUTION}),
        (CARDS[1:], {"iwlwifi-a.ucode": ChangeRisk.DANGER}),
        ((), {"iwlwifi-a.ucode": ChangeRisk.DANGER, "iwlwifi-b.ucode": ChangeRisk.DANGER}),
        ((*CARDS, ("iwlwifi-d.bin", "3" * 64)), {"iwlwifi-d.bin": ChangeRisk.NOTICE}),
    ],
)
def test_firmware_matching_driver_wildcard_counts_as_used(
    then: tuple[tuple[str, str], ...], found: dict[str, ChangeRisk]
) -> None:
    changed = list_boot_changes(firmware(*CARDS), firmware(*then), replace(USE, modules=(WIFI,)))
    told = {row.subject: row for row in changed}
    assert {subject: row.risk for subject, row in told.items()} == found
    assert not [row for row in told.values() if "is taken" in row.after]


SILENT = Module(name="ice", firmware=Unknown("ice.ko: no such file"))


@pytest.mark.parametrize("modules", [BLIND, (NIC, SILENT)])
def test_firmware_usage_is_unknown_if_module_info_is_unreadable(
    modules: tuple[Module, ...] | Unknown,
) -> None:
    (row,) = rows(firmware(OTHER), replace(USE, modules=modules))
    assert (row.risk, row.why) == (ChangeRisk.CAUTION, "whether this host uses it is not known")


@pytest.mark.parametrize(
    ("asked", "missing"),
    [
        (("mellanox/a.bin", "mellanox/b.bin"), []),
        (("mellanox/a.bin", "mellanox/new.bin"), []),
        (("mellanox/new.bin",), ["mellanox/new.bin"]),
        ((), []),
    ],
)
def test_firmware_is_reported_missing_if_no_requested_file_exists(
    asked: tuple[str, ...], missing: list[str]
) -> None:
    then = with_files(NEXT, ModuleFile(name="mlx5_core", path="mlx5_core.ko", firmware=asked))
    found = [row.subject for row in rows(then) if row.kind is ChangeKind.FIRMWARE_MISSING]
    assert found == missing
    had_none = replace(NIC, firmware=Unknown("no file"))
    blind = rows(then, replace(USE, modules=(had_none,)))
    assert [row for row in blind if row.kind is ChangeKind.FIRMWARE_MISSING] == []


def test_compressed_firmware_is_missing_if_next_kernel_lacks_decompressor() -> None:
    able = (("FW_LOADER_COMPRESS", "y"), ("FW_LOADER_COMPRESS_ZSTD", "y"))
    now = replace(BEFORE, options=able)
    asked = NIC.firmware
    assert isinstance(asked, tuple)
    following = ModuleFile(name="mlx5_core", path="mlx5_core.ko", firmware=asked)
    then = replace(with_files(NEXT, following), options=(("FW_LOADER_COMPRESS", "n"),))
    (row,) = [
        row for row in list_boot_changes(now, then, USE) if row.kind is ChangeKind.FIRMWARE_MISSING
    ]
    assert (row.subject, row.before, row.after) == ("mellanox/a.bin", "read now", "not readable")
    assert "cannot read the compressed file that is there" in row.why
    same = replace(then, options=able)
    assert not [
        row for row in list_boot_changes(now, same, USE) if row.kind is ChangeKind.FIRMWARE_MISSING
    ]


def test_effect_of_removed_firmware_is_unknown_with_custom_firmware_path() -> None:
    line = "ro firmware_class.path=/opt/firmware"
    then = replace(firmware(OTHER), boot_set=replace(BEFORE.boot_set, command_line=line))
    (row,) = [row for row in rows(then) if row.area is ChangeArea.FIRMWARE]
    assert row.kind is ChangeKind.FIRMWARE_NOT_KNOWN


def test_presence_of_new_firmware_is_unknown_with_custom_firmware_path() -> None:
    line = "ro firmware_class.path=/opt/firmware"
    asking = ModuleFile(name="mlx5_core", path="mlx5_core.ko", firmware=("mellanox/new.bin",))
    then = replace(NEXT, boot_set=replace(NEXT.boot_set, command_line=line))
    (row,) = [row for row in rows(with_files(then, asking)) if row.area is ChangeArea.FIRMWARE]
    assert (row.kind, row.subject) == (ChangeKind.FIRMWARE_NOT_KNOWN, "mellanox/new.bin")
    assert row.why.endswith("the folder of firmware_class.path may have it")


LINKED = (("mellanox/a.bin.zst", "of the link"), ("mellanox/a-1.zst", "1"), OTHER)
LINK = ("mellanox/a.bin.zst", "a-1.zst")


@pytest.mark.parametrize(
    ("files", "target", "found"),
    [
        (LINKED, "a-1.zst", []),
        (
            (LINKED[0], ("mellanox/a-1.zst", "2"), OTHER),
            "a-1.zst",
            [("mellanox/a-1.zst", "1", "2", "caution")],
        ),
        ((LINKED[0], OTHER), "a-1.zst", [("mellanox/a-1.zst", "there", "gone", "danger")]),
        (
            (("mellanox/a.bin.zst", "other"), ("mellanox/a-2.zst", "2"), OTHER),
            "a-2.zst",
            [
                ("mellanox/a-1.zst", "there", "gone, mellanox/a-2.zst is taken", "caution"),
                ("mellanox/a-2.zst", "absent", "new", "caution"),
                ("mellanox/a.bin.zst", "of the link", "other", "caution"),
            ],
        ),
    ],
)
def test_symlink_target_of_used_firmware_counts_as_used(
    files: tuple[tuple[str, str], ...], target: str, found: list[tuple[str, ...]]
) -> None:
    old = replace(BEFORE, firmware=HashedFileTree(files=LINKED, links=(LINK,)))
    new = replace(BEFORE, firmware=HashedFileTree(files=files, links=((LINK[0], target),)))
    assert sorted(of(ChangeArea.FIRMWARE, list(list_boot_changes(old, new, USE)))) == found


PATHS = st.dictionaries(st.sampled_from("abcd"), st.sampled_from("12"))


@given(PATHS, PATHS)
def test_each_changed_firmware_file_yields_one_change(
    old: dict[str, str], new: dict[str, str]
) -> None:
    before, then = firmware(*old.items()), firmware(*new.items())
    differ = {path for path in {*old, *new} if old.get(path) != new.get(path)}
    assert [r.subject for r in list_boot_changes(before, then, USE)] == sorted(differ)


# --- what the next start does beside ------------------------------------------------------------


def beside(
    ahead: FactsOutsideBootSet = ALONE, **shown: object
) -> list[tuple[str, str, str, str, str]]:
    """Tell what changes beside a boot set that stays; `shown` are parts of the snapshot."""
    return told(rows(BEFORE, replace(USE, **shown), ahead))  # type: ignore[arg-type]  # by name


def test_staged_kexec_or_bootnext_or_third_party_one_shot_is_rated_danger() -> None:
    kernel = Kernel(release="6.1-old", version="", command_line="", boot=BootId(""))
    assert beside(kernel=kernel) == []
    assert beside(kernel=replace(kernel, kexec_staged=True)) == [
        ("loader", "kexec", "nothing staged", "a kernel is staged", "danger")
    ]
    row = ("loader", "UEFI BootNext", "this loader", "Boot0003 «Windows»", "danger")
    assert beside(boot_next="Boot0003 «Windows»") == [row]
    assert beside(boot_next=BLIND) == []
    row = ("loader", "one-shot", "none", "«Linux 6.0»", "danger")
    assert beside(FactsOutsideBootSet(once="Linux 6.0")) == [row]


def test_nonexistent_default_entry_is_reported_only_if_boot_set_changes() -> None:
    lost = FactsOutsideBootSet(fell_back="«gone» names nothing")
    row = ("default", "an entry by name", "the first one", "caution")
    assert of(ChangeArea.LOADER, rows(NEXT, USE, lost)) == [row]
    assert rows(BEFORE, USE, lost) == []


def test_stale_initrd_is_reported_only_if_boot_set_changes() -> None:
    stale = FactsOutsideBootSet(stale=("the package firmware-x", "/etc/modprobe.d/a.conf"))
    told_as = "older than the package firmware-x, /etc/modprobe.d/a.conf"
    row = ("initrd of 6.2-new", "up to date", told_as, "caution")
    assert of(ChangeArea.INITRD, rows(NEXT, USE, stale)) == [row]
    assert of(ChangeArea.INITRD, rows(NEXT, USE, FactsOutsideBootSet(stale=BLIND))) == []
    assert rows(BEFORE, USE, stale) == []


def test_device_firmware_pending_activation_is_reported() -> None:
    disks = (
        DeviceFirmware(kind="nvme", name="nvme0", running="1.0", stored="1.2"),
        DeviceFirmware(kind="nvme", name="nvme1", running="1.2"),
    )
    assert beside(equipment=replace(USE.equipment, devices=disks)) == [
        ("devices", "nvme nvme0", "1.0", "1.2", "caution")
    ]


def setting(kind: str, subject: str, value: str) -> BootTimeSetting:
    return BootTimeSetting(kind=kind, subject=subject, value=value, source="/etc/x.conf")


def test_settings_changed_since_boot_are_reported() -> None:
    then = (
        setting("sysctl", "net.ipv4.ip_forward", "1"),
        setting("file", "/etc/fstab", "a" * 64),
        setting("blacklist", "pcspkr", ""),
    )
    now = (
        setting("sysctl", "net.ipv4.ip_forward", "0"),
        setting("sysctl", "vm.swappiness", "1"),
        setting("file", "/etc/fstab", "b" * 64),
        setting("blacklist", "vxlan", ""),
        setting("blacklist", "floppy", ""),
    )
    assert beside(FactsOutsideBootSet(settings_then=then), settings=now) == [
        ("settings", "blacklist vxlan", "not set", "set", "caution"),
        ("settings", "sysctl net.ipv4.ip_forward", "1", "0", "caution"),
        ("settings", "blacklist floppy", "not set", "set", "notice"),
        ("settings", "blacklist pcspkr", "set", "not set", "notice"),
        ("settings", "file /etc/fstab", "a" * 12, "b" * 12, "notice"),
        ("settings", "sysctl vm.swappiness", "not set", "1", "notice"),
    ]
    assert beside(FactsOutsideBootSet(settings_then=then), settings=then) == []
    fstab = ("settings", "file /etc/fstab")
    assert beside(settings=then[1:2]) == [(*fstab, "absent", "new", "notice")]
    assert beside(FactsOutsideBootSet(settings_then=then[1:2])) == [
        (*fstab, "there", "gone", "notice")
    ]


def test_secret_value_of_a_setting_is_masked() -> None:
    now = setting("sysctl", "net.ipv6.conf.all.stable_secret", "1:2::3")
    ((_, _, _, after, _),) = beside(FactsOutsideBootSet(settings_then=()), settings=(now,))
    assert after == "***"


def test_networkmanager_files_are_compared_only_if_recorded_at_boot() -> None:
    main = setting("file", "/etc/NetworkManager/NetworkManager.conf", "a" * 64)
    link = setting("file", "/etc/NetworkManager/system-connections/eth0.nmconnection", "b" * 64)
    assert beside(FactsOutsideBootSet(settings_then=(main,)), settings=(main, link)) == [
        ("settings", f"file {link.subject}", "absent", "new", "notice")
    ]
    assert beside(FactsOutsideBootSet(settings_then=()), settings=(main, link)) == []


@pytest.mark.parametrize(
    "path",
    [
        "/etc/cni/net.d/calico-kubeconfig",
        "/etc/default/grub",
        "/etc/dracut.conf.d/a.conf",
        "/etc/initramfs-tools/modules",
    ],
)
def test_config_file_not_read_at_boot_is_ignored(path: str) -> None:
    then, now = (setting("file", path, letter * 64) for letter in "ab")
    assert beside(FactsOutsideBootSet(settings_then=(then,)), settings=(now,)) == []
    assert beside(settings=(now,)) == []


def test_setting_that_older_release_recorded_from_run_is_not_reported_as_changed() -> None:
    then = BootTimeSetting(
        kind="sysctl", subject="net.a", value="2", source="/run/sysctl.d/a.conf"
    )
    hidden = replace(then, value="1", source="/usr/lib/sysctl.d/a.conf")
    assert beside(FactsOutsideBootSet(settings_then=(then,)), settings=()) == []
    assert beside(FactsOutsideBootSet(settings_then=(then,)), settings=(hidden,)) == []


def test_unreadable_settings_are_not_reported_as_changed() -> None:
    assert beside(settings=BLIND) == beside(FactsOutsideBootSet(settings_then=BLIND)) == []
    now = (setting("blacklist", "vxlan", ""),)
    (found,) = rows(BEFORE, replace(USE, modules=BLIND, settings=now))
    assert found.risk is ChangeRisk.NOTICE


def test_changes_are_sorted_by_risk_then_area() -> None:
    every = tuple(
        Change(area=area, subject="x", before="a", after="b", risk=risk)
        for area in reversed(ChangeArea)
        for risk in reversed(ChangeRisk)
    )
    found = sort_by_risk(every)
    assert [row.risk for row in found] == [risk for risk in ChangeRisk for _ in ChangeArea]
    assert [row.area for row in found] == [*ChangeArea] * len(ChangeRisk)
