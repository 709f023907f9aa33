"""Each boot of an armed host says what it was, before anything else can fail."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.packaging.scripts import ROOT, SILENT, run
from trialboot.core.basic_host_facts import BootId
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.menus.systemd_boot import encode_string_variable
from trialboot.core.trial.queries.boot_marker_evidence import BootMarker
from trialboot.snapshot.boot_marker_files import MARKS, read_boot_markers

SCRIPT = ROOT / "packaging/node/boot/leave-mark"
SELECTED = "sys/firmware/efi/efivars/LoaderEntrySelected-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
PLACES = ("/var/lib", "/sys/", "/proc/", "/system-update", "/etc/system-update", "/.autorelabel")
BOOT = "0f5d2c3e-1111-2222-3333-444455556666"
FILES = {
    "proc/version": "Linux version 6.12.117-amd64 (x@y) (gcc) #1 SMP\n",
    "proc/cmdline": 'BOOT_IMAGE=/vmlinuz ro quiet dyndbg="file x.c +p" a\\\\b=%s\n',
    "proc/sys/kernel/random/boot_id": f"{BOOT}\n",
}


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for name, text in FILES.items():
        write(tmp_path, name, text)
    (tmp_path / MARKS[1:]).mkdir(parents=True)
    return tmp_path


def leave(root: Path) -> tuple[BootMarker, ...]:
    """Run the script on a host below a folder, and return the marks as a later boot reads them."""
    text = SCRIPT.read_text()
    for place in PLACES:
        for before in (" ", "=", "<"):
            text = text.replace(f"{before}{place}", f"{before}{root}{place}")
    assert run("/bin/sh", given=text) == SILENT
    return read_boot_markers(folder_host(root), BootId("a later one"))


def test_mark_records_kernel_release_and_command_line(root: Path) -> None:
    (mark,) = leave(root)
    assert (mark.boot, mark.release) == (BOOT, "6.12.117-amd64")
    assert mark.command_line == FILES["proc/cmdline"].rstrip("\n")
    assert (mark.selected, mark.needed_by) == ("", "")
    assert [path.name for path in (root / MARKS[1:]).iterdir()] == [f"{BOOT}.mark"]


@pytest.mark.parametrize(
    ("variable", "selected"),
    [("TrialBoot-known-good.conf", KNOWN_GOOD), ("debian-6.12.conf", "debian-6.12.conf")],
)
def test_mark_records_entry_selected_by_systemd_boot(
    root: Path, variable: str, selected: str
) -> None:
    place = root / SELECTED
    place.parent.mkdir(parents=True)
    place.write_bytes(b"\x06\0\0\0" + encode_string_variable(variable))
    assert leave(root)[0].selected == selected


@pytest.mark.parametrize(
    ("place", "need"),
    [
        ("system-update", "an offline update"),
        ("etc/system-update", "an offline update"),
        (".autorelabel", "an SELinux relabelling"),
    ],
)
def test_mark_records_offline_update_or_selinux_relabel(root: Path, place: str, need: str) -> None:
    (root / "etc").mkdir()
    if place == ".autorelabel":
        (root / place).touch()
        assert leave(root)[0].needed_by == "", "SELinux is off"
        write(root, "sys/fs/selinux/enforce", "1")
    else:
        (root / place).symlink_to("/var/lib/not-there-yet")
    assert leave(root)[0].needed_by == need


def test_no_mark_is_added_once_sixteen_exist(root: Path) -> None:
    for number in range(16):
        (root / MARKS[1:] / f"{number}.mark").write_text("end\n")
    assert BOOT not in {mark.boot for mark in leave(root)}


@pytest.mark.parametrize("spoilt", ["folder", "boot"])
def test_script_exits_without_mark_if_folder_is_missing_or_boot_id_is_invalid(
    root: Path, spoilt: str
) -> None:
    if spoilt == "folder":
        (root / MARKS[1:]).rmdir()
    else:
        (root / "proc/sys/kernel/random/boot_id").write_text("../../etc\n")
    assert leave(root) == ()
