"""Which versions of a source package are installed, and whether it is on hold."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.core.formats import rpm_headers
from trialboot.core.basic_host_facts import Unknown
from trialboot.host.host import Host
from trialboot.readers.installed_sources import InstalledSource, read_installed_sources

STATUS = """\
Package: libsystemd0
Status: hold ok installed
Source: systemd
Version: 252-1

Package: systemd
Status: install ok installed
Version: 252-2

Package: bsdutils
Status: install ok installed
Source: util-linux (2.38-5)
Version: 1:2.38-5+b1

Package: runc
Status: deinstall ok config-files
Version: 1
"""


def test_dpkg_gives_versions_and_holds_by_source(tmp_path: Path) -> None:
    write(tmp_path, "/var/lib/dpkg/status", STATUS)
    assert read_installed_sources(Host(root=tmp_path), ["systemd", "util-linux", "runc"]) == {
        "systemd": InstalledSource(frozenset({"252-1", "252-2"}), is_held=True),
        "util-linux": InstalledSource(frozenset({"2.38-5"}), is_held=False),
    }


@pytest.mark.parametrize(
    ("path", "text", "is_held"),
    [
        ("plugins/versionlock.list", "# Added lock\nkernel-core-0:6.12.0-55.el10.*\n", True),
        ("plugins/versionlock.list", "!kernel-core-0:6.13.0-1.el10.*\n", False),
        ("versionlock.toml", '[[packages]]\nname = "kernel-core"\n', True),
        ("dnf.conf", "", False),
    ],
)
def test_version_lock_of_dnf_is_a_hold(
    tmp_path: Path, path: str, text: str, *, is_held: bool
) -> None:
    header = rpm_headers.with_entry((1044, rpm_headers.STRING, 1, b"kernel-6.12.0-55.src.rpm\0"))
    with closing(sqlite3.connect(write(tmp_path, "/var/lib/rpm/rpmdb.sqlite", ""))) as base, base:
        base.execute("CREATE TABLE Packages (blob BLOB)")
        base.execute("INSERT INTO Packages VALUES (?)", (header,))
    write(tmp_path, f"/etc/dnf/{path}", text)
    assert read_installed_sources(Host(root=tmp_path), ["kernel"]) == {
        "kernel": InstalledSource(frozenset({"6.12.0-55"}), is_held)
    }


def test_host_without_a_package_database_gives_unknown(tmp_path: Path) -> None:
    assert isinstance(read_installed_sources(Host(root=tmp_path), ["systemd"]), Unknown)
