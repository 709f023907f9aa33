"""The kernel's errors, from the journal."""

from pathlib import Path

from tests.fakes.folder import folder_host
from trialboot.core.basic_host_facts import Unknown
from trialboot.readers.kernel_log import read_kernel_errors


def test_errors_and_warnings_of_failures_are_read_once_each(tmp_path: Path) -> None:
    warnings = (
        "Call Trace:",
        "[failed] IN=eth0 OUT= SRC=192.0.2.1",
        "probe failed with error -2",
        f"{'R1=scalar() ' * 40}verifier bug: not inlined",
    )
    log = {"--priority=0..3": "wrong size\nwrong size\n", "--priority=4..4": "\n".join(warnings)}
    host = folder_host(tmp_path, run=lambda words: log[words[-1]])
    assert read_kernel_errors(host) == ("wrong size", warnings[2], "verifier bug: not inlined")


def test_unreadable_journal_is_not_an_empty_one(tmp_path: Path) -> None:
    assert isinstance(read_kernel_errors(folder_host(tmp_path)), Unknown)
