"""What a trial relies on: GRUB's settings, lockups, disk space, units, kexec, Secure Boot."""

from pathlib import Path

import pytest

from tests.unit.boot_hosts import BootHost
from tests.unit.loaders.host_folder import OURS, PLAIN
from trialboot.core.basic_host_facts import Unknown
from trialboot.features.doctor import read_host_settings
from trialboot.features.doctor.read_host_settings import (
    find_grub_scripts_before_ours,
    menu_requires_password,
)
from trialboot.features.doctor.rules.facts_and_rows import GrubConfigFacts
from trialboot.host.host import Host
from trialboot.writers import apt_protection

SECURE = "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"


def section(script: str, *lines: str) -> str:
    body = "".join(f"{line}\n" for line in lines)
    return f"### BEGIN /etc/grub.d/{script} ###\n{body}### END /etc/grub.d/{script} ###\n"


@pytest.fixture
def node(tmp_path: Path) -> BootHost:
    made = BootHost(tmp_path)
    made.write("/boot/grub/grub.cfg", PLAIN)
    made.write("/etc/grub.d/09_trialboot").chmod(0o755)
    return made


# --- GRUB ---------------------------------------------------------------------------------------


def test_stock_debian_grub_config_has_no_findings(node: BootHost) -> None:
    fine = GrubConfigFacts(
        script=True, before_ours=(), other_default=(), waits=False, password=False
    )
    assert read_host_settings.read_grub_files(node.host) == fine
    node.write("/boot/grub/grub.cfg", OURS)
    assert read_host_settings.read_grub_files(node.host) == fine


def test_non_executable_trialboot_grub_script_is_detected(node: BootHost) -> None:
    (node.root / "etc/grub.d/09_trialboot").chmod(0o644)
    assert not read_host_settings.read_grub_files(node.host).script


def test_grub_scripts_adding_entries_before_trialboot_are_listed() -> None:
    text = (
        section("00_header", "set timeout=5")
        + section("06_mine", "menuentry 'x' {", "}")
        + section("08_more", "\tsubmenu 'y' {", "}")
        + section("09_trialboot", "menuentry 'ours' {", "}")
        + section("10_linux", "menuentry 'theirs' {", "}")
    )
    assert find_grub_scripts_before_ours(text) == ("/etc/grub.d/06_mine", "/etc/grub.d/08_more")
    assert find_grub_scripts_before_ours(PLAIN) == ()


def test_drop_in_that_sets_grub_default_is_reported_only_if_it_sorts_after_ours(
    node: BootHost,
) -> None:
    for name, text in {
        "00-a.cfg": "GRUB_DEFAULT=0\n",
        "trialboot-panic.cfg": "GRUB_CMDLINE_LINUX=x\n",
        "trialboot.cfg": "GRUB_DEFAULT=saved\n",
        "x.cfg": "# GRUB_DEFAULT=0\n",
        "y.cfg": "  export GRUB_DEFAULT=0\n",
        "y-1.cfg": "GRUB_SAVEDEFAULT='true'\n",
        "y-2.cfg": "GRUB_SAVEDEFAULT=false\n",
        "z.cfg.off": "GRUB_DEFAULT=0\n",
    }.items():
        node.write(f"/etc/default/grub.d/{name}", text)
    found = read_host_settings.read_grub_files(node.host)
    assert found.other_default == ("/etc/default/grub.d/y-1.cfg", "/etc/default/grub.d/y.cfg")


def test_infinite_grub_timeout_is_detected(node: BootHost) -> None:
    node.write("/boot/grub/grub.cfg", PLAIN.replace("set timeout=5", "set timeout=-1"))
    assert read_host_settings.read_grub_files(node.host).waits


def test_grub_password_is_reported_only_if_host_entries_are_restricted() -> None:
    locked = f'set superusers="root"\npassword_pbkdf2 root grub.x\n{OURS}'
    assert menu_requires_password(locked)
    free = locked.replace("--class gnu-linux", "--class gnu-linux --unrestricted")
    assert not menu_requires_password(free)
    assert not menu_requires_password(OURS)
    assert not menu_requires_password(f'set superusers=""\n{OURS}')


def test_missing_grub_cfg_gives_unknown_with_path_in_reason(node: BootHost) -> None:
    (node.root / "boot/grub/grub.cfg").unlink()
    assert "/boot/grub/grub.cfg" in read_host_settings.read_grub_files(node.host).why


# --- the host -----------------------------------------------------------------------------------


def test_missing_or_unparsable_lockup_sysctls_are_omitted(node: BootHost) -> None:
    assert read_host_settings.read_lockup_sysctls(node.host) == ()
    node.write("/proc/sys/kernel/softlockup_panic", "1\n")
    node.write("/proc/sys/kernel/hung_task_panic", "garbage\n")
    assert read_host_settings.read_lockup_sysctls(node.host) == (("softlockup_panic", 1),)


def test_free_space_is_measured_for_directory_not_yet_created(node: BootHost) -> None:
    found = read_host_settings.read_free_space(node.host, "/var/lib/trialboot", 7)
    assert (found.needed, found.free > 0) == (7, True)


def test_free_space_is_unknown_if_no_parent_directory_exists() -> None:
    assert isinstance(
        read_host_settings.read_free_space(Host(root=Path("/nowhere/at/all")), "/x"), Unknown
    )


def test_rescue_and_boot_check_units_are_detected_by_symlinks(node: BootHost) -> None:
    missing = read_host_settings.find_missing_rescue_unit_symlinks(node.host)
    assert len(missing) == 3
    assert not read_host_settings.is_boot_check_service_enabled(node.host)
    links = (*missing, "boot-complete.target.requires/trialboot-boot-check.service")
    for link in links:
        place = node.root / "etc/systemd/system" / link
        place.parent.mkdir(parents=True, exist_ok=True)
        place.symlink_to("/usr/lib/systemd/system/x.service")
    assert read_host_settings.find_missing_rescue_unit_symlinks(node.host) == ()
    assert read_host_settings.is_boot_check_service_enabled(node.host)


def test_kernel_release_protected_from_autoremove_is_read_from_apt_config(node: BootHost) -> None:
    def kept() -> str | Unknown | None:
        return read_host_settings.read_release_kept_from_autoremove(
            node.host, apt_protection.FOLDER, apt_protection.FILE
        )

    assert kept() is None
    (node.root / apt_protection.FOLDER.lstrip("/")).mkdir(parents=True)
    assert kept() == ""
    apt_protection.protect_kernel_packages(node.host, "6.12.1+deb13-amd64")
    assert kept() == "6.12.1+deb13-amd64"
    before = 'APT::NeverAutoRemove { "^linux-.*-6[.]12[.]1[+]deb13-amd64$"; };\n'
    node.write(apt_protection.FILE, before)
    assert kept() == "6.12.1+deb13-amd64"
    node.write(apt_protection.FILE, "// nothing\n")
    assert kept() == ""
    (node.root / apt_protection.FILE.lstrip("/")).unlink()
    (node.root / apt_protection.FILE.lstrip("/")).mkdir()
    assert isinstance(kept(), Unknown)


def test_loaded_kexec_kernel_and_enabled_kexec_tools_are_reported(node: BootHost) -> None:
    assert read_host_settings.read_kexec_bypass_reasons(node.host) == ()
    node.write("/sbin/kexec")
    node.write("/etc/init.d/kexec")
    node.write("/sys/kernel/kexec_loaded", "1\n")
    node.write("/etc/default/kexec", "LOAD_KEXEC=false\n")
    assert read_host_settings.read_kexec_bypass_reasons(node.host) == (
        "a kernel is staged by kexec",
    )
    node.write("/etc/default/kexec", 'LOAD_KEXEC="true"\n')
    assert len(read_host_settings.read_kexec_bypass_reasons(node.host)) == 2
    mask = node.write("/usr/lib/systemd/system/kexec.service")  # as Debian 12 has it now
    mask.unlink()
    mask.symlink_to("/dev/null")
    assert read_host_settings.read_kexec_bypass_reasons(node.host) == (
        "a kernel is staged by kexec",
    )
    mask.unlink()
    (node.root / "sbin/kexec").unlink()  # kexec-tools was removed, and not purged
    assert read_host_settings.read_kexec_bypass_reasons(node.host) == (
        "a kernel is staged by kexec",
    )


@pytest.mark.parametrize(
    ("files", "is_on_in"),
    [
        ({"kexec": "LOAD_KEXEC=true\nLOAD_KEXEC=false\n"}, ""),
        ({"kexec": "# LOAD_KEXEC=true\nLOAD_KEXEC=true-ish\n"}, ""),
        (
            {"kexec": "LOAD_KEXEC=false\n", "kexec.d/9-on": "LOAD_KEXEC=true # us\n"},
            "kexec.d/9-on",
        ),
        ({"kexec": "LOAD_KEXEC=true\n", "kexec.d/off": "LOAD_KEXEC=''\n"}, ""),
        ({"kexec": "LOAD_KEXEC=true\n", "kexec.d/off.cfg": "LOAD_KEXEC=false\n"}, "kexec"),
    ],
)
def test_last_assignment_to_load_kexec_variable_wins(
    node: BootHost, files: dict[str, str], is_on_in: str
) -> None:
    node.write("/sbin/kexec")
    node.write("/etc/init.d/kexec")
    for name, text in files.items():
        node.write(f"/etc/default/{name}", text)
    reasons = (f"LOAD_KEXEC is on in /etc/default/{is_on_in}",) if is_on_in else ()
    assert read_host_settings.read_kexec_bypass_reasons(node.host) == reasons


@pytest.mark.parametrize(
    ("content", "state"),
    [(b"\x06\0\0\0\1", "on"), (b"\x06\0\0\0\0", "off"), (None, "off")],
)
def test_secure_boot_state_is_read_from_efi_variable(
    node: BootHost, content: bytes | None, state: str
) -> None:
    assert read_host_settings.read_secure_boot(node.host) is None
    (node.root / "sys/firmware/efi").mkdir(parents=True)
    if content is not None:
        node.write(SECURE, content)
    assert read_host_settings.read_secure_boot(node.host) is (state == "on")


def test_truncated_or_unreadable_secure_boot_variable_is_unknown(node: BootHost) -> None:
    node.write(SECURE, b"\x06\0\0\0")
    assert isinstance(read_host_settings.read_secure_boot(node.host), Unknown)
    (node.root / SECURE.lstrip("/")).unlink()
    (node.root / SECURE.lstrip("/")).mkdir()
    assert isinstance(read_host_settings.read_secure_boot(node.host), Unknown)


def test_rpm_host_is_detected_by_rpm_database_without_dpkg_status(node: BootHost) -> None:
    assert not read_host_settings.uses_rpm(node.host)
    node.write("/var/lib/rpm/rpmdb.sqlite")
    assert read_host_settings.uses_rpm(node.host)
    node.write("/var/lib/dpkg/status")
    assert not read_host_settings.uses_rpm(node.host)
