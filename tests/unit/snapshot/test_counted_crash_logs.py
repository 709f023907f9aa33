"""Each panic counts once, also across releases. tests/system/test_pstore.py has the archiver."""

import os
from hashlib import sha256
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.snapshot.ended_boots import LOG, boot
from trialboot.core.trial.how_boots_ended import MAX_DUMPS, BootEnds
from trialboot.records import next_and_past_boot_records

ARCHIVE = "var/lib/systemd/pstore"
PART = f"{ARCHIVE}/dmesg-ramoops-0"
JOINED = f"dmesg-ramoops-0:\n{LOG}"


def identity(log: str) -> str:
    return sha256(log.encode()).hexdigest()[:16]


def panics(ends: BootEnds) -> list[str]:
    return [end.boot for end in ends.ends if end.is_crash]


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A host in boot «a» with an old panic, as 0.4.0 has recorded it."""
    boot(tmp_path, "a")
    write(tmp_path, f"/{ARCHIVE}/dmesg.txt", JOINED)
    write(tmp_path, f"/{PART}", LOG)
    next_and_past_boot_records.ENDS.save(
        folder_host(tmp_path), BootEnds(boot="a", dumps=(identity(JOINED),))
    )
    return tmp_path


def panic_again(root: Path) -> None:
    write(root, f"/{PART}", LOG.replace("9.1", "77.7"))
    later = (root / PART).stat().st_mtime + 60
    os.utime(root / PART, (later, later))


def test_old_panic_does_not_count_after_the_upgrade_and_a_new_one_does(root: Path) -> None:
    assert panics(boot(root, "b")) == []
    panic_again(root)
    assert [panics(boot(root, name)) for name in "cd"] == [["b"], ["b"]]


def test_panic_right_after_the_upgrade_counts(root: Path) -> None:
    panic_again(root)
    assert panics(boot(root, "b")) == ["a"]


def test_upgrade_within_a_boot_trusts_no_clock(root: Path) -> None:
    panic_again(root)
    assert [panics(boot(root, name)) for name in "ab"] == [[], []]


def test_full_record_keeps_present_logs(root: Path) -> None:
    dumps = (identity(LOG), *map(str, range(MAX_DUMPS - 2)), "parts in a")
    next_and_past_boot_records.ENDS.save(folder_host(root), BootEnds(boot="a", dumps=dumps))
    assert boot(root, "b").dumps == (*dumps[1:-1], identity(LOG), "parts in b")
