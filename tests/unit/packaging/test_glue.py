"""The few lines that tie trialboot to apt, dpkg, the hooks of kernels and the bus."""

import shutil
import xml.etree.ElementTree as ET
from dataclasses import fields
from pathlib import Path

import pytest

from tests.programs import require_program
from tests.unit.packaging.scripts import DASH, ROOT, SILENT, run, with_places, write_program
from trialboot.config import (
    BootConfig,
    Config,
    FleetConfig,
    MayRebootConfig,
    NodeConfig,
    ProveConfig,
    VerifyConfig,
    parse_config,
)

HOOK = "/usr/lib/trialboot/package-hook"
NOTICE = "/usr/lib/trialboot/package-notice"


def apt_configuration(folder: Path) -> list[str]:
    """Have apt itself say what it understood, in its order."""
    apt_config = shutil.which("apt-config")
    if apt_config is None:
        pytest.skip("apt-config is not here")
    configuration = folder / "apt.conf"
    configuration.write_text(
        f'Dir::Etc::parts "{ROOT}/packaging/node/apt"; Dir::Etc::main "/dev/null";\n'
    )
    code, said, _ = run(apt_config, "dump", APT_CONFIG=str(configuration))
    assert code == 0
    return said.splitlines()


def test_apt_is_configured_to_run_package_hook_before_notice_script(tmp_path: Path) -> None:
    dump = apt_configuration(tmp_path)
    assert f'DPkg::Pre-Install-Pkgs:: "{HOOK} begin 2>/dev/null || true";' in dump
    assert f'APT::Update::Post-Invoke:: "{HOOK} lists 2>/dev/null || true";' in dump
    assert f'DPkg::Tools::Options::{HOOK}::Version "3";' in dump
    assert [line for line in dump if line.startswith("DPkg::Post-Invoke::")] == [
        f'DPkg::Post-Invoke:: "{HOOK} end 2>/dev/null || true";',
        f'DPkg::Post-Invoke:: "{NOTICE} 2>/dev/null || true";',
    ], "the notice comes after the end of what it tells of"


def test_apt_hook_commands_start_with_program_path_and_tolerate_missing_program(
    tmp_path: Path,
) -> None:
    dump = apt_configuration(tmp_path)
    lines = [line.split('"')[1] for line in dump if "/usr/lib/trialboot/" in line and "||" in line]
    assert len(lines) == 4
    for line in lines:
        assert line.split()[0] in {HOOK, NOTICE}, "apt takes the protocol from the first word"
        assert line.endswith(" 2>/dev/null || true")
        absent = line.replace("/usr/lib/trialboot", str(tmp_path))
        assert run("/bin/sh", "-c", absent) == SILENT


def test_our_apt_config_is_sorted_before_apt_hooks_of_other_packages() -> None:
    (name,) = (path.name for path in (ROOT / "packaging/node/apt").iterdir())
    assert all(name < other for other in ("05etckeeper", "20packagekit", "99needrestart"))


HOSTS_OWN = {"GRUB_DEFAULT": "1>2", "GRUB_SAVEDEFAULT": "true"}


PROXMOX = "/etc/kernel/proxmox-boot-uuids"
OURS, THEIRS = ["saved", "false", "1>2"], ["1>2", "true", ""]
WHOLE = "KERNEL={0}/kernel\nINITRDS='{0}/initrd {0}/second'\n"


def settings_of(place: Path) -> list[str]:
    """Read the file as grub-mkconfig does: default, whether GRUB saves, the host's own default."""
    text = (ROOT / "packaging/node/grub/trialboot.cfg").read_text()
    for file in ("/boot/trialboot/known-good.sh", "/etc/grub.d/09_trialboot", PROXMOX):
        assert file in text
        text = text.replace(file, f"{place}/{Path(file).name}")
    told = ["$GRUB_DEFAULT", "$GRUB_SAVEDEFAULT", "${TRIALBOOT_HOST_DEFAULT-}"]
    tell = "\n".join(f'echo "{word}"' for word in told)
    code, said, _ = run(DASH, "-euc", f"{text}\n{tell}", **HOSTS_OWN)
    assert code == 0
    return said.splitlines()


def furnish(place: Path, known_good: str = WHOLE, **contents: str) -> None:
    """Make the files that trialboot.cfg asks for."""
    (place / "known-good.sh").write_text(known_good.format(place))
    for name in ("kernel", "initrd", "second"):
        (place / name).write_text(contents.get(name, name))
    (place / "09_trialboot").touch(mode=0o755)


@pytest.mark.parametrize(
    ("known_good", "contents", "settings"),
    [
        (WHOLE, {}, OURS),
        ("KERNEL={0}/kernel\n", {}, OURS),
        ("KERNEL={0}/kernel\nINITRDS=\n", {}, OURS),
        (f"{WHOLE}DEVICETREE={{0}}/kernel\n", {}, OURS),
        (f"{WHOLE}DEVICETREE={{0}}/gone\n", {}, THEIRS),
        (WHOLE, {"kernel": ""}, THEIRS),
        (WHOLE, {"initrd": ""}, THEIRS),
        (WHOLE, {"second": ""}, THEIRS),
        ("KERNEL=\n", {}, THEIRS),
        ("INITRDS={0}/initrd\n", {}, THEIRS),
        ("KERNEL={0}/kernel\nINITRDS='\n", {}, THEIRS),
        ("", {}, THEIRS),
    ],
)
def test_grub_settings_are_overridden_only_if_all_known_good_files_exist(
    tmp_path: Path, known_good: str, contents: dict[str, str], settings: list[str]
) -> None:
    furnish(tmp_path, known_good, **contents)
    assert settings_of(tmp_path) == settings


@pytest.mark.parametrize("name", ["known-good.sh", "09_trialboot", "kernel", "initrd", "second"])
def test_host_grub_default_is_kept_when_known_good_entry_cannot_be_generated(
    tmp_path: Path, name: str
) -> None:
    furnish(tmp_path)
    if name == "09_trialboot":
        (tmp_path / name).chmod(0o644)
        assert settings_of(tmp_path) == THEIRS, "it does not run"
    (tmp_path / name).unlink()
    assert settings_of(tmp_path) == THEIRS


@pytest.mark.parametrize(
    ("partitions", "settings", "told"),
    [("A1B2-C3D4\n", THEIRS, ""), ("", OURS, "no known-good entry in the menu")],
)
def test_grub_menu_managed_by_proxmox_boot_tool_is_not_changed(
    tmp_path: Path, partitions: str, settings: list[str], told: str
) -> None:
    furnish(tmp_path)
    (tmp_path / Path(PROXMOX).name).write_text(partitions)
    assert settings_of(tmp_path) == settings
    script = (ROOT / "packaging/node/grub/09_trialboot").read_text()
    assert PROXMOX in script
    script = script.replace(PROXMOX, f"{tmp_path}/{Path(PROXMOX).name}")
    places = {"TRIALBOOT_KNOWN_GOOD": f"{tmp_path}/known-good.sh", "pkgdatadir": "/nowhere"}
    code, said, complaint = run(DASH, "-c", script, **places)
    assert (code, said, told in complaint, bool(complaint)) == (0, "", True, bool(told))


GRUBS_LIBRARY = r"""
make_system_path_relative_to_its_root() { echo "$1"; }
prepare_grub_to_access_device() { echo "insmod ext2"; }
grub_quote() { sed "s/'/'\\\\''/g"; }
grub_add_tab() { sed 's/^/\t/'; }
"""


def entry_of(place: Path, known_good: str) -> str:
    """Return what 09_trialboot adds to the menu."""
    furnish(place, known_good)
    (place / "grub-mkconfig_lib").write_text(GRUBS_LIBRARY)
    environment = {
        "TRIALBOOT_KNOWN_GOOD": f"{place}/known-good.sh",
        "pkgdatadir": str(place),
        "GRUB_DEVICE_BOOT": "/dev/vda1",
    }
    code, menu, _ = run(DASH, ROOT / "packaging/node/grub/09_trialboot", **environment)
    assert code == 0
    return menu


def test_known_good_grub_entry_loads_kept_device_tree(tmp_path: Path) -> None:
    menu = entry_of(tmp_path, f"{WHOLE}DEVICETREE={{0}}/kernel\n")
    assert menu.endswith(f"\n\tdevicetree\t{tmp_path}/kernel\n}}\n")
    assert "devicetree" not in entry_of(tmp_path, WHOLE)
    assert entry_of(tmp_path, f"{WHOLE}DEVICETREE={{0}}/gone\n") == ""


def test_corrupt_known_good_file_does_not_fail_grub_mkconfig(tmp_path: Path) -> None:
    assert entry_of(tmp_path, "KERNEL={0}/kernel\nINITRDS='\n") == ""


def test_kernel_release_is_quoted_in_grub_entry(tmp_path: Path) -> None:
    menu = entry_of(tmp_path, f'{WHOLE}RELEASE="6.1-it\'s; reboot"\n')
    release = r"6.1-it'\''s; reboot"
    assert f"menuentry 'trialboot: known-good {release} (kept)' --class" in menu
    assert f"echo\t'Loading the known-good Linux {release} ...'" in menu


@pytest.mark.parametrize(
    ("job", "asked"),
    [
        ("47 trialbootd.service start waiting", True),
        ("47 trialbootd.service start running", False),
        ("", False),
    ],
)
@pytest.mark.parametrize("name", ["debian/trialboot.postinst", "packaging/rpm/trialboot.spec"])
def test_package_upgrade_force_starts_daemon_if_its_start_job_is_stuck(
    tmp_path: Path,
    name: str,
    job: str,
    asked: bool,
) -> None:
    text = (ROOT / name).read_text()
    if name.endswith(".spec"):
        text = text.partition("\n%postun\n")[2].partition("\n%transfiletriggerun")[0]
    else:
        require_program("dpkg")
    said = tmp_path / "said"
    write_program(
        tmp_path / "systemctl",
        f'case $1 in list-jobs) echo "{job}" ;; *) echo "$*" >>{said} ;; esac',
    )
    text = text.replace("/run/systemd/system", str(tmp_path))
    text = text.replace("${DPKG_ROOT:-}/", f"{tmp_path}/")
    path = f"{tmp_path}:/usr/bin:/bin"
    words = ("1",) if name.endswith(".spec") else ("configure", "0.3.0")
    assert run(DASH, "-c", text, "script", *words, PATH=path) == SILENT
    start = "start --no-block --job-mode=ignore-dependencies trialbootd.service"
    assert (said.exists() and start in said.read_text().splitlines()) is asked


@pytest.mark.parametrize(
    ("status", "job", "policy", "is_queued"),
    [(124, "", 0, True), (124, "47 a start", 0, False), (124, "", 101, False), (0, "", 0, False)],
)
def test_start_that_timed_out_before_it_was_queued_is_queued(
    tmp_path: Path, status: int, job: str, policy: int, is_queued: bool
) -> None:
    require_program("dpkg")
    said = tmp_path / "said"
    write_program(tmp_path / "timeout", f"exit {status}")
    write_program(tmp_path / "policy-rc.d", f"exit {policy}")
    write_program(
        tmp_path / "systemctl",
        f'case $1 in list-jobs) echo "{job}" ;; --no-block) echo "$2 $3" >{said} ;; esac',
    )
    text = (ROOT / "debian/trialboot.postinst").read_text().replace("/usr/sbin", str(tmp_path))
    text = text.replace("#DEBHELPER#", "wait_briefly deb-systemd-invoke start a")
    places = {"PATH": f"{tmp_path}:/usr/bin:/bin", "DPKG_ROOT": str(tmp_path)}
    assert run(DASH, "-c", text, "script", "configure", "0.3.0", **places) == SILENT
    assert (said.exists() and said.read_text() == "start a\n") is is_queued


def test_dpkg_config_calls_hook_and_ignores_its_failure() -> None:
    lines = (ROOT / "packaging/node/dpkg/trialboot").read_text().splitlines()
    assert [line for line in lines if not line.startswith("#")] == [
        f"pre-invoke={HOOK} dpkg-begin 2>/dev/null || true",
        f"post-invoke={HOOK} dpkg-end 2>/dev/null || true",
    ]


BY_DPKG = "packaging/node/dpkg/zzz-trialboot"
BY_KERNEL_INSTALL = "packaging/node/kernel-install/99-zz-trialboot.install"
# Each hook for kernels, its first word, and what it tells beside the release.
KERNEL_HOOKS = {
    "postinst.d/zzz-trialboot": (BY_DPKG, ""),
    "postrm.d/zzz-trialboot": (BY_DPKG, ""),
    "post-update.d/zzz-trialboot": (BY_DPKG, ""),
    "kernel-install/add": (BY_KERNEL_INSTALL, "add"),
    "kernel-install/remove": (BY_KERNEL_INSTALL, "remove"),
}


@pytest.mark.parametrize("told", KERNEL_HOOKS)
@pytest.mark.parametrize("status", [0, 1, 77])
def test_kernel_hook_forwards_its_event_to_package_hook_and_never_fails(
    tmp_path: Path, told: str, status: int
) -> None:
    said = tmp_path / "said"
    record = f'echo "$*|$DPKG_HOOK_ACTION|$DPKG_FRONTEND_LOCKED" >{said}'
    noisy = f"{record}; echo noise; echo noise >&2; exit {status}"
    write_program(tmp_path / "package-hook", noisy)
    assert _run_kernel_hook(tmp_path, told, *KERNEL_HOOKS[told]) == SILENT
    assert said.read_text() == f"dpkg-end|kernel:{told}:6.1.0-1|\n"


@pytest.mark.parametrize("told", KERNEL_HOOKS)
def test_kernel_hook_is_silent_after_trialboot_package_is_removed(
    tmp_path: Path, told: str
) -> None:
    assert _run_kernel_hook(tmp_path, told, *KERNEL_HOOKS[told]) == SILENT


@pytest.mark.parametrize("verb", ["", "inspect", "list"])
def test_kernel_install_verbs_other_than_add_and_remove_are_ignored(
    tmp_path: Path, verb: str
) -> None:
    write_program(tmp_path / "package-hook", f"touch {tmp_path}/called")
    assert _run_kernel_hook(tmp_path, "kernel-install/x", BY_KERNEL_INSTALL, verb) == SILENT
    assert not (tmp_path / "called").exists()


def _run_kernel_hook(folder: Path, name: str, source: str, verb: str) -> tuple[int, str, str]:
    hook = folder / name
    hook.parent.mkdir()
    text = (ROOT / source).read_text()
    assert f"hook={HOOK}\n" in text
    hook.write_text(text.replace(HOOK, f"{folder}/package-hook"))
    words = [verb] if source == BY_KERNEL_INSTALL else []
    places = ("6.1.0-1", f"{folder}/entry", "/boot/vmlinuz-6.1.0-1")
    return run(DASH, hook, *words, *places, DPKG_FRONTEND_LOCKED="true")


@pytest.mark.parametrize(
    ("motd", "said"),
    [
        (None, ""),
        ("", ""),
        ("The next boot switches the kernel.\n", "The next boot switches the kernel.\n"),
        ("1\n2\n3\n4\n5\n6\n", "1\n2\n3\n4\n5\n"),
        ("a\x1b[31m\x07b\r\t«→»\n", "a[31mb«→»\n"),
        ("x" * 5000, "x" * 2000),
    ],
)
def test_motd_script_prints_daemon_message_sanitized_and_truncated(
    tmp_path: Path, motd: str | None, said: str
) -> None:
    place = tmp_path / "motd"
    if motd is not None:
        place.write_bytes(motd.encode())
    script = tmp_path / "85-trialboot"
    script.write_text(with_places("packaging/node/motd/85-trialboot", motd=place))
    for output in ("", " >/dev/full", " >&-"):
        done = run("/bin/sh", "-c", f"{DASH} {script}{output} 2>/dev/null")
        assert done == (0, "" if output else said, "")


def test_dbus_policy_gives_non_root_users_read_only_access() -> None:
    root = ET.parse(ROOT / "packaging/node/dbus/org.trialboot1.conf").getroot()  # noqa: S314  ours
    ours, others = root.findall("policy")
    assert ours.attrib == {"user": "root"}
    assert others.attrib == {"context": "default"}
    assert others[0].tag == "deny"
    assert others[0].attrib == {"send_destination": "org.trialboot1"}
    assert [(rule.tag, rule.get("send_member")) for rule in others[1:]] == [
        ("allow", "Introspect"),
        ("allow", "Get"),
        ("allow", "GetAll"),
        ("allow", "Status"),
    ]


def test_shipped_config_lists_every_key_with_its_default() -> None:
    text = (ROOT / "packaging/node/trialboot.toml").read_text()
    assert parse_config(text) == Config()
    keys = [line.removeprefix("#") for line in text.splitlines() if _is_key(line)]
    assert parse_config("\n".join(keys)) == Config()
    named = {key.partition(" = ")[0] for key in keys if " = " in key}
    assert named == {
        "mode",
        *(
            f.name
            for kind in (
                BootConfig,
                VerifyConfig,
                ProveConfig,
                NodeConfig,
                FleetConfig,
                MayRebootConfig,
            )
            for f in fields(kind)
        ),
    }


def _is_key(line: str) -> bool:
    """Tell a key, set or commented out, from prose: «#key», but «# prose»."""
    return bool(line) and not line.startswith("# ") and line != "#"


def test_changelog_pyproject_and_module_versions_match() -> None:
    first = (ROOT / "debian/changelog").read_text().splitlines()[0]
    version = first[first.index("(") + 1 : first.index(")")]
    assert f'\nversion = "{version}"\n' in (ROOT / "pyproject.toml").read_text()
    program = (ROOT / "agent/trialboot/__init__.py").read_text()
    assert f'__version__ = "{version}"\n' in program
