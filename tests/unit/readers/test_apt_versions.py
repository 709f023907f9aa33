"""dpkg's logs tell when a version was installed, as far as a limit on their size allows."""

import gzip
import os
from datetime import datetime, timezone
from pathlib import Path

import pytest

from trialboot.core.packages.package_changes import PackageChange
from trialboot.host.host import Host
from trialboot.readers.apt_versions import InstalledApt

NOW = datetime(2026, 1, 1, tzinfo=timezone.utc)
RUNC = PackageChange(name="runc", architecture="amd64", before="1", after="2")
CAME = b"2025-02-10 12:00:00 install runc:amd64 <none> 1\n"
PACKED = gzip.compress(CAME)
HUGE = gzip.compress(b"x" * (1 << 20)) * 17


@pytest.mark.parametrize(
    ("logs", "is_found"),
    [
        ({"dpkg.log": CAME}, True),
        ({"dpkg.log": b"", "dpkg.log.2.gz": PACKED[:-9], "dpkg.log.3.gz": PACKED}, True),
        ({"dpkg.log.2.gz": PACKED + HUGE}, True),
        ({"dpkg.log.2.gz": HUGE + gzip.compress(b"\n" + CAME)}, False),
        ({"dpkg.log.2.gz": PACKED, "dpkg.log.10.gz": HUGE}, True),
        ({"dpkg.log.2.gz": HUGE, "dpkg.log.10.gz": PACKED}, False),
    ],
)
def test_newest_logs_are_read_up_to_the_limit(
    tmp_path: Path, logs: dict[str, bytes], *, is_found: bool
) -> None:
    folder = tmp_path / "var/log"
    folder.mkdir(parents=True)
    (folder / "dpkg.log.1").symlink_to("nowhere")
    for age, (name, content) in enumerate(logs.items()):
        (folder / name).write_bytes(content)
        os.utime(folder / name, (0, 1000 - age))
    first, *_ = InstalledApt(Host(root=tmp_path, now=lambda: NOW)).list_times_when_listed(RUNC)
    assert first.startswith("2025-02-") is is_found
