"""What `arm` sets by itself, what it leaves to others, and where it refuses."""

from pathlib import Path

import pytest

from tests.fakes import module_files
from tests.unit.features.doctor.machines import (
    BARE,
    EARLY,
    PANIC,
    UPGRADES,
    WATCHDOG,
    WITH_OURS,
    Machine,
)
from trialboot.config import Mode
from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS
from trialboot.workers import protect

ALL = {PANIC, WATCHDOG, EARLY, UPGRADES}
DOG = "/sys/class/watchdog/watchdog0"
ANYWAY = "trialboot arm --accept-risks"


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    made = Machine(tmp_path)
    made.with_watchdog()
    return made


def written(machine: Machine) -> set[str]:
    return set(filter(machine.has, ALL))


def said(machine: Machine) -> str:
    return " ".join(f"{machine.out} {machine.err}".split())


def test_arm_writes_each_default_setting_and_lists_it_once(machine: Machine) -> None:
    machine.write("/var/lib/kubelet/pods/a", "")
    assert machine.run("arm") == 0
    assert (written(machine), machine.menu(), machine.runtime) == (ALL, WITH_OURS, 60_000_000)
    assert all(f"set {setting}: " in said(machine) for setting in DEFAULT_SETTINGS)
    assert machine.run("arm") == 0
    assert " set " not in said(machine).partition("FAILURE")[0]


def test_host_that_is_armed_already_gets_the_same_settings(machine: Machine) -> None:
    protect.work(machine.host)
    assert not written(machine), "an observing host is not changed"
    machine.configure('mode = "armed"\n')
    protect.work(machine.host)
    assert (written(machine), machine.menu()) == (ALL, WITH_OURS)


def test_setting_that_fails_on_an_armed_host_stops_no_other(machine: Machine) -> None:
    machine.configure('mode = "armed"\n')
    machine.obeys = False
    protect.work(machine.host)
    assert written(machine) == ALL - {PANIC}


@pytest.mark.parametrize("is_set_first", [True, False])
@pytest.mark.parametrize(
    ("setting", "files"),
    [
        ("panic", {PANIC}),
        ("watchdog", {WATCHDOG, EARLY}),
        ("watchdog-in-initrd", {EARLY}),
        ("upgrades", {UPGRADES}),
    ],
)
def test_unset_opts_out_until_it_is_set_again(
    machine: Machine, setting: str, files: set[str], *, is_set_first: bool
) -> None:
    assert not is_set_first or machine.run("arm") == 0
    assert machine.cli("--unset", setting) == 0
    assert machine.run("arm") == 0
    protect.work(machine.host)
    assert written(machine) == ALL - files
    assert machine.cli("--set", setting) == 0
    protect.work(machine.host)
    assert written(machine) == ALL
    assert not any(machine.root.glob("etc/trialboot/unset/*"))


def test_drop_in_that_the_operator_has_edited_stays(machine: Machine) -> None:
    edited = machine.write(UPGRADES, "# Written by trialboot\n[Service]\n")
    assert machine.run("arm") == 0
    assert edited.read_text().endswith("[Service]\n")


def test_operators_own_value_of_panic_stays(machine: Machine) -> None:
    machine.set_arguments("panic=120")
    before = machine.menu()
    assert machine.run("arm") == 0
    assert (machine.has(PANIC), machine.menu()) == (False, before)


@pytest.mark.parametrize(
    ("path", "text", "why"),
    [
        (f"{DOG}/state", "active\n", "another program has opened"),
        ("/etc/systemd/system/multi-user.target.wants/patroni.service", "", "patroni.service"),
        ("/etc/systemd/system/corosync.service.requires/sbd.service", "", "sbd.service"),
        ("/etc/systemd/system.conf", "[Manager]\nRuntimeWatchdogSec=off\n", "system.conf sets"),
        ("/etc/systemd/system.conf.d/10-own.conf", "RuntimeWatchdogSec=0\n", "10-own.conf sets"),
        (f"{DOG}/identity", "Software Watchdog\n", "no hardware watchdog"),
    ],
)
def test_watchdog_that_is_not_free_is_left_alone(
    machine: Machine, path: str, text: str, why: str
) -> None:
    machine.write(path, text)
    assert machine.run("arm") == 0
    assert written(machine) == {PANIC, UPGRADES}
    assert why in said(machine)


def test_watchdog_that_systemd_feeds_already_is_only_added_to_the_initrd(machine: Machine) -> None:
    machine.runtime = 30_000_000
    machine.write(f"{DOG}/state", "active\n")
    assert machine.run("arm") == 0
    assert written(machine) == ALL - {WATCHDOG}


@pytest.mark.parametrize("has_dracut", [True, False])
def test_blacklisted_driver_is_named_and_not_loaded(tmp_path: Path, *, has_dracut: bool) -> None:
    machine = Machine(tmp_path)
    release = machine.host.read_text("/proc/version").split()[2]
    drivers = {
        "kernel/drivers/watchdog/iTCO_wdt.ko": module_files.module("alias=platform:iTCO_wdt"),
        "kernel/drivers/watchdog/hpwdt.ko": module_files.module("alias=platform:hpwdt"),
        "kernel/drivers/input/beep.ko": module_files.module("alias=platform:beep"),
    }
    module_files.install(tmp_path, release, drivers, "")
    module_files.depmod(tmp_path, release)
    for device in ("iTCO_wdt", "beep"):
        machine.write(f"/sys/devices/platform/{device}/modalias", f"platform:{device}\n")
    names = "blacklist beep\nblacklist hpwdt\nblacklist iTCO_wdt\n"
    machine.write("/lib/modprobe.d/blacklist_linux.conf", names)
    if has_dracut:
        machine.write("/usr/bin/dracut", "")
    assert machine.run("arm") == 0
    keep = (
        """echo 'force_drivers+=" iTCO_wdt "' >>/etc/dracut.conf.d/watchdog.conf"""
        if has_dracut
        else "echo iTCO_wdt >>/etc/initramfs-tools/modules"
    )
    assert f" modprobe iTCO_wdt && {keep} && trialboot arm\n" in machine.err
    assert "modprobe" not in machine.ran


def test_settings_are_removed_again_if_the_host_cannot_be_armed(machine: Machine) -> None:
    machine.broken = HostError("org.trialboot1: nobody has the name")
    assert machine.run("arm") == 74
    assert (written(machine), machine.menu(), machine.runtime) == (set(), BARE, 0)


# --- refusals -----------------------------------------------------------------------------------


def unlock_disk(machine: Machine, program: str, output: str) -> None:
    machine.write("/sys/class/block/dm-0/dm/uuid", "CRYPT-LUKS2-0123-root\n")
    machine.write("/sys/class/block/dm-0/slaves/sda3", "")
    machine.answers[program] = output


RISKS = {
    "crypttab": (
        lambda x: x.write("/etc/crypttab", "root UUID=1 none luks,tpm2-device=auto\r\n"),
        "/etc/crypttab has a key that is sealed to a TPM",
    ),
    "token of systemd": (
        lambda x: unlock_disk(x, "cryptsetup", "Tokens:\n  0: systemd-tpm2\n\tKeyslot:    1\n"),
        "/dev/sda3 has a key that is sealed to a TPM",
    ),
    "pin of clevis": (
        lambda x: unlock_disk(x, "clevis", """1: tpm2 '{"hash":"sha256","key":"ecc"}'\n"""),
        "/dev/sda3 has a key that is sealed to a TPM",
    ),
    "panic=0": (lambda x: x.set_arguments("panic=0"), "panic=0 on the next command line"),
    "sysctl": (
        lambda x: x.write("/etc/sysctl.d/10-debug.conf", "kernel.panic = 0\n"),
        "10-debug.conf sets kernel.panic to 0",
    ),
    "overridden": (
        lambda x: setattr(x, "obeys", False),
        "another file sets GRUB_CMDLINE_LINUX after ours",
    ),
}


@pytest.mark.parametrize("risk", RISKS)
def test_arm_refuses_a_risk_and_names_the_way_to_overrule_that(
    machine: Machine, risk: str
) -> None:
    bring, why = RISKS[risk]
    bring(machine)
    before = machine.menu()
    assert machine.run("arm") == 74
    assert why in said(machine)
    assert ANYWAY in said(machine)
    assert (written(machine), machine.menu(), machine.config().mode) == (
        set(),
        before,
        Mode.OBSERVE,
    )
    assert machine.run(*ANYWAY.split()[1:]) == 0
    assert machine.config().mode is Mode.ARMED
    assert machine.run("arm") == 0, "a host that is armed already is not refused"


@pytest.mark.parametrize(
    "text",
    ["# root UUID=1 none tpm2-device=auto\n", "tpm UUID=1 /etc/key luks,discard\n", ""],
)
def test_disk_with_a_passphrase_is_no_risk(machine: Machine, text: str) -> None:
    machine.write("/etc/crypttab", text)
    unlock_disk(machine, "cryptsetup", "Label: tpm2\nTokens:\n  0: clevis\n")
    machine.answers["clevis"] = """1: tang '{"url":"http://tang"}'\n"""
    assert machine.run("arm") == 0


def test_accepting_userspace_only_also_accepts_a_panic_that_waits(machine: Machine) -> None:
    machine.set_arguments("panic=0")
    assert machine.run("arm", "--accept-protection", "panic-only") == 74
    assert machine.run("arm", "--accept-protection", "userspace-only") == 0
    assert machine.run("disarm") == 0
    machine.configure('boot.least_protection = "userspace-only"\n')
    assert machine.run("arm") == 0


def test_arm_reaches_a_least_protection_that_its_own_settings_provide(machine: Machine) -> None:
    machine.configure('boot.least_protection = "panic-only"\n')
    assert machine.run("arm") == 0
    assert machine.menu() == WITH_OURS
