"""The record of how boots ended, from the files of a host to the screens."""

from pathlib import Path

import pytest

from tests.fakes.folder import NOON, folder_host, write
from tests.unit.report.shown import why
from tests.unit.report.states import state
from tests.unit.snapshot.ended_boots import LOG, PANIC, boot
from trialboot.cli.history import render_history_screen
from trialboot.core.basic_host_facts import CrashRecorders
from trialboot.core.trial.state import Trial
from trialboot.readers.crashes import read_crash_capture_support
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.to_json.probation_and_crashes_json import crashes_to_json
from trialboot.snapshot.how_boots_ended import UPTIMES


@pytest.mark.parametrize(
    ("path", "content", "how"),
    [
        ("/var/lib/systemd/pstore/1767/001/dmesg.txt", LOG, "panic"),
        ("/sys/fs/pstore/dmesg-ramoops-0", LOG, "panic"),
        ("/var/crash/202601011200/dmesg.202601011200", "BUG: oops", "panic"),
        ("/var/crash/127.0.0.1-2026-01-01/vmcore-dmesg.txt", LOG, "panic"),
        ("/sys/fs/pstore/dmesg-ramoops-0", "BUG: an oops that was survived", "unknown"),
        ("/sys/fs/pstore/dmesg-ramoops-0/folder", LOG, "unknown"),
        ("/sys/class/watchdog/watchdog0/bootstatus", "32\n", "watchdog"),
        ("/sys/class/watchdog/watchdog0/bootstatus", "16\n", "unknown"),
        ("/sys/class/watchdog/watchdog0/bootstatus", "", "unknown"),
    ],
)
def test_how_previous_boot_ended_is_read_from_pstore_kdump_or_watchdog(
    tmp_path: Path, path: str, content: str, how: str
) -> None:
    boot(tmp_path, "a")
    write(tmp_path, path, content)
    assert [str(end.how) for end in boot(tmp_path, "b").ends] == [how]


def test_orderly_shutdown_is_recorded_once_and_marker_is_deleted(tmp_path: Path) -> None:
    boot(tmp_path, "a")
    folder = folder_host(tmp_path).path(UPTIMES)
    (folder / "a.up").rename(folder / "a.down")
    ends = boot(tmp_path, "b")
    assert [(end.boot, str(end.how)) for end in ends.ends] == [("a", "orderly")]
    assert [path.name for path in folder.iterdir()] == ["b.up"]
    write(tmp_path, "/sys/fs/pstore/dmesg-ramoops-0", LOG)
    assert boot(tmp_path, "b") == ends


def test_panic_log_archived_twice_is_counted_once(tmp_path: Path) -> None:
    boot(tmp_path, "a")
    for name in "bc":
        write(tmp_path, "/var/lib/systemd/pstore/dmesg-ramoops-0", LOG)
        ends = boot(tmp_path, name)
    assert crashes_to_json(ends)["by_release"] == {"7.0": 1}
    lines = why(state(Trial(), ends=ends))
    assert lines[2:4] == ["last crash a panic of 7.0, 01-01 12:00 UTC", PANIC]
    assert render_blocks(render_history_screen((), NOON, ends=ends.ends), TerminalStyle())[2:] == [
        "2 of 2 boots ended without a shutdown:",
        "  01-01 12:00  a  7.0  panic",
        "  01-01 12:00  b  7.0  unknown",
    ]


def test_pstore_is_available_only_if_it_has_a_backend(tmp_path: Path) -> None:
    write(tmp_path, "/sys/module/pstore/parameters/backend", "(null)\n")
    assert read_crash_capture_support(folder_host(tmp_path)) == CrashRecorders()
    write(tmp_path, "/sys/module/pstore/parameters/backend", "erst\n")
    assert read_crash_capture_support(folder_host(tmp_path)) == CrashRecorders(pstore="erst")
    write(tmp_path, "/usr/lib/systemd/pstore.conf.d/a.conf", "[PStore]\nStorage=journal\n")
    lost = "pstore.conf has Storage=journal"
    assert read_crash_capture_support(folder_host(tmp_path)) == CrashRecorders(lost=lost)


def test_crash_kernel_preempts_pstore_and_may_send_its_log_away(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    write(tmp_path, "/sys/module/pstore/parameters/backend", "erst\n")
    write(tmp_path, "/sys/kernel/kexec_crash_loaded", "1\n")
    assert read_crash_capture_support(host) == CrashRecorders(kdump=True)
    write(tmp_path, "/etc/default/kdump-tools", 'SSH="dump@server"\n')
    lost = "kdump's setting SSH keeps it out of /var/crash"
    assert read_crash_capture_support(host) == CrashRecorders(lost=lost)
    write(tmp_path, "/sys/module/kernel/parameters/crash_kexec_post_notifiers", "Y\n")
    assert read_crash_capture_support(host) == CrashRecorders(pstore="erst", lost=lost)
