"""Records how the last boots ended, once in each boot.

trialboot-take.service writes `BOOT.up` when a boot starts, and renames it to `BOOT.down` at its
shutdown. The file holds the kernel's release.
"""

from contextlib import suppress
from pathlib import Path
from typing import Final

from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import BootId
from trialboot.core.trial.how_boots_ended import (
    BootEndEvidence,
    TracesOfEndedBoot,
    is_unrecorded_boot,
    record_boot_ends,
)
from trialboot.core.trial.state import Trial
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.readers.crashes import read_crash_logs, was_reset_by_watchdog
from trialboot.snapshot.migrations import load_and_upgrade_boot_ends, save_boot_ends

UPTIMES: Final = f"{daemon_paths.STATE}/uptimes"


def record_how_earlier_boots_ended(host: Host, trial: Trial) -> None:
    """Add the boots before this one to the record, unless that was done. Raises `StoreError`."""
    boot, before = host.boot_id(), load_and_upgrade_boot_ends(host)
    if before and before.boot == boot:
        return
    listed = list(host.path(UPTIMES).glob("*"))
    files = [path for path in listed if path.stem != boot]
    boots = _read_ended_boots(files)
    if (
        before
        and trial != Trial()
        and is_unrecorded_boot(trial.boot, before, [path.stem for path in listed])
    ):
        # An older release ran meanwhile, whose shutdown renames nothing.
        boots = tuple(ended for ended in boots if ended.shut_down)
    found = BootEndEvidence(
        boots=boots,
        dumps=read_crash_logs(host),
        by_watchdog=was_reset_by_watchdog(host),
        after_drill=trial.drill is not None and trial.drill.entry is not None,
    )
    save_boot_ends(host, record_boot_ends(before, found, boot, host.timestamp()))
    for path in files:
        records.remove(host, f"{UPTIMES}/{path.name}")


def _read_ended_boots(files: list[Path]) -> tuple[TracesOfEndedBoot, ...]:
    """Return the boots, the oldest first. After a restart of the unit its newer file counts."""
    found = []
    for path in files:
        with suppress(OSError):
            release = path.read_text(encoding="utf-8", errors="replace").strip()
            found.append((path.stat().st_mtime, path.stem, release, path.suffix == ".down"))
    boots = {
        boot: TracesOfEndedBoot(boot=BootId(boot), release=release, shut_down=shut_down)
        for _, boot, release, shut_down in sorted(found)
    }
    return tuple(boots.values())
