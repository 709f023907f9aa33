"""Boots a host of files, and reads how its earlier boots ended."""

from pathlib import Path

from tests.fakes.folder import folder_host, write
from trialboot.core.trial.how_boots_ended import BootEnds
from trialboot.core.trial.state import Trial
from trialboot.records import next_and_past_boot_records
from trialboot.snapshot.how_boots_ended import UPTIMES, record_how_earlier_boots_ended

PANIC = "Kernel panic - not syncing: Fatal exception"
LOG = f"<0>[ 9.1] {PANIC}\n"


def boot(root: Path, name: str) -> BootEnds:
    """Start a boot as trialboot-take.service does, and record the ends before it."""
    write(root, "/proc/sys/kernel/random/boot_id", name)
    write(root, f"{UPTIMES}/{name}.up", "7.0\n")
    host = folder_host(root)
    record_how_earlier_boots_ended(host, Trial())
    ends = next_and_past_boot_records.load_boot_ends(host)
    assert ends
    return ends
