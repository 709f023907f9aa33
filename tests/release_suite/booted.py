"""What the support matrix calls booted, and the tests that each row rests on."""

from dataclasses import dataclass
from typing import Final

from tests.vm.released import RELEASES


@dataclass(frozen=True)
class Row:
    """A row of a table. Its tests run in one job, which has the row's name."""

    name: str
    cells: tuple[str, ...]
    tests: tuple[str, ...]


def story(file: str, test: str, parameters: str = "bookworm") -> str:
    """Return the id of a test of tests/vm."""
    return f"tests/vm/test_{file}.py::test_{test}" + (f"[{parameters}]" if parameters else "")


def cells(host: str, *faults: str) -> tuple[str, ...]:
    """Return the ids of the matrix's cells for a release and host, such as `trixie-lvm`."""
    test = "host_ends_up_on_known_good_after_each_fault"
    return tuple(story("matrix", test, f"{host}-{fault}") for fault in faults)


def _layout(host: str, *told: str) -> Row:
    return Row(host.partition("-")[2], told, cells(host, "panic-early", "nothing"))


def _on_base(name: str, told: str, *faults: str) -> Row:
    return Row(name, (told,), cells("bookworm-grub-bios", *faults))


def _power_cut(phase: str, told: str) -> Row:
    test = story(
        "power_cuts", "host_recovers_after_power_cut_in_failing_trial", f"bookworm-{phase}"
    )
    return Row(f"cut-{phase}", (f"a power cut {told}",), (test,))


_12, _13 = "Debian 12", "Debian 13"
_BIOS, _UEFI = "GRUB, BIOS", "GRUB, UEFI"

HOSTS_HEAD: Final = ("distribution", "boot loader", "disks", "one-shot")
HOSTS: Final = (
    _layout("bookworm-grub-bios", _12, _BIOS, "ext4", "`grubenv`"),
    Row(
        "secure-boot",
        (_12, "GRUB, Secure Boot", "ext4", "`grubenv`"),
        (
            story("secure_boot", "panic_is_rolled_back"),
            story("secure_boot", "good_upgrade_is_blessed"),
        ),
    ),
    _layout("bookworm-lvm", _12, _UEFI, "LVM", "the ESP"),
    _layout("bookworm-btrfs", _12, _UEFI, "btrfs", "the ESP"),
    _layout("bookworm-mdraid-plain", _12, _BIOS, "RAID1, metadata 1.2", "another partition"),
    _layout("bookworm-mdraid-uefi-end", _12, _UEFI, "RAID1, metadata 1.0", "BootNext"),
    Row(
        "kexec",
        (_12, _BIOS, "RAID1, metadata 1.0", "kexec"),
        (story("kexec_trial", "good_upgrade_by_kexec_is_blessed_and_panic_is_rolled_back"),),
    ),
    _layout("bookworm-systemd-boot", _12, "systemd-boot 252", "ext4", "EFI variable"),
    _layout("trixie-systemd-boot-tries", _13, "systemd-boot 257", "ext4", "EFI variable"),
    _layout("trixie-encrypted", _13, _BIOS, "LUKS2 root, separate `/boot`", "`grubenv`"),
    _layout(
        "trixie-rented",
        *(_13, f"{_UEFI}, Ubuntu's menu", "RAID1, two ESPs with one serial number"),
        "RAID member",
    ),
    Row(
        "arm64",
        (f"{_13}, arm64", _UEFI, "ext4", "`grubenv`"),
        (story("arm_story", "arm64_good_upgrade_is_blessed_and_panic_is_rolled_back", ""),),
    ),
    Row(
        "dnf",
        ("Debian sid with the rpm, dnf and dracut", "GRUB with boot entries", "XFS", "`grubenv`"),
        (story("dnf_story", "dnf_host_survives_power_cuts_a_panic_and_bad_firmware", ""),),
    ),
)

FAULTS_HEAD: Final = ("the node recovered from",)
FAULTS: Final = (
    _on_base("kernel", "a missing or truncated kernel", "vmlinuz-truncated", "vmlinuz-missing"),
    _on_base(
        *("initrd", "a missing or truncated initrd, a wrong root, no init"),
        *("initrd-missing", "initrd-truncated", "root-wrong", "init-broken"),
    ),
    _on_base("modules", "no modules", "modules-missing"),
    _on_base("grubenv", "a damaged `grubenv`", "grubenv-garbage"),
    _on_base("immutable-grubenv", "an immutable `grubenv`", "grubenv-immutable-at-arming"),
    _on_base("full-disk", "a full root file system", "root-full-at-arming"),
    _on_base("missing-firmware", "the removal of its uplink's firmware", "firmware-missing"),
    Row(
        "signature",
        ("a broken signature",),
        (story("secure_boot", "kernel_with_broken_signature_is_not_started"),),
    ),
    Row(
        "lost-one-shot",
        ("a lost one-shot",),
        (story("lost_one_shots", "lost_one_shot_of_systemd_boot_is_set_again"),),
    ),
    Row(
        "probation",
        ("a power cut and two panics on probation",),
        (
            story(
                "probation_story",
                "blessed_kernel_is_rolled_back_after_two_panics_but_not_after_power_cut",
            ),
        ),
    ),
    Row(
        "plain-way",
        ("bad firmware, a panic and a hang, each in the first update after `trialboot arm`",),
        (
            story("plain_host", "first_firmware_update_after_arming_is_rolled_back"),
            story("plain_host", "panic_in_first_trial_after_arming_is_rolled_back"),
            story("plain_host", "hang_in_first_trial_after_arming_is_rolled_back"),
        ),
    ),
    _on_base("watchdog", "a hang in the initrd, with a watchdog", "hang-with-watchdog"),
    _on_base("emergency", "emergency mode", "emergency-mode"),
    _power_cut("candidate-starts", "at the start of a candidate"),
    _power_cut("on-trial", "in its trial"),
    _power_cut("failed", "after its failure"),
    _power_cut("known-good-starts", "at the start of the known-good"),
    _power_cut("known-good-is-verified", "while the known-good is verified"),
    Row("ebpf", ("refused eBPF programs",), cells("bookworm-systemd-boot", "programs-refused")),
    _on_base("silent-network", "a silent network", "silent-network"),
    Row(
        "lost-disks",
        ("lost disks",),
        (
            story(
                "host_story", "lost_disks_cause_rollback_but_oops_outside_trial_causes_no_reboot"
            ),
        ),
    ),
    Row("dead-volume", ("a dead volume at the rollback",), cells("trixie-rented", "dead-volume")),
    Row(
        "e100",
        ("truncated firmware for `e100`, the only uplink, in the initrd; also with a kernel",),
        (story("real_driver_story", "bad_firmware_is_named_left_behind_and_replaced", ""),),
    ),
    Row(
        "volume",
        ("an iSCSI volume that does not attach in the soak, as a whole node",),
        (story("volume_story", "change_that_breaks_only_a_volume_is_rolled_back_after_soak", ""),),
    ),
)

UPGRADES_HEAD: Final = ("the node went through",)
UPGRADES: Final = (
    Row(
        "whole-node",
        ("6.12 to 7.2, then a rollback, as [a whole node](dev/testing.md#the-whole-node)",),
        (story("whole_node", "upgrade_is_kept_and_bad_argument_is_rolled_back", ""),),
    ),
    Row(
        "debian-13",
        ("Debian 12 to 13, armed",),
        (
            story(
                *(
                    "release_upgrade_story",
                    "armed_host_upgrades_to_debian_13_and_new_kernel_is_blessed",
                ),
                "",
            ),
        ),
    ),
    Row(
        "last-release",
        ("an upgrade from trialboot's previous release, after a rollback",),
        (
            story(
                *(
                    "upgrade_story",
                    "upgrade_from_older_release_keeps_state_boot_store_and_baseline",
                ),
                f"bookworm-{[*RELEASES][-1]}",
            ),
        ),
    ),
)

ROWS: Final = (*HOSTS, *FAULTS, *UPGRADES)
