"""Unchanged Debian packages as updates for the cluster's nodes, which run unattended-upgrades.

The updates are Debian 13's versions, because Debian 12's archive may have only one version of a
package. The nodes already have the libraries and base-files that these need: unattended-upgrades
removes no package for an upgrade, so it could not replace libssl3.
"""

import hashlib
import shutil
import tempfile
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from tests.fakes.folder import write
from tests.system import roots, toys
from tests.system.cluster import nodes
from tests.system.cluster_node import Node
from tests.system.made_once import made_once
from tests.system.packages import apt
from tests.system.toys import Toy
from tests.vm import command
from tests.vm.errors import InfrastructureError

SYSTEMD: Final = ("systemd", "systemd-sysv", "libsystemd0", "libsystemd-shared", "libudev1")
DBUS: Final = (
    *("dbus", "dbus-bin", "dbus-daemon", "libdbus-1-3"),
    *("dbus-session-bus-common", "dbus-system-bus-common"),
)
"""Their upgrade asks for a reboot."""
HARMLESS: Final = ("sed", "runc")
LATER: Final = ("hostname", "grep")
CONTAINERD: Final = "containerd"
"""Its update is that of Debian 14, the first with containerd 2."""
UPGRADE: Final = "apt-daily-upgrade.service"
_UPDATED: Final = (*SYSTEMD, *DBUS, *HARMLESS, *LATER)
_FROM_SUITE: Final = {
    "bookworm": (*_UPDATED, CONTAINERD, "unattended-upgrades"),
    "trixie": _UPDATED,
    "forky": (CONTAINERD,),
}
_OLD, _UPDATES = "/srv/debian-12", "/srv/updates"
_SETTINGS: Final = """\
APT::Periodic::Update-Package-Lists "always";
APT::Periodic::Unattended-Upgrade "always";
Unattended-Upgrade::Origins-Pattern { "a=updates"; };
APT::Get::Assume-Yes "true";
"""
_FETCHING: Final = """\
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
APT::Install-Recommends "false";
APT::Sandbox::User "root";
Acquire::Languages "none";
Acquire::Check-Valid-Until "false";
Dir::State "{work}";
Dir::State::status "{root}/var/lib/dpkg/status";
Dir::Cache "{work}";
Dir::Etc::SourceList "{work}/sources.list";
Dir::Etc::SourceParts "{work}/none";
Dir::Etc::PreferencesParts "{work}/none";
Dir::Etc::TrustedParts "{root}/etc/apt/trusted.gpg.d";
Debug::NoLocking "true";
"""


def downloaded(from_suite: Mapping[str, Sequence[str]] = _FROM_SUITE) -> Path:
    """Return a folder that has a folder of packages for each suite."""
    root = nodes.debian()
    key = hashlib.sha256(f"{root.name} {from_suite}".encode()).hexdigest()[:16]
    return made_once(f"debian-updates-{key}", partial(_download, root, from_suite))


def _download(root: Path, from_suite: Mapping[str, Sequence[str]], folder: Path) -> None:
    """Let this machine's apt fetch what a root needs, from this machine's mirror."""
    for suite, wanted in from_suite.items():
        lines = roots.mirror_lines(suite)
        if not lines:
            raise InfrastructureError("this machine's apt has no list of Debian: apt-get update")
        with tempfile.TemporaryDirectory() as name:
            work = Path(name)
            for needed in ("lists/partial", "archives/partial", "none"):
                (work / needed).mkdir(parents=True)
            write(work, "sources.list", f"{lines[0]}\n")
            settings = write(work, "apt.conf", _FETCHING.format(work=work, root=root))
            command.output(*apt("-c", str(settings), "update"), timeout=900)
            names = (f"{each}/{suite}" for each in wanted)
            only_fetch = ("--download-only", "--reinstall", "--allow-downgrades")
            command.output(*apt("-c", str(settings), *only_fetch, "install", *names), timeout=900)
            shutil.copytree(work / "archives", folder / suite)
            for file in (folder / suite).glob("*%3a*"):  # apt would decode that in a file: URI
                file.rename(file.with_name(file.name.replace("%3a", "-")))


def prepare(place: Path) -> None:
    """Give a root unattended-upgrades and a source of updates. Its timers are off."""
    shutil.copytree(downloaded() / "bookworm", place / _OLD[1:])
    libraries = place / "srv/libraries"
    updates = shutil.ignore_patterns(*(f"{name}_*" for name in _UPDATED))
    shutil.copytree(downloaded() / "trixie", libraries, ignore=updates)
    files = (*(place / _OLD[1:]).glob("*.deb"), *libraries.glob("*.deb"))
    newest = {file.name.partition("_")[0]: f"/{file.relative_to(place)}" for file in files}
    roots.chroot_run(place, apt("install", "--allow-downgrades", *newest.values()), timeout=900)
    shutil.rmtree(libraries)
    roots.chroot_run(place, ("apt-mark", "manual", "libfdisk1"))  # a real host's fdisk needs it
    toys.write_index(place / _OLD[1:])
    (place / _UPDATES[1:]).mkdir()
    _write_index_of_updates(place)
    sources = "".join(f"deb [trusted=yes] file:{each} ./\n" for each in (_OLD, _UPDATES))
    write(place, "etc/apt/sources.list.d/debian.list", sources)
    write(place, "etc/apt/apt.conf.d/99updates", _SETTINGS)
    roots.chroot_run(place, ("systemctl", "disable", "apt-daily.timer", "apt-daily-upgrade.timer"))


def _write_index_of_updates(place: Path) -> None:
    toys.write_index(place / _UPDATES[1:])
    release = place / _UPDATES[1:] / "Release"
    release.write_text(release.read_text().replace("Suite: stable", "Suite: updates"))


def publish(node: Node, *packages: str) -> None:
    """Offer a node the updates of some packages, and run apt's service that fetches its lists."""
    for name in packages:
        shutil.copy(_file_of_update(name), node.place / _UPDATES[1:])
    _write_index_of_updates(node.place)
    node.machine.run(("systemctl", "start", "apt-daily.service"), timeout=300)


def offer_toy(node: Node, toy: Toy, version: str) -> None:
    """Offer a node a toy as an update."""
    toys.pack(toy, version, node.place / _UPDATES[1:])
    _write_index_of_updates(node.place)


def replace_toy(node: Node, toy: Toy, version: str) -> None:
    """Offer a toy in place of its earlier updates, as Ubuntu's archive does."""
    for earlier in (node.place / _UPDATES[1:]).glob(f"{toy.name}_*.deb"):
        earlier.unlink()
    offer_toy(node, toy, version)


def withdraw_updates(node: Node) -> None:
    """Offer a node no more updates."""
    for file in (node.place / _UPDATES[1:]).glob("*.deb"):
        file.unlink()
    _write_index_of_updates(node.place)


def _file_of_update(package: str) -> Path:
    suite = "forky" if package == CONTAINERD else "trixie"
    (file,) = (downloaded() / suite).glob(f"{package}_*.deb")
    return file


def fire_timer(node: Node) -> None:
    """Start the daily upgrade as its timer does; that has no effect while the service runs."""
    node.machine.run(("systemctl", "start", "--no-block", UPGRADE))


def is_upgrade_running(node: Node) -> bool:
    """Return whether the daily upgrade waits or installs."""
    return node.machine.try_run(("systemctl", "is-active", UPGRADE))[1] != "inactive\n"


def has_update(node: Node, package: str) -> bool:
    """Return whether a node has configured the update of a package."""
    version = _file_of_update(package).name.split("_")[1]
    status = (node.place / "var/lib/dpkg/status").read_text()
    (found,) = (x for x in status.split("\n\n") if x.startswith(f"Package: {package}\n"))
    return " ok installed\n" in found and f"\nVersion: {version}\n" in found
