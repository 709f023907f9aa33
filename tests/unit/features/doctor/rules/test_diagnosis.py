"""The judgement of doctor and arm: a row a subject, and the level they add up to."""

import math
from dataclasses import replace
from typing import Any, Final

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.unit.features.doctor.rules.hosts import (
    BARE,
    DOGS,
    DRILLED,
    GOOD,
    GRUB,
    HOSTS,
    LOOPBACK,
    MENU,
    ODD,
    OURS,
    SAFETY_FACTS,
    WELL,
    WHY,
)
from trialboot.core.architecture import lookup_architecture
from trialboot.core.basic_host_facts import CrashRecorders, Unknown
from trialboot.core.checks.wait_for_baseline import WhyUpdateAwaitsBaseline
from trialboot.core.menus.menu import GRUB_BLS, SYSTEMD_BOOT
from trialboot.core.menus.other_boot_menus import BootOrder, OtherGrubMenu
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS
from trialboot.core.protection.protection_assessment import (
    ProtectionFacts,
    assess_protection,
    grubenv_write_obstacles,
)
from trialboot.core.protection.protection_level import (
    Protection,
    is_below_minimum_protection,
    minimum_protection_errors,
)
from trialboot.core.status_enums import ProtectionLevel
from trialboot.features.doctor.rules.diagnosis import ROWS, arming_obstacles, diagnose
from trialboot.features.doctor.rules.facts_and_rows import (
    BoardStatus,
    DiskSpace,
    DoctorFacts,
    Severity,
)
from trialboot.features.doctor.rules.recoverable_failures import (
    SUBJECTS,
    assess_recovery_per_failure,
)
from trialboot.package_rollout.plan.automatic_upgrades import AutomaticReboot

UNREAD: Final = {"unread_running": "no kernel", "unread_wanted": "no kernel"}


def dogs(**other: Any) -> dict[str, Any]:
    return {"watchdogs": replace(DOGS, **other)}


def grub(**other: Any) -> dict[str, Any]:
    return {"grub": replace(GRUB, **other)}


def menu(**other: Any) -> dict[str, Any]:
    return {"menu": replace(MENU, **other)}


def order(**other: Any) -> dict[str, Any]:
    return {"order": BootOrder(started="a", **other)}


def board(**other: Any) -> dict[str, Any]:
    return {"board": BoardStatus(**{"seen": True, **other})}


APT_REBOOT: Final = AutomaticReboot(program="apt", setting="Reboot", off="false")


def socket(**other: Any) -> dict[str, Any]:
    return {"metrics": replace(LOOPBACK, **other), "is_node": True}


def kept(**other: Any) -> dict[str, Any]:
    return {"kept": replace(GOOD, **other)}


def test_healthy_host_is_fine_in_every_row() -> None:
    found = diagnose(WELL)
    assert (found.level, found.reasons) == (ProtectionLevel.FULL, ())
    assert {made.severity for made in found.rows} == {Severity.FINE}
    assert arming_obstacles(found) == ()
    assert {made.subject for made in found.rows} == set(ROWS) - {
        "automatic upgrades",
        "automatic reboots",
        "accepted losses",
        "room in /usr",
        "rpm host",
        "TPM",
        "installed files",
        "fleet",
        "Longhorn",
    }


def test_advice_on_trials_is_omitted_if_boot_loader_is_unsupported() -> None:
    found = diagnose(replace(WELL, uncontrolled="it is lilo", rehearses=False, kept=None))
    assert [row.found for row in found.rows if row.severity is not Severity.FINE] == ["it is lilo"]
    assert {row.subject for row in found.rows} == {
        "boot loader",
        "contract",
        "room in /",
        "kernel updates",
        "daemon",
        "state file",
        "metrics",
        "networkd",
        "this boot",
    }


def test_host_that_cannot_keep_a_known_good_recovers_from_nothing() -> None:
    rows = diagnose(replace(WELL, kept=None, unread_running="no entry has its command line")).rows
    assert {one.recovers for one in assess_recovery_per_failure(rows, is_armed=False)} == {"no"}


def test_unparsable_boot_menu_does_not_hide_other_rows() -> None:
    """It was armed before, or will be once the menu is repaired."""
    found = diagnose(replace(WELL, menu=WHY, uncontrolled=WHY.why))
    assert {"known-good", "hardware watchdog"} <= {row.subject for row in found.rows}


BELOW: Final = (
    "protection panic-only is below boot.least_protection «full»: there is no hardware watchdog: "
    "a hang waits for somebody"
)
NO_BLOCK: Final = assess_protection(
    replace(SAFETY_FACTS, against_once=grubenv_write_obstacles("ext4", "md"))
)
BY_BOOT_NEXT: Final = assess_protection(replace(SAFETY_FACTS, carrier="UEFI BootNext"))
CASES: Final[dict[str, list[tuple[dict[str, Any], Severity | None, str]]]] = {
    "boot loader": [
        ({"menu": WHY}, Severity.BLOCKS, "and this host stays on the known-good: it cannot"),
        ({"menu": WHY, **kept(pinned=False)}, Severity.BLOCKS, "is not understood: it cannot"),
        (
            {"menu": WHY, "instead": OtherGrubMenu("GRUB reads /a", "b")},
            Severity.BLOCKS,
            "reads /a → b",
        ),
        ({"menu": WHY, "as_root": False}, Severity.UNKNOWN, "cannot be read"),
        ({"uncontrolled": "it is lilo"}, Severity.BLOCKS, "it is lilo"),
        (order(before="b", put_first="1,2"), Severity.LOWERS, "another menu → efibootmgr -o 1,2"),
        (order(is_network=True), Severity.NOTE, "a has started this boot from a server: that one"),
        (order(server_before="b", put_first="1,2"), Severity.NOTE, "→ leave it so on a rented"),
        (order(unmounted="0302"), Severity.NOTE, "→ mount /dev/disk/by-partuuid/0302 /boot/efi"),
        (order(other_esp="b"), Severity.NOTE, "b is there if a fails, and starts GRUB from an"),
        (order(put_first="1"), Severity.FINE, "grub"),
        ({"twin": "/dev/sdb2"}, Severity.NOTE, "first → tune2fs -U random /dev/sdb2"),
    ],
    "accepted losses": [
        ({"accepted": ("mount: /",)}, Severity.NOTE, "not checked: mount: /"),
        ({"accepted": ("mount: /token=a",)}, Severity.NOTE, "not checked: mount: /token=***"),
    ],
    "one-shot": [
        ({}, Severity.FINE, "held by GRUB's environment block"),
        ({"protection": BY_BOOT_NEXT}, Severity.FINE, "held by UEFI BootNext"),
        (menu(loader=SYSTEMD_BOOT), Severity.FINE, "held by the EFI variable LoaderEntryOneShot"),
        ({"protection": NO_BLOCK}, Severity.BLOCKS, "through md"),
        ({"protection": Protection(level=ProtectionLevel.NONE)}, Severity.BLOCKS, "no one-shot"),
        ({"protection": replace(NO_BLOCK, against_once=("a", "b"))}, Severity.BLOCKS, "a; b"),
        (
            {"protection": Protection(level=ProtectionLevel.NONE, reasons=("c",))},
            Severity.BLOCKS,
            "c →",
        ),
        ({"protection": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"protection": WHY, "as_root": False}, Severity.UNKNOWN, "cannot be read"),
        ({"protection": WHY, "menu": WHY}, Severity.UNKNOWN, "needs a boot loader"),
    ],
    "known-good": [
        ({"kept": None}, Severity.NOTE, "none yet"),
        ({"kept": None, **UNREAD}, Severity.BLOCKS, "no boot set of this host can be read"),
        ({"kept": None, **UNREAD, "as_root": False}, Severity.UNKNOWN, "no kernel"),
        ({"kept": None, **UNREAD, "menu": WHY}, Severity.NOTE, "none yet"),
        ({"kept": None, "uncontrolled": WHY.why}, Severity.NOTE, "it needs a boot loader"),
        ({"kept": None, "unread_running": "two fit"}, Severity.NOTE, "cannot be kept: two fit"),
        ({"kept": None, "unread_wanted": "no kernel"}, Severity.NOTE, "none yet"),
        (UNREAD, Severity.FINE, "its hashes match"),
        ({"provisional": "it has never booted"}, Severity.NOTE, "provisional, and kept: it has"),
        ({"kept": WHY}, Severity.UNKNOWN, "cannot be read"),
        (kept(pinned=False), Severity.NOTE, "not kept yet → trialboot arm"),
        ({"kept": None, "provisional": "never"}, Severity.NOTE, "first one is provisional: never"),
        (kept(damage=WHY), Severity.UNKNOWN, "intact is not known"),
        (kept(damage=("vmlinuz is gone",)), Severity.LOWERS, "vmlinuz is gone"),
    ],
    "known-good entry": [
        ({"menu": WHY}, None, ""),
        ({"grub": WHY}, Severity.UNKNOWN, "cannot be read"),
        (grub(script=False), Severity.BLOCKS, "09_trialboot does not run"),
        (grub(before_ours=("/etc/grub.d/06_x",)), Severity.BLOCKS, "/etc/grub.d/06_x"),
        ({"kept": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"kept": None, "menu": BARE}, Severity.FINE, "none is needed yet"),
        (kept(pinned=False), Severity.FINE, "none is needed yet"),
        ({"menu": BARE}, Severity.LOWERS, "no entry"),
        (menu(entries=()), Severity.LOWERS, "no entry"),
        ({"grub": None}, Severity.FINE, "in the menu"),
        (kept(entry_has_booted=False), Severity.NOTE, "not known to boot → trialboot drill panic"),
        (menu(entries=(replace(OURS, place=(2,)), HOSTS)), Severity.LOWERS, "«Debian» comes"),
        (menu(loader=GRUB_BLS, entries=(replace(OURS, place=(2,)), HOSTS)), Severity.FINE, "menu"),
    ],
    "default": [
        ({"menu": WHY}, None, ""),
        ({"following": WHY}, Severity.BLOCKS, "boots next is not known: it cannot be read"),
        (grub(other_default=("/etc/default/grub.d/z.cfg",)), Severity.BLOCKS, "z.cfg"),
        (menu(sets_default="custom.cfg, line 1"), Severity.BLOCKS, "line 1 overrides"),
        (menu(default_spec="0"), Severity.BLOCKS, "not saved"),
        (menu(loader=GRUB_BLS, default_spec="0"), Severity.BLOCKS, "; grub2-mkconfig -o /boot/"),
        (menu(loader=GRUB_BLS, sets_default="custom.cfg"), Severity.BLOCKS, "; grub2-mkconfig"),
        (menu(saved="debian"), Severity.NOTE, "«debian»"),
        ({"menu": BARE}, Severity.FINE, "the host's own"),
        ({"grub": None, "menu": replace(MENU, loader=SYSTEMD_BOOT)}, Severity.FINE, "known-good"),
    ],
    "entries": [
        ({"menu": WHY}, None, ""),
        (menu(entries=()), None, ""),
        (menu(entries=(OURS, ODD)), Severity.NOTE, "«Tuned»: two"),
        (menu(entries=(ODD, HOSTS, ODD)), Severity.NOTE, "«Tuned», and 1 more"),
    ],
    "menu": [
        ({"grub": None}, None, ""),
        ({"grub": WHY}, None, ""),
        (grub(waits=True), Severity.LOWERS, "for ever"),
        (grub(password=True), Severity.LOWERS, "password"),
        ({"grub": None, **menu(loader=SYSTEMD_BOOT, waits="a key")}, Severity.LOWERS, "a key"),
    ],
    "room in /boot": [
        ({"boot": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"boot": DiskSpace(free=99 << 20, needed=100 << 20)}, Severity.LOWERS, "99 MiB free"),
        ({"boot": DiskSpace(free=399 << 20, needed=100 << 20)}, Severity.NOTE, "below 400 MiB"),
        (
            {"boot": DiskSpace(free=300 << 20, needed=100 << 20, kept=100 << 20)},
            Severity.FINE,
            "300 MiB free",
        ),
        (
            {"boot": DiskSpace(free=0, needed=0)},
            Severity.LOWERS,
            "→ remove kernels that nothing needs",
        ),
        ({"boot": DiskSpace(free=9 << 20, needed=0)}, Severity.LOWERS, "9 MiB free"),
    ],
    "panic= of this boot": [
        ({"running": WHY}, Severity.NOTE, "cannot be read"),
        ({"running": "ro"}, Severity.NOTE, "panic= is not on the running"),
    ],
    "panic= of the next boot": [
        ({"following": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"following": "ro"}, Severity.LOWERS, "→ trialboot doctor --set panic"),
        ({"following": "ro", "missing": DEFAULT_SETTINGS}, Severity.LOWERS, "→ trialboot arm"),
        ({"following": "ro", "is_unified_image": True}, Severity.LOWERS, "/etc/kernel/cmdline"),
        ({"panic_is_off_by": "/etc/sysctl.conf"}, Severity.LOWERS, "→ delete kernel.panic"),
    ],
    "TPM": [({"sealed_key": "/etc/crypttab"}, Severity.NOTE, "recovery passphrase")],
    "hardware watchdog": [
        (dogs(blacklisted="hpwdt"), Severity.LOWERS, "→ modprobe hpwdt && echo hpwdt >>"),
        (dogs(identities=WHY), Severity.UNKNOWN, "cannot be read"),
        (dogs(identities=("Software Watchdog",)), Severity.LOWERS, "no hardware watchdog"),
    ],
    "RuntimeWatchdogSec": [
        (dogs(runtime=0.0, claim="sbd needs it"), Severity.LOWERS, "off, because sbd needs it"),
        (dogs(runtime=WHY), Severity.UNKNOWN, "cannot be read"),
        (dogs(runtime=math.inf), Severity.FINE, "after the device's own time"),
        (dogs(runtime=0.0, asked_early=False), Severity.LOWERS, "is off"),
        (dogs(runtime=0.0, asked_runtime=True), Severity.LOWERS, "→ systemctl daemon-reexec"),
        (dogs(runtime=0.0, identities=(), asked_early=False), Severity.LOWERS, "is off"),
    ],
    "watchdog in the initrd": [
        (dogs(early=WHY), Severity.UNKNOWN, "cannot be read"),
        (dogs(early=False), Severity.LOWERS, "needs a manual reset → update-initramfs -u"),
        ({**dogs(early=False), "has_dracut": True}, Severity.LOWERS, "→ dracut -f"),
        (dogs(early=False, asked_early=False), Severity.LOWERS, "an early hang"),
    ],
    "RebootWatchdogSec": [
        (dogs(reboot=WHY), Severity.UNKNOWN, "cannot be read"),
        (dogs(reboot=0.0), Severity.NOTE, "off"),
    ],
    "lockups": [
        ({"lockups": ()}, None, ""),
        ({"lockups": (("hung_task_panic", 0),)}, Severity.NOTE, "hung_task_panic off"),
        ({"lockups": (("a", 0), ("b", 1), ("c", 0))}, Severity.NOTE, "kernel.a=1 kernel.c=1 >"),
    ],
    "emergency and rescue": [
        ({"rescue": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"rescue": ("emergency",)}, Severity.LOWERS, "emergency not enabled"),
    ],
    "room in /usr": [
        ({"firmware": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"firmware": DiskSpace(free=0, needed=0)}, None, ""),
        ({"firmware": DiskSpace(free=3 << 30, needed=1 << 30)}, Severity.FINE, "3072 MiB more"),
        ({"firmware": DiskSpace(free=2 << 30, needed=1 << 30)}, Severity.NOTE, "update fail"),
        ({"firmware": DiskSpace(free=2 << 30, needed=1 << 30, kept=1 << 30)}, Severity.FINE, ""),
        (
            {"firmware": DiskSpace(free=1, needed=1 << 30, kept=3 << 30)},
            Severity.NOTE,
            "1024 MiB more",
        ),
    ],
    "room in /": [
        ({"root": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"root": DiskSpace(free=9 << 20, needed=0)}, Severity.LOWERS, "9 MiB free"),
    ],
    "boot-complete.target": [({"gate": False}, Severity.NOTE, "does not wait")],
    "autoremove": [
        ({"autoremove": None}, None, ""),
        ({"kept": None}, None, ""),
        (kept(pinned=False), None, ""),
        ({"autoremove": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"autoremove": ""}, Severity.LOWERS, "apt may remove the packages of 6.1"),
    ],
    "crash evidence": [
        ({"keepers": None}, None, ""),
        (
            {"keepers": CrashRecorders(pstore="erst", kdump=True)},
            Severity.FINE,
            "(erst) and kdump",
        ),
        (
            {"keepers": CrashRecorders(watchdog=True)},
            Severity.NOTE,
            "looks like a power cut; the watchdog",
        ),
    ],
    "drill": [
        ({"kept": None}, None, ""),
        (kept(pinned=False), None, ""),
        ({"drill": None}, Severity.NOTE, "none yet"),
        ({"drill": DRILLED}, Severity.FINE, "2026-01-01: this host survives a panic"),
        ({"drill": replace(DRILLED, survived=False)}, Severity.NOTE, "2026-01-01"),
    ],
    "contract": [
        ({"no_trial": None}, None, ""),
        (
            {"no_trial": WhyUpdateAwaitsBaseline("its agents are young")},
            Severity.NOTE,
            "tried yet: its agents are young",
        ),
    ],
    "rehearsal": [
        (
            {"rehearses": False, "architecture": lookup_architecture("riscv64")},
            Severity.NOTE,
            "not possible on riscv64 yet",
        ),
        ({"rehearses": None}, None, ""),
        ({"rehearses": True}, Severity.FINE, "rehearsed before a reboot"),
        ({"rehearses": False}, Severity.NOTE, "QEMU is not installed"),
        ({"rehearses": False, "rpm": True}, Severity.NOTE, "QEMU is not installed → "),
        ({"untried": "3 of 4 objects"}, Severity.NOTE, "but only in part: 3 of 4 objects"),
    ],
    "daemon": [
        ({"daemon": "no bus"}, Severity.LOWERS, "(no bus): no trial would be judged → systemctl"),
        ({"daemon": "no bus", "has_units": False}, Severity.LOWERS, "→ install trialboot's"),
        ({"daemon": "no bus", "invalid": "mod"}, Severity.LOWERS, "→ correct the configuration"),
    ],
    "kernel updates": [
        ({"kernels": None}, None, ""),
        ({"kernels": WHY}, Severity.UNKNOWN, "read"),
    ],
    "units": [
        ({"disabled": ("a.service", "b.service")}, Severity.LOWERS, "enable a.service b.service"),
        ({"disabled": ("trialboot-metrics.socket",)}, Severity.FINE, "each boot starts them"),
        ({"disabled": ("a.service",), "daemon": "no bus"}, None, ""),
        ({"has_units": False}, None, ""),
    ],
    "metrics": [
        ({"metrics": None}, None, ""),
        ({"metrics": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({}, Severity.FINE, "served on 127.0.0.1:9477"),
        (socket(), Severity.NOTE, "cannot reach them → trialboot doctor --set cluster-metrics"),
        (socket(addresses=("[::]:9477",), is_for_cluster=True), Severity.FINE, "only to this"),
        (socket(addresses=("127.0.0.1:9477", "10.0.0.1:9477")), Severity.FINE, "10.0.0.1:9477"),
        (socket(is_active=False), Severity.NOTE, "listens on 127.0.0.1:9477 → systemctl status"),
        (socket(is_active=False, is_enabled=False), Severity.NOTE, "→ systemctl enable --now"),
        (
            socket(is_active=False, addresses=("127.0.0.1:9477", "0.0.0.0:9477")),
            Severity.NOTE,
            "put an empty «ListenStream=» before yours",
        ),
    ],
    "state file": [
        ({"state_age": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"state_age": 7200.0}, Severity.NOTE, "120 min old"),
    ],
    "installed files": [
        ({"is_current": True}, Severity.FINE, "those of this build"),
        ({"is_current": False}, Severity.NOTE, "those of another build"),
        ({"is_current": WHY}, Severity.UNKNOWN, "cannot be read"),
    ],
    "fleet": [
        ({"board": None}, None, ""),
        ({"board": WHY}, Severity.UNKNOWN, "cannot be read"),
        (board(seen=False), Severity.NOTE, "no rollout board"),
        (board(mistakes=("soak: a", "gate: b")), Severity.NOTE, "board: soak: a; gate: b → "),
        (board(), Severity.FINE, "take turns"),
        (board(has_policies=True), Severity.FINE, "take turns"),
        (board(has_policies=False), Severity.NOTE, "any node could"),
        (board(trouble="no right"), Severity.NOTE, "here: no right"),
    ],
    "kexec": [({"kexec": ("a kernel is staged",)}, Severity.NOTE, "a kernel is staged")],
    "Secure Boot": [
        ({"secure_boot": None}, None, ""),
        ({"secure_boot": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"secure_boot": True}, Severity.NOTE, "on"),
    ],
    "Longhorn": [
        ({"longhorn": None}, None, ""),
        ({"longhorn": "", **board()}, Severity.FINE, "while a volume needs"),
        ({"longhorn": "", **board(seen=False)}, Severity.NOTE, "waits for storage → install"),
        ({"longhorn": "", "board": None}, Severity.NOTE, "→ unset fleet.lock"),
        ({"longhorn": WHY}, Severity.UNKNOWN, "cannot be read"),
        (
            {"longhorn": "no right", **board()},
            Severity.NOTE,
            "last good replica: no right → upgrade",
        ),
    ],
    "automatic upgrades": [
        ({}, None, ""),
        ({"has_automatic_upgrades": WHY}, Severity.UNKNOWN, "cannot be read"),
        ({"has_automatic_upgrades": True}, Severity.NOTE, "→ trialboot doctor --set upgrades"),
        (
            {"has_automatic_upgrades": True, "upgrades_take_turns": True},
            Severity.FINE,
            "take turns",
        ),
        (
            {"has_automatic_upgrades": True, "has_unsafe_drop_in": True},
            Severity.NOTE,
            "can start a refused upgrade → trialboot doctor --set upgrades",
        ),
    ],
    "automatic reboots": [
        (
            {"automatic_reboot": APT_REBOOT},
            Severity.NOTE,
            "at once → set Reboot to «false» in /etc/apt/apt.conf.d, and let kured",
        ),
        (
            {"automatic_reboot": replace(APT_REBOOT, file="/dnf.conf")},
            Severity.NOTE,
            "in /dnf.conf,",
        ),
        ({"automatic_reboot": APT_REBOOT, "longhorn": ""}, Severity.NOTE, "last good replica"),
        ({"automatic_reboot": WHY}, Severity.UNKNOWN, WHY.why),
        ({"automatic_reboot": WHY, "has_automatic_upgrades": WHY}, None, ""),
    ],
    "rpm host": [
        ({"rpm": True}, Severity.NOTE, "fixtures"),
        ({"menu": replace(BARE, loader=GRUB_BLS)}, Severity.NOTE, "fixtures"),
        ({"menu": WHY}, None, ""),
    ],
}


def test_every_doctor_row_has_test_cases() -> None:
    in_test_dry_run = {"this boot", "observed boots", "networkd"}
    assert {*CASES, *in_test_dry_run} == set(ROWS)


@pytest.mark.parametrize(
    ("subject", "other", "wanted", "words"),
    [(subject, *case) for subject, cases in CASES.items() for case in cases],
)
def test_row_has_expected_severity_and_text(
    subject: str, other: dict[str, Any], wanted: Severity | None, words: str
) -> None:
    made = ROWS[subject](replace(WELL, **other))
    assert (made.severity if made else None) is wanted
    assert words in (f"{made.found} → {made.remedy}" if made else "")


@pytest.mark.parametrize(
    ("ground", "level"),
    [
        ({}, ProtectionLevel.FULL),
        ({"early_watchdog": False}, ProtectionLevel.PANIC_ONLY),
        ({"early_watchdog": WHY}, ProtectionLevel.PANIC_ONLY),
        ({"watchdog_seconds": 0.0}, ProtectionLevel.PANIC_ONLY),
        ({"watchdogs": ()}, ProtectionLevel.PANIC_ONLY),
        ({"running": "ro"}, ProtectionLevel.FULL),
        ({"following": "ro"}, ProtectionLevel.USERSPACE_ONLY),
        ({"following": WHY, "watchdogs": ()}, ProtectionLevel.USERSPACE_ONLY),
        ({"against_once": ("nothing",)}, ProtectionLevel.NONE),
        ({"against_once": ("nothing",), "running": "ro"}, ProtectionLevel.NONE),
        ({"carrier": "an own block on /dev/sda1"}, ProtectionLevel.FULL),
    ],
)
def test_protection_level_is_set_by_weakest_safeguard(
    ground: dict[str, Any], level: ProtectionLevel
) -> None:
    found = assess_protection(replace(SAFETY_FACTS, **ground))
    assert found.level is level
    assert bool(found.reasons) is (level is not ProtectionLevel.FULL)
    assert bool(found.carrier) is (level is not ProtectionLevel.NONE)


@pytest.mark.parametrize(
    ("file_system", "device", "words"),
    [
        ("ext4", "partition", ""),
        ("vfat", "partition", ""),
        ("ext4", "lvm", "through lvm"),
        ("ext4", WHY, "the device of /boot/grub is not known"),
        ("btrfs", "partition", "on btrfs"),
        (WHY, "partition", "the file system of /boot/grub is not known"),
    ],
)
def test_storage_unwritable_by_grub_is_reported_as_grubenv_obstacle(
    file_system: str | Unknown, device: str | Unknown, words: str
) -> None:
    found = grubenv_write_obstacles(file_system, device)
    assert bool(found) is bool(words)
    assert words in " ".join(found)


@pytest.mark.parametrize(
    ("other", "failure", "answer", "next_step"),
    [
        ({"daemon": "no bus"}, "lost network", "no", "systemctl enable --now trialbootd.service"),
        ({"rescue": ("emergency",)}, "emergency mode", "no", "systemctl enable trialboot-stand"),
        ({"running": "", "following": ""}, "kernel panic", "no", "trialboot doctor --set panic"),
        ({"following": "", "missing": DEFAULT_SETTINGS}, "kernel panic", "once armed", ""),
        (dogs(identities=(), runtime=0.0), "hang", "no", "no hardware watchdog found"),
        (dogs(runtime=0.0, early=False), "hang", "no", "trialboot doctor --set watchdog"),
        (dogs(early=False), "hang", "partly", "also in the initrd, once an update"),
        (dogs(runtime=WHY), "hang", "unknown", "RuntimeWatchdogSec of systemd is not known"),
    ],
)
def test_missing_safeguard_is_reported_with_affected_failure_type_and_fix(
    other: dict[str, Any], failure: str, answer: str, next_step: str
) -> None:
    rows = diagnose(replace(WELL, **other)).rows
    (found,) = (
        each
        for each in assess_recovery_per_failure(rows, is_armed=False)
        if each.recovers != "yes"
    )
    assert (found.failure, found.recovers) == (failure, answer)
    assert found.next_step.startswith(next_step)


def test_summary_of_survivable_failures_refers_only_to_existing_doctor_rows() -> None:
    assert set(ROWS) >= SUBJECTS


def test_arming_is_refused_if_one_shot_is_unavailable_or_protection_is_unknown() -> None:
    assert arming_obstacles(diagnose(replace(WELL, protection=NO_BLOCK))) == (
        "one-shot: GRUB cannot write its environment block through md",
    )
    assert arming_obstacles(diagnose(replace(WELL, protection=WHY))) == (
        "what this host can survive is not known: it cannot be read",
    )


@pytest.mark.parametrize(
    ("found", "least", "words"),
    [
        (assess_protection(SAFETY_FACTS), ProtectionLevel.FULL, ""),
        (assess_protection(replace(SAFETY_FACTS, watchdogs=())), ProtectionLevel.PANIC_ONLY, ""),
        (
            assess_protection(replace(SAFETY_FACTS, watchdogs=())),
            ProtectionLevel.FULL,
            BELOW,
        ),
        (
            NO_BLOCK,
            ProtectionLevel.USERSPACE_ONLY,
            "GRUB cannot write its environment block through md",
        ),
        (
            Protection(level=ProtectionLevel.NONE),
            ProtectionLevel.USERSPACE_ONLY,
            "no one-shot can be relied on",
        ),
        (
            Protection(level=ProtectionLevel.NONE, reasons=("why",)),
            ProtectionLevel.USERSPACE_ONLY,
            "why",
        ),
        (
            WHY,
            ProtectionLevel.USERSPACE_ONLY,
            "what this host can survive is not known: it cannot be read",
        ),
    ],
)
def test_protection_below_configured_minimum_is_an_obstacle(
    found: Protection | Unknown, least: ProtectionLevel, words: str
) -> None:
    assert minimum_protection_errors(found, least) == ((words,) if words else ())


def test_protection_levels_are_ordered_from_full_to_none() -> None:
    levels = [
        ProtectionLevel.FULL,
        ProtectionLevel.PANIC_ONLY,
        ProtectionLevel.USERSPACE_ONLY,
        ProtectionLevel.NONE,
    ]
    for at, level in enumerate(levels):
        assert [is_below_minimum_protection(other, level) for other in levels] == [
            n > at for n in range(4)
        ]


@st.composite
def hosts(draw: st.DrawFn) -> DoctorFacts:
    """Give any host whose level is that of its own ground, as a real one's is."""
    # Where the loader is only read, no row depends on the level: a test of its own is above.
    made = replace(draw(st.from_type(DoctorFacts)), uncontrolled="")
    ground = draw(st.from_type(ProtectionFacts))
    if isinstance(made.protection, Unknown):
        return made
    return replace(
        made,
        protection=assess_protection(ground),
        running=ground.running,
        following=ground.following,
        watchdogs=replace(
            made.watchdogs,
            identities=ground.watchdogs,
            runtime=ground.watchdog_seconds,
            early=ground.early_watchdog,
        ),
    )


DECIDING: Final = {
    "one-shot",
    "panic= of this boot",
    "panic= of the next boot",
    "hardware watchdog",
    "RuntimeWatchdogSec",
    "watchdog in the initrd",
}


@settings(
    max_examples=300, suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large]
)
@given(hosts())
def test_rows_are_always_consistent_with_protection_level(seen: DoctorFacts) -> None:
    found = diagnose(seen)
    order = [list(Severity).index(made.severity) for made in found.rows]
    assert order == sorted(order), "the worst first"
    subjects = [made.subject for made in found.rows]
    assert len(set(subjects)) == len(subjects)
    deciding = {made.subject: made.severity for made in found.rows if made.subject in DECIDING}
    assert set(deciding) == DECIDING
    assert (found.level is ProtectionLevel.FULL) is (set(deciding.values()) == {Severity.FINE})
    assert (found.level is ProtectionLevel.NONE) is (deciding["one-shot"] is Severity.BLOCKS)
    assert bool(found.reasons) is (found.level is not ProtectionLevel.FULL)
    if not arming_obstacles(found):
        assert isinstance(found.level, ProtectionLevel)
        assert found.level is not ProtectionLevel.NONE
        assert Severity.BLOCKS not in {made.severity for made in found.rows}


@settings(max_examples=200)
@given(st.from_type(Protection), st.sampled_from(ProtectionLevel))
def test_obstacle_exists_exactly_if_protection_is_none_or_below_minimum(
    found: Protection, least: ProtectionLevel
) -> None:
    below = is_below_minimum_protection(found.level, least) or found.level is ProtectionLevel.NONE
    assert bool(minimum_protection_errors(found, least)) is below


@pytest.mark.parametrize(
    ("other", "is_risk"),
    [
        ({}, False),
        ({"boot": DiskSpace(free=399 << 20, needed=100 << 20)}, True),
        ({"boot": DiskSpace(free=50 << 20, needed=100 << 20)}, True),
        ({"boot": DiskSpace(free=50 << 20, needed=1 << 20)}, False),
        ({"sealed_key": "/dev/sda3"}, True),
        ({"sealed_key": "/dev/sda3", "is_armed": True}, False),
        ({"following": "panic=0"}, True),
        ({"following": "panic=0", "accepts_panics": True}, False),
        ({"following": "ro", "missing": DEFAULT_SETTINGS}, False),
        ({"following": WHY}, False),
    ],
)
def test_risk_is_what_arming_would_cause_or_not_cure(other, *, is_risk) -> None:
    assert bool(diagnose(replace(WELL, **other)).risks) is is_risk


@pytest.mark.parametrize(
    ("level", "gets_panic", "armed"),
    [
        (ProtectionLevel.USERSPACE_ONLY, True, ProtectionLevel.PANIC_ONLY),
        (ProtectionLevel.USERSPACE_ONLY, False, ProtectionLevel.USERSPACE_ONLY),
        (ProtectionLevel.NONE, True, ProtectionLevel.NONE),
    ],
)
def test_arming_raises_the_level_only_by_its_panic_argument(level, gets_panic, armed) -> None:
    assert replace(diagnose(WELL), level=level, gets_panic=gets_panic).level_once_armed is armed
