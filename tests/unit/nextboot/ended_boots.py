"""Boots a host of files, and reads how its earlier boots ended."""

from pathlib import Path

from tests.fakes.folder import folder_host, write
from trialboot.core.trial.boot_end import Ends
from trialboot.core.trial.state import Trial
from trialboot.nextboot.boot_ends import UPTIMES, record_how_earlier_boots_ended
from trialboot.records import boot_records

PANIC = "Kernel panic - not syncing: Fatal exception"
LOG = f"<0>[ 9.1] {PANIC}\n"


def boot(root: Path, name: str) -> Ends:
    """Start a boot as trialboot-take.service does, and record the ends before it."""
    write(root, "/proc/sys/kernel/random/boot_id", name)
    write(root, f"{UPTIMES}/{name}.up", "7.0\n")
    host = folder_host(root)
    record_how_earlier_boots_ended(host, Trial())
    ends = boot_records.load_boot_ends(host)
    assert ends
    return ends
