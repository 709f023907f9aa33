"""kernel-install's plugin takes trialboot's words out of the entry that was just written."""

import os
from pathlib import Path

import pytest

from tests.fakes import folder
from tests.unit.packaging.scripts import DASH, ROOT, SILENT, run

PLUGIN = ROOT / "packaging/node/kernel-install/99-zz-trialboot.install"
SYSTEMDS = Path("/usr/lib/kernel/install.d/90-loaderentry.install")
MACHINE = "6a9857a393724b7a981ebb5b8495b9ea"
RELEASE = "6.12.117-amd64"
WORDS = (
    "trialboot.boot=c386 trialboot.firmware=/usr/lib/trialboot/kept/c386/firmware "
    "trialboot.modules=/usr/lib/trialboot/kept/c386/modules/6.1 trialboot.instead=picked "
    "trialboot.kexec=0a1b initrd=\\trialboot\\c386\\firmware.cpio"
)
ENTRY = f"""\
title      Debian GNU/Linux 13
version    {RELEASE}
options    root=UUID=a ro {WORDS} panic=10
linux      /{MACHINE}/{RELEASE}/linux
initrd     /{MACHINE}/{RELEASE}/initrd.img
"""
NEW = f"{MACHINE}-{RELEASE}.conf"
CLEAN = ENTRY.replace(f" {WORDS}", "")


def add(boot: Path, verb: str = "add", **names: str) -> None:
    """Run the plugin as kernel-install does; it says nothing and does not fail."""
    text = PLUGIN.read_text().replace("/usr/lib/trialboot/package-hook", f"{boot}/no-hook")
    made = boot / MACHINE / RELEASE
    assert run_plugin(f"set -u\n{text}", verb, made, "/x", **names) == SILENT


def run_plugin(
    text: str, verb: str, made: object, kernel: object, **names: str
) -> tuple[int, str, str]:
    told = {f"KERNEL_INSTALL_{name}": value for name, value in names.items()}
    words = ("plugin", verb, RELEASE, made, kernel)
    return run(DASH, "-c", text, *words, PATH=os.environ["PATH"], **told)


def write(boot: Path, name: str, text: str = ENTRY) -> Path:
    return folder.write(boot, f"loader/entries/{name}", text)


@pytest.mark.parametrize(
    ("name", "names"),
    [
        (NEW, {}),
        (f"{MACHINE}-{RELEASE}+3.conf", {}),
        (f"{MACHINE}-{RELEASE}+2-1.conf", {}),
        (f"{MACHINE}-{RELEASE}~debug.conf", {}),
        (f"{MACHINE}-0-rescue.conf", {}),
        (f"debian-{RELEASE}+3.conf", {"ENTRY_TOKEN": "debian", "MACHINE_ID": MACHINE}),
        (NEW, {"ENTRY_TOKEN": "fedora", "MACHINE_ID": MACHINE}),
    ],
)
def test_trialboot_kernel_parameters_are_stripped_from_new_entry(
    tmp_path: Path, name: str, names: dict[str, str]
) -> None:
    entry = write(tmp_path, name)
    entry.chmod(0o640)
    add(tmp_path, **names)
    assert entry.read_text() == CLEAN
    assert entry.stat().st_mode & 0o777 == 0o640
    assert [path.name for path in entry.parent.iterdir()] == [name]


def test_entry_is_found_under_kernel_install_boot_root(tmp_path: Path) -> None:
    entry = write(tmp_path / "efi", NEW)
    add(tmp_path / "elsewhere", BOOT_ROOT=f"{tmp_path}/efi")
    assert entry.read_text() == CLEAN


@pytest.mark.parametrize(
    ("verb", "name", "text"),
    [
        ("add", "trialboot-known-good.conf", ENTRY),
        ("add", f"{MACHINE}-6.1.0-56-amd64.conf", ENTRY),
        ("add", NEW, ENTRY.replace(f"/{RELEASE}/linux", "/trialboot/c386/linux")),
        ("add", NEW, CLEAN),
        ("add", NEW, CLEAN + f"# {WORDS}\n"),
        ("remove", NEW, ENTRY),
    ],
)
def test_unrelated_or_clean_entries_are_not_rewritten(
    tmp_path: Path, verb: str, name: str, text: str
) -> None:
    entry = write(tmp_path, name, text)
    before = entry.stat()
    add(tmp_path, verb)
    assert (entry.read_text(), entry.stat().st_ino) == (text, before.st_ino)


def test_only_our_initrd_script_reads_kernel_argument_for_kept_firmware() -> None:
    """It is loaded by the known-good's entry: in another one the words do nothing."""
    files = [path for path in (ROOT / "packaging").rglob("*") if path.is_file()]
    reading = {path for path in files if b"trialboot.firmware=" in path.read_bytes()}
    assert reading == {ROOT / "packaging/node/initramfs/scripts/trialboot"}
    places = (ROOT / "debian/trialboot.install").read_text().splitlines()
    assert [line for line in places if line.startswith("packaging/node/initramfs")] == [
        "packaging/node/initramfs usr/lib/trialboot"
    ]


def test_options_line_with_only_trialboot_parameters_is_removed(tmp_path: Path) -> None:
    """GRUB stops reading an entry at a key without a value."""
    entry = write(tmp_path, NEW, f"options {WORDS}\nlinux /x\n")
    add(tmp_path)
    assert entry.read_text() == "linux /x\n"


def test_write_failure_leaves_entry_unchanged_and_exits_zero(tmp_path: Path) -> None:
    entry = write(tmp_path, NEW)
    (entry.parent / f".{entry.name}.draft").mkdir()
    (entry.parent / f".{entry.name}.draft/{entry.name}").mkdir()
    add(tmp_path)
    assert entry.read_text() == ENTRY


@pytest.mark.skipif(not SYSTEMDS.exists(), reason="systemd's own plugin is not installed")
@pytest.mark.parametrize("tries", ["", "3"])
def test_our_arguments_are_stripped_from_entry_that_inherited_proc_cmdline(
    tmp_path: Path, tries: str
) -> None:
    boot = tmp_path / "boot"
    (boot / MACHINE / RELEASE).mkdir(parents=True)
    (tmp_path / "linux").write_text("new")
    (tmp_path / "cmdline").write_text(f"initrd=x root=UUID=a ro {WORDS}\n")
    (tmp_path / "tries").write_text(f"{tries}\n")
    text = SYSTEMDS.read_text().replace("/proc/cmdline", f"{tmp_path}/cmdline")
    for path in ("/etc/kernel/cmdline", "/usr/lib/kernel/cmdline"):
        text = text.replace(path, f"{tmp_path}/absent")
    text = text.replace('"${KERNEL_INSTALL_CONF_ROOT:-/etc/kernel}/tries"', f"{tmp_path}/tries")
    if not tries:
        (tmp_path / "tries").unlink()
    text = text.replace('"$(stat -c %m "$BOOT_ROOT")"', '"$BOOT_ROOT"')
    names = {
        "LAYOUT": "bls",
        "MACHINE_ID": MACHINE,
        "ENTRY_TOKEN": MACHINE,
        "BOOT_ROOT": str(boot),
        "VERBOSE": "0",
        "STAGING_AREA": "/-",
    }
    assert run_plugin(text, "add", boot / MACHINE / RELEASE, tmp_path / "linux", **names)[0] == 0
    (entry,) = (boot / "loader/entries").iterdir()
    assert ("+3" in entry.name, "trialboot." in entry.read_text()) == (bool(tries), True)
    add(boot, **names)
    assert "options    root=UUID=a ro systemd.machine_id=" in entry.read_text()
    assert "trialboot" not in entry.read_text()
