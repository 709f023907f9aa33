"""A shutdown under a release that does not record it is no reset."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.core.basic_host_facts import BootId
from trialboot.core.trial.state import Trial
from trialboot.records import next_and_past_boot_records
from trialboot.snapshot.how_boots_ended import UPTIMES, record_how_earlier_boots_ended


@pytest.mark.parametrize(("last_seen", "ends"), [("a", [("a", "unknown")]), ("b", []), ("", [])])
def test_reset_counts_only_if_no_boot_went_unrecorded(
    tmp_path: Path, last_seen: str, ends: list[tuple[str, str]]
) -> None:
    host = folder_host(tmp_path)
    write(tmp_path, f"{UPTIMES}/a.up", "7.0\n")
    for boot in "ab":
        write(tmp_path, "/proc/sys/kernel/random/boot_id", boot)
        record_how_earlier_boots_ended(host, Trial(boot=BootId(last_seen), cordon=True))
    assert [
        (end.boot, end.how) for end in next_and_past_boot_records.load_boot_ends(host).ends
    ] == ends
