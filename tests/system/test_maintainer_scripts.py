"""Our maintainer scripts: killed half-way, and on a host whose GRUB we had taken over."""

import time

import pytest

from tests.system import roots, toys
from tests.system.armed_grub import CFG, THEIRS, arm, boots_as_ever, environment, furnish
from tests.system.conftest import OLDER, PACKAGE, on_each_suite
from tests.system.packages import STARTED_BY_BOOT, STARTED_BY_OTHERS, Installed, apt, units
from trialboot import __version__
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.writers import apt_protection, doctor_setting_files

STALLED = "/var/lib/toy-stalled"


def stall(debian: Installed, program: str) -> None:
    """Let a program wait for toys.WAKE before it does its work; STALLED is there meanwhile."""
    real = f"{program}.real"
    debian.run("mv", program, real)
    wait = f"while [ ! -e {toys.WAKE} ]; do : >{STALLED}; sleep 0.1; done"
    debian.write(program, f'#!/bin/sh\n{wait}\nexec {real} "$@"\n', 0o755)


def kill_dpkg(debian: Installed, run: str) -> None:
    """Kill dpkg, and all with it, while a script of ours stands at a known place."""
    with debian.at_terminal(run) as terminal:
        end = time.monotonic() + 60
        while not debian.exists(STALLED):
            assert time.monotonic() < end, terminal.said
            time.sleep(0.05)
        terminal.kill("dpkg")
        terminal.wait()
    debian.write(toys.WAKE, "")


# --- killed half-way ----------------------------------------------------------------------------


@pytest.mark.parametrize("fresh", roots.EACH, indirect=True)
def test_killed_installation_is_completed_by_dpkg_configure(fresh: Installed) -> None:
    stall(fresh, "/usr/bin/py3compile")
    kill_dpkg(fresh, f"apt-get -q -y install {PACKAGE}")
    assert fresh.state("trialboot") == f"half-configured {__version__}"
    fresh.run("dpkg", "--configure", "-a")
    assert fresh.state("trialboot") == f"installed {__version__}"
    assert fresh.audit() == ""
    fresh.notes()
    fresh.apt("install", "toy-a")
    assert fresh.events() == ["begin", "end"]


def test_killed_upgrade_is_completed_by_dpkg_configure(fresh: Installed) -> None:
    fresh.apt("install", OLDER)
    stall(fresh, "/usr/bin/py3compile")
    kill_dpkg(fresh, f"apt-get -q -y install {PACKAGE}")
    fresh.run("dpkg", "--configure", "-a")
    assert fresh.state("trialboot") == f"installed {__version__}"
    assert fresh.audit() == ""


def test_package_can_be_reinstalled_after_killed_removal(debian: Installed) -> None:
    stall(debian, "/usr/bin/py3clean")
    kill_dpkg(debian, "apt-get -q -y remove trialboot")
    debian.run("dpkg", "--configure", "-a")
    debian.apt("install", "--reinstall", PACKAGE)
    assert debian.state("trialboot") == f"installed {__version__}"
    assert debian.audit() == ""


@pytest.mark.parametrize(
    "program", ["/usr/bin/py3clean", "/usr/sbin/grub-mkconfig"], ids=["before", "within"]
)
def test_removal_can_be_completed_after_being_killed_while_restoring_grub(
    debian: Installed, program: str
) -> None:
    own = furnish(debian)
    arm(debian)
    stall(debian, program)
    kill_dpkg(debian, "apt-get -q -y remove trialboot")
    debian.run("dpkg", "--configure", "-a")
    debian.apt("purge", "trialboot")
    boots_as_ever(debian, own)
    assert debian.traces() == []
    assert debian.audit() == ""


# --- units, and what the operator has put in ----------------------------------------------------


@on_each_suite
def test_install_enables_expected_units_and_purge_removes_all_units(debian: Installed) -> None:
    assert units(debian) == {"enabled": STARTED_BY_BOOT, "static": STARTED_BY_OTHERS}
    debian.apt("remove", "trialboot")
    assert units(debian).keys() <= {"masked"}
    debian.write("/var/lib/trialboot/objects/aa", "kept")
    debian.apt("purge", "trialboot")
    assert units(debian) == {}
    assert debian.traces() == []


def test_units_disabled_or_masked_by_operator_stay_so_after_upgrade(
    fresh: Installed,
) -> None:
    fresh.apt("install", OLDER)
    fresh.run("systemctl", "disable", "trialboot-load-test.service")
    fresh.run("systemctl", "mask", "trialboot-keep-objects.service")
    fresh.apt("install", PACKAGE)
    assert units(fresh)["disabled"] == {"trialboot-load-test.service"}
    assert units(fresh)["masked"] == {"trialboot-keep-objects.service"}


def test_purge_keeps_operator_checks(debian: Installed) -> None:
    own = ["etc/trialboot/checks.d/required.d/10-own", "etc/trialboot/checks.d/wanted.d/10-own"]
    for path in own:
        debian.write(path, "#!/bin/sh\n", 0o755)
    debian.apt("purge", "trialboot")
    assert [path for path in own if debian.exists(path)] == own
    assert not debian.exists("/etc/trialboot/trialboot.toml")


# --- the boot loader is the host's own again ----------------------------------------------------


@on_each_suite
def test_removal_restores_original_grub_menu_and_default(debian: Installed) -> None:
    own = furnish(debian)
    arm(debian)
    debian.apt("remove", "trialboot")
    boots_as_ever(debian, own)
    assert not debian.exists("/boot/trialboot/known-good.sh")
    # Our conffiles are still there, and do nothing.
    assert debian.exists("/etc/grub.d/09_trialboot")
    debian.apt("purge", "trialboot")
    boots_as_ever(debian, own)
    assert debian.traces() == []


def test_removal_deletes_apt_autoremove_protection(debian: Installed) -> None:
    debian.write(apt_protection.FILE, apt_protection.format_apt_config("9.9.9-toy").decode())
    debian.apt("remove", "trialboot")
    assert not debian.exists(apt_protection.FILE)


def test_removal_deletes_only_drop_ins_written_by_doctor(debian: Installed) -> None:
    debian.write("/etc/default/grub.d/00.cfg", "GRUB_CMDLINE_LINUX= GRUB_CMDLINE_LINUX_DEFAULT=\n")
    own = furnish(debian)
    for drop_in in doctor_setting_files.DROP_INS.values():
        debian.write(drop_in.path, f"{doctor_setting_files.MARK} (doctor)\n{drop_in.lines}")
    theirs = doctor_setting_files.DROP_INS[DoctorSetting.WATCHDOG].path
    debian.write(theirs, "[Manager]\nRuntimeWatchdogSec=60\n")
    debian.run("update-grub")
    assert debian.read(CFG).count("panic=10") > own.count("panic=10")
    debian.apt("remove", "trialboot")
    assert [d.path for d in doctor_setting_files.DROP_INS.values() if debian.exists(d.path)] == [
        theirs
    ]
    boots_as_ever(debian, own)


def test_removal_without_grub_mkconfig_warns_and_succeeds(debian: Installed) -> None:
    furnish(debian)
    arm(debian)
    debian.run("mv", "/usr/sbin/grub-mkconfig", "/srv/grub-mkconfig")
    code, said = debian.try_run(*apt("remove", "trialboot"))
    assert code == 0
    assert "update-grub failed; run it again by hand" in said
    # What GRUB reads at its next start is the environment block: there the host is itself again.
    assert environment(debian) == THEIRS


def test_purge_deletes_only_restored_module_trees_whose_kernel_is_gone(
    debian: Installed,
) -> None:
    for name, release in (("aa", "1-gone"), ("bb", "2-installed"), ("cc", "3-never-restored")):
        debian.write(f"/usr/lib/trialboot/kept/{name}/modules/{release}/modules.dep", "")
        debian.write(f"/lib/modules/{release}/modules.dep", "")
    for name in ("aa", "bb"):
        debian.write(f"/usr/lib/trialboot/kept/{name}/modules-restored", "")
    debian.write("/boot/vmlinuz-2-installed", "kernel")
    debian.apt("purge", "trialboot")
    left = sorted(path.name for path in (debian.place / "lib/modules").iterdir())
    assert [name for name in left if name[0] in "123"] == ["2-installed", "3-never-restored"]
    assert not debian.exists("/usr/lib/trialboot/kept")
