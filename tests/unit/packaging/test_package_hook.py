"""The hook stands in the way of every package manager run: silent, quick, never failing."""

import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from tests.unit.packaging.scripts import DASH, ROOT, SILENT, Hook, run, write_program
from tests.unit.recorded import compare
from trialboot.core.basic_host_facts import BootId
from trialboot.core.packages.package_changes import BOOT_PACKAGES, has_boot_package
from trialboot.core.packages.package_run_journal import (
    apply_notes_to_package_journal,
    list_pids_to_check_for_exit,
)
from trialboot.core.packages.transaction import PackageRunState
from trialboot.host.host import Host
from trialboot.readers.package_hook_notes import FOLDER, find_live_pids, read_package_hook_notes

EVENTS = ("begin", "end", "dpkg-begin", "dpkg-end")
CONFIGURATION = 'VERSION 3\nAcquire::http::Proxy=http://user:secret@proxy\nDir="/"\n\n'
LINE = "libfoo{} 1.0 amd64 same < 1.1 amd64 same /var/cache/apt/archives/libfoo{}_1.1_amd64.deb\n"
ACT = LINE.format(1, 1)


class Place(Hook):
    """The hook, its spool, and what it asks the host for."""

    def __init__(self, folder: Path) -> None:
        self.mark = folder / "run/plan-touches-boot"
        self.mark.parent.mkdir()
        super().__init__(folder, plan_touches_boot=self.mark)
        self.spool.mkdir(mode=0o700)

    def names(self) -> list[str]:
        return sorted(path.name for path in self.spool.iterdir())

    def note(self) -> list[str]:
        (path,) = self.spool.glob("*.ev")
        assert path.stat().st_mode & 0o777 == 0o600
        return path.read_text(encoding="utf-8").splitlines()


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


def test_spool_file_records_event_time_and_caller(place: Place) -> None:
    place.run("end", env={"SUDO_USER": "ann", "DPKG_HOOK_ACTION": "install"})
    note = place.note()
    values = dict(line.split("=", 1) for line in note[:-1])
    assert note[-1] == "end"
    assert list(values) == [
        *("v", "event", "up", "boot", "pid", "ppid"),
        *("chain", "action", "sudo_user"),
    ]
    assert values["event"] == "end"
    assert values["boot"] == Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    assert values["ppid"] == str(os.getpid())
    assert (values["action"], values["sudo_user"]) == ("install", "ann")
    name = f"{float(values['up']):013.2f}-{values['pid']}-end.ev"
    assert place.names() == [name]


def test_spool_file_stores_package_plan_but_not_apt_configuration(place: Place) -> None:
    place.run("begin", CONFIGURATION + ACT + "\n" + ACT)
    assert place.note().count(f"pkg={ACT.strip()}") == 2
    assert "secret" not in "".join(place.note())
    assert "Acquire" not in "".join(place.note())


def test_input_in_older_apt_protocol_is_not_stored(place: Place) -> None:
    place.run("begin", "/var/cache/apt/archives/secret.deb\n" * 3)
    assert place.note()[-2].startswith("sudo_user=")


@pytest.mark.parametrize("event", ["end", "dpkg-begin", "dpkg-end"])
def test_only_begin_event_reads_plan_from_stdin(place: Place, event: str) -> None:
    place.run(event, CONFIGURATION + ACT)
    assert "pkg=" not in "\n".join(place.note())


def test_plan_of_5000_packages_is_stored_completely_and_quickly(place: Place) -> None:
    plan = CONFIGURATION + "".join(LINE.format(n, n) for n in range(5000))
    started = time.monotonic()
    place.run("begin", plan)
    assert time.monotonic() - started < 5
    assert sum(line.startswith("pkg=libfoo") for line in place.note()) == 5000
    assert place.note()[-2] == f"pkg={LINE.format(4999, 4999).strip()}"
    assert place.note()[-1] == "end"


def test_oversized_plan_is_truncated_and_marked(place: Place) -> None:
    place.run("begin", CONFIGURATION + "a\n" * 10_050)
    assert place.note()[-2:] == ["cut=10000", "end"]
    assert len(place.note()) < 10_020


@pytest.mark.parametrize("event", EVENTS)
@pytest.mark.parametrize("spool", ["/proc/sys", "/sys/kernel", "/dev/null", "/nothing/is/here"])
def test_unwritable_spool_does_not_fail_hook(place: Place, event: str, spool: str) -> None:
    place.move(spool=spool)  # refuses a new file to root as well
    place.run(event, CONFIGURATION + ACT)
    assert not Path("/nothing").exists()


def test_full_disk_leaves_no_partial_spool_file(place: Place) -> None:
    mounted = f'mount -t tmpfs -o size=8k tmpfs "$0" && {DASH} "$1" begin && ls "$0"'
    own = ["/usr/bin/unshare", "--mount", "--map-root-user", "/bin/sh", "-c", mounted]
    done = run(*own, place.spool, place.script, given=CONFIGURATION + ACT * 1000)
    if "ermission" in done[2] or "not permitted" in done[2]:
        pytest.skip("this machine lets us make no mount namespace")
    assert done == SILENT, "nor one that counts against the spool's limit"


def test_spool_is_capped_at_2000_files(place: Place) -> None:
    for number in range(1999):
        (place.spool / f"{number}.ev").touch()
    place.run("end")
    place.run("end")
    place.run("begin", CONFIGURATION + ACT)
    assert len(place.names()) == 2000


@pytest.mark.parametrize("event", EVENTS)
def test_no_spool_file_is_written_if_dpkg_root_is_set(place: Place, event: str) -> None:
    place.run(event, CONFIGURATION + ACT, {"DPKG_ROOT": "/target"})
    assert place.names() == []


def test_dpkg_called_by_apt_writes_no_spool_file(place: Place) -> None:
    for event in ("dpkg-begin", "dpkg-end"):
        place.run(event, env={"DPKG_FRONTEND_LOCKED": "true"})
    assert place.names() == []
    place.run("begin", CONFIGURATION, {"DPKG_FRONTEND_LOCKED": "true"})
    assert len(place.names()) == 1


@pytest.mark.parametrize("event", EVENTS)
def test_spool_file_is_written_even_if_standard_streams_are_closed(
    place: Place, event: str
) -> None:
    closed = f'exec {DASH} "$0" "$1" <&- >&- 2>&-'
    assert run("/bin/sh", "-c", closed, place.script, event) == SILENT
    assert place.note()[-1] == "end"


def test_newline_in_environment_value_cannot_inject_lines_into_spool_file(place: Place) -> None:
    place.run("end", env={"DPKG_HOOK_ACTION": "a\npkg=evil", "SUDO_USER": "b\nend"})
    assert place.note()[-3:] == ["action=", "sudo_user=", "end"]


@pytest.mark.parametrize("words", [[], ["nonsense"], ["uncover"], ["../../etc/x"], [""]])
def test_unknown_events_are_ignored(place: Place, words: list[str]) -> None:
    assert run(DASH, place.script, *words) == SILENT
    assert place.names() == []


# --- who called ---------------------------------------------------------------------------------


def chain(place: Place) -> str:
    (line,) = (line for line in place.note() if line.startswith("chain="))
    return line.removeprefix("chain=")


def processes(place: Place, folder: Path, **said: str) -> None:
    """Let the hook see other processes: ours is its parent, whatever it is called there."""
    for name, status in said.items():
        pid = str(os.getpid()) if name == "parent" else name.removeprefix("p")
        (folder / "proc" / pid).mkdir(parents=True)
        (folder / "proc" / pid / "status").write_text(status)
    place.move(processes=folder / "proc")


def status(name: str, parent: object) -> str:
    return f"Name:\t{name}\nUmask:\t0022\nState:\tS (sleeping)\nPPid:\t{parent}\nUid:\t0\n"


def test_spool_file_lists_ancestor_processes_starting_with_parent(place: Place) -> None:
    place.run("end")
    found = chain(place).split()
    own = Path("/proc/self/comm").read_text().strip()
    assert found[0] == f"{os.getpid()}:{re.sub('[^A-Za-z0-9._+-]', '', own)}"
    assert 1 <= len(found) <= 8
    if len(found) > 1:
        assert found[1].startswith(f"{os.getppid()}:")
    assert not any(each.startswith(("0:", "1:")) for each in found)


def test_ancestor_chain_excludes_pid_1(place: Place, tmp_path: Path) -> None:
    apt = status("apt-get", 1)
    processes(place, tmp_path, parent=status("sh", 40), p40=apt, p1=status("init", 0))
    place.run("end")
    assert chain(place) == f"{os.getpid()}:sh 40:apt-get"


@pytest.mark.parametrize(
    "name",
    [
        *("apt\\npkg=evil 1 2", "a b=c:d", "$(reboot)`reboot`", "*?[a-z]", "\x1b[31mred"),
        *("-n", "%s%n", "\u00e4\u2028", "end", ""),
    ],
)
def test_hostile_process_name_is_sanitized_in_ancestor_chain(
    place: Place, tmp_path: Path, name: str
) -> None:
    processes(place, tmp_path, parent=status(name, 40), p40=status("sudo", 1))
    place.run("begin", CONFIGURATION + ACT)
    assert re.fullmatch(rf"{os.getpid()}:[A-Za-z0-9._+-]* 40:sudo", chain(place))
    assert sum(line.startswith("pkg=") for line in place.note()) == 1


@pytest.mark.parametrize("parent", ["", "x", "-1", "0", "99999999999999999999999", "a b", "40;ls"])
def test_invalid_parent_pid_ends_ancestor_chain(place: Place, tmp_path: Path, parent: str) -> None:
    processes(place, tmp_path, parent=status("sh", parent))
    place.run("end")
    assert chain(place).split()[0] == f"{os.getpid()}:sh"
    assert len(chain(place).split()) <= 3


def test_cyclic_ancestor_chain_stops_at_eight_entries(place: Place, tmp_path: Path) -> None:
    processes(place, tmp_path, parent=status("sh", os.getpid()))
    place.run("end")
    assert chain(place).split() == [f"{os.getpid()}:sh"] * 8


def test_spool_file_is_complete_even_if_proc_is_missing(place: Place, tmp_path: Path) -> None:
    place.move(processes=tmp_path / "nothing")
    place.run("begin", CONFIGURATION + ACT)
    assert chain(place) == f"{os.getpid()}:"
    assert place.note()[-1] == "end"


def test_repeated_hook_calls_of_one_apt_run_form_one_transaction(
    place: Place, tmp_path: Path
) -> None:
    """A shell that calls itself apt-get plays it, as deep as apt calls its hooks."""
    spool = tmp_path / FOLDER.lstrip("/")
    spool.mkdir(parents=True)
    place.move(spool=spool)
    manager = tmp_path / "apt-get"
    shutil.copy(DASH, manager)
    plan = tmp_path / "plan"
    plan.write_text(CONFIGURATION + ACT)
    cycle = f"(sh -c '{place.script} begin'; true) <{plan}; (sh -c '{place.script} end'; true); "
    subprocess.run([manager, "-c", cycle * 3 + ":"], check=True, timeout=20)
    host = Host(root=tmp_path)
    notes = read_package_hook_notes(host).notes
    boot = BootId(notes[0].boot)
    alive = find_live_pids(Host(), list_pids_to_check_for_exit((), notes))
    (only,) = apply_notes_to_package_journal(
        (), notes, boot=boot, uptime=0.0, alive=alive, locked=False
    )
    assert (only.manager, only.leader.name, only.cycles) == ("apt", "apt-get", 3)
    assert (only.state, only.planned) == (PackageRunState.CLOSED, ("libfoo1",))


# --- what it starts, and what it leaves for the notice ------------------------------------------


def test_hook_spawns_only_one_awk_and_one_mv(place: Place, tmp_path: Path) -> None:
    """A shell opens no socket by itself: without another process it reaches no daemon."""
    said = tmp_path / "said"
    place.move(PATH=place.bin)
    for name in ("awk", "mv"):
        write_program(place.bin / name, f'echo {name} >>{said}\nexec /usr/bin/{name} "$@"')
    place.run("begin", CONFIGURATION + ACT)
    assert said.read_text().split() == ["awk", "mv"]
    assert place.note()[-2:] == [f"pkg={ACT.strip()}", "end"]
    place.run("end")
    assert said.read_text().split() == ["awk", "mv", "mv"]


def test_spool_file_is_written_without_package_plan_if_awk_is_missing(place: Place) -> None:
    place.move(PATH=place.bin)
    (place.bin / "mv").symlink_to("/bin/mv")
    place.run("begin", CONFIGURATION + ACT)
    assert place.note()[-1] == "end"
    assert "pkg=" not in "\n".join(place.note())


def test_hook_and_daemon_use_same_boot_package_patterns() -> None:
    file = ROOT / "packaging/node/dpkg/package-hook"
    before, begin, rest = file.read_text(encoding="utf-8").partition("\nboot_packages='^(")
    _, end, after = rest.partition(")$'\n")
    names = "'\\\n'|".join(BOOT_PACKAGES)
    compare(file, f"{before}{begin}{names}{end}{after}")


@pytest.mark.parametrize(
    "name",
    [
        *("linux-image-6.1.0-56-amd64", "firmware-misc-nonfree", "linux-firmware", "kernel-core"),
        *("intel-microcode", "grub2-common", "zfs-dkms", "dracut", "systemd-boot", "shim-signed"),
        *("linux-headers-amd64", "kernel-devel", "libc6", "systemd", "a-firmwares", "kmod", "*"),
        *(
            "xlinux-image-6.1",
            "linux-imagex",
            "grub",
            "linux-image-$(id)",
            "\u00e4-firmware",
            "^(",
        ),
    ],
)
def test_flag_file_is_created_only_if_plan_has_boot_related_package(
    place: Place, name: str
) -> None:
    plan = f"{CONFIGURATION}{ACT}{name} 1 amd64 same < 2 amd64 same /l.deb\n{ACT}"
    place.run("begin", plan)
    assert place.mark.exists() is has_boot_package([name])
    assert len(place.note()) == 9 + 3 + 1


def test_flag_file_depends_on_package_name_not_on_name_of_deb_file(place: Place) -> None:
    place.run("begin", f"{CONFIGURATION}libc6 1 amd64 same < 2 amd64 same /linux-image-6.1.deb\n")
    assert not place.mark.exists()


def test_stale_flag_file_is_removed_by_next_package_run(place: Place) -> None:
    place.mark.touch()
    place.run("begin", CONFIGURATION + ACT)
    assert not place.mark.exists()


def test_mtime_of_existing_flag_file_is_refreshed_when_apt_run_ends(place: Place) -> None:
    place.run("end")
    assert not place.mark.exists()
    place.mark.touch()
    os.utime(place.mark, (1, 1))
    for event in ("dpkg-begin", "dpkg-end"):
        place.run(event)
        assert place.mark.stat().st_mtime == 1
    place.run("end")
    assert place.mark.stat().st_mtime > 1


@pytest.mark.parametrize("event", EVENTS)
def test_only_spool_file_is_written_if_run_folder_is_missing(place: Place, event: str) -> None:
    place.mark.parent.rmdir()
    place.run(event, CONFIGURATION + "linux-image-1 1 a s < 2 a s /l.deb\n")
    assert len(place.names()) == 1
    assert not place.mark.parent.exists()


def test_new_lists_renew_one_file_and_leave_no_note(place: Place) -> None:
    place.run("lists")
    place.run("lists")
    assert place.names() == ["lists"]
    place.move(spool=place.spool / "missing")
    place.run("lists")
