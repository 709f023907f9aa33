"""Each panic counts once, whatever the real systemd-pstore makes of the kernel's records."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.system import roots
from tests.unit.snapshot.ended_boots import boot
from trialboot.readers.crashes import read_crash_capture_support

pytestmark = pytest.mark.system

_ARCHIVE = """
mount -t tmpfs tmpfs /sys
mkdir -p /sys/fs/pstore /var/lib/systemd/pstore
mount --bind /node/sys/fs/pstore /sys/fs/pstore
mount --bind /node/var/lib/systemd/pstore /var/lib/systemd/pstore
mount --bind /node/etc/systemd /etc/systemd
/usr/lib/systemd/systemd-pstore
"""
CPU = "CPU: 0 PID: 1 Comm: init Not tainted 7.0 #1"


@pytest.fixture(params=roots.EACH)
def node(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Path]:
    """The files of a host, in a Debian root whose systemd-pstore works on them."""
    with roots.copy(roots.root(request.param), tmp_path) as root:
        (root / "node/var/lib/systemd/pstore").mkdir(parents=True)
        yield root / "node"


def panic(node: Path, backend: str, number: int) -> tuple[str, ...]:
    """Write the records of a panic as the kernel names them; return its first lines."""
    lines = (CPU, f"Kernel panic - not syncing: number {number}")
    log = [f"<0>[ {number}.5] {line}\n" for line in lines]
    if backend == "ramoops":
        write(node, "/sys/fs/pstore/dmesg-ramoops-0", f"Panic#1 Part1\n{''.join(log)}")
        return lines
    for part, text in enumerate(reversed(log), 1):
        name = f"dmesg-efi-1767{number}00000{part:02}001"
        write(node, f"/sys/fs/pstore/{name}", f"Panic#1 Part{part}\n{text}")
    return lines


def archive(node: Path) -> None:
    roots.chroot_run(node.parent, ["sh", "-ec", _ARCHIVE])


@pytest.mark.parametrize("unlink", ["yes", "no"])
@pytest.mark.parametrize("backend", ["ramoops", "efi"])
def test_each_panic_counts_once(node: Path, backend: str, unlink: str) -> None:
    write(node, "/etc/systemd/pstore.conf", f"[PStore]\nUnlink={unlink}\n")
    ends, expected = boot(node, "0"), []
    for number, panics in enumerate((True, False, True, True, False), 1):
        expected.append(("panic", panic(node, backend, number)) if panics else ("unknown", ()))
        archive(node)
        ends = boot(node, str(number))
    assert list(node.glob("var/lib/systemd/pstore/**/dmesg-*"))
    assert [(str(end.how), end.lines) for end in ends.ends] == expected


@pytest.mark.parametrize(
    ("settings", "arrives"),
    [("Storage=none", True), ("Storage=journal", False), ("Storage=journal\nUnlink=no", True)],
)
def test_doctor_promises_what_arrives(node: Path, settings: str, arrives: bool) -> None:
    write(node, "/etc/systemd/pstore.conf.d/own.conf", f"[PStore]\n{settings}\n")
    write(node, "/sys/module/pstore/parameters/backend", "ramoops\n")
    for number in (1, 2):  # with Storage=journal, systemd 252 still leaves the first log
        boot(node, str(number))
        panic(node, "ramoops", number)
        archive(node)
    is_expected = bool(read_crash_capture_support(folder_host(node)).pstore)
    assert (is_expected, boot(node, "3").ends[-1].is_crash) == (arrives, arrives)
