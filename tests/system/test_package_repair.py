"""An operator repairs a node with the real apt, and only pastes what `why` prints."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import folder_host
from tests.system import dated_archives, roots
from tests.system.dated_archives import (
    DEBIAN,
    DEBIAN_SECURITY,
    SERVE,
    UBUNTU,
    DatedArchive,
    Distribution,
)
from tests.system.packages import Installed
from tests.unit.cli.node_in_repair import NO_CONTAINERS, NodeInRepair, list_commands
from tests.unit.report.states import PROVEN
from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.package_changes import diff_packages
from trialboot.host.run_programs import ProgramResult
from trialboot.readers.packages import read_dpkg_database

DOWNGRADE: Final = "apt-get install --allow-downgrades --no-remove"
CACHE: Final = "/var/cache/apt/archives"
JANUARY, MAY = "20250101T000000Z", "20250501T000000Z"


def runc(version: str) -> tuple[str, str]:
    """Return a source with two packages, of which one needs the other in the same version."""
    return (
        f"runc {version}\nDepends: runc-data (= {version})",
        f"runc-data {version}\nSource: runc",
    )


class AptNode(Installed):
    """A root that follows a distribution, with trialboot's records of its package runs."""

    def __init__(self, place: Path, keys: Path, distribution: Distribution) -> None:
        super().__init__(place)
        self.archive = DatedArchive(place, keys, distribution)
        host = folder_host(place, run=lambda argv, **_: self.run(*argv), run_check=self._check)
        self.node = NodeInRepair(host)

    def _check(self, argv: Sequence[str], **_options: object) -> ProgramResult:
        code, said = self.try_run(*argv)
        return ProgramResult(code=code, output=said.encode(), seconds=0.0)

    def packages(self) -> tuple[Package, ...]:
        found = read_dpkg_database(self.node.host).packages
        assert isinstance(found, tuple)
        return found

    def type(self, line: str) -> str:
        """Run a line in a shell, answer its questions with yes, and record what it changes."""
        before = self.packages()
        said = self.run("sh", "-ec", f"{SERVE}; yes | {{ {line}; }}")
        if changes := diff_packages(before, self.packages()):
            self.node.record_run(*changes)
        return said

    def install(self, *packages: str, logged: str = "2025-02-01") -> None:
        """Publish packages in January, and install them on a day; without one, log nothing."""
        self.archive.publish(JANUARY, *packages)
        names = " ".join(package.split()[0] for package in packages)
        self.run(
            "sh", "-ec", f"{SERVE}; apt-get update; apt-get install -y {names}; apt-get clean"
        )
        log = re.sub(r"(?m)^\S+", logged, self.read("/var/log/dpkg.log")) if logged else ""
        self.write("/var/log/dpkg.log.1", log)
        self.run("sh", "-ec", "gzip -f /var/log/dpkg.log.1; rm /var/log/dpkg.log")
        self.node.judge(PROVEN)

    def break_by_upgrade(self, *packages: str) -> None:
        """Replace all packages in May, and upgrade two days later."""
        self.archive.publish(MAY, *packages)
        self.type("apt-get update; apt-get dist-upgrade")
        log = re.sub(r"(?m)^\S+", "2025-05-03", self.read("/var/log/dpkg.log"))
        self.write("/var/log/dpkg.log", log)
        self.node.judge(NO_CONTAINERS)

    def follow(self) -> list[str]:
        """Paste the commands of the screen, and return them."""
        screen = self.node.why()
        print(screen, end="\n\n")
        for line in list_commands(screen):
            assert not re.search(r"(?m)^[WE]: ", said := self.type(line)), said
        return list_commands(screen)

    def versions(self, *names: str) -> list[str]:
        return [self.state(name).removeprefix("installed ") for name in names]


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    roots.require()
    folder = dated_archives.make_keys(tmp_path_factory.mktemp("keys"))
    yield folder
    dated_archives.stop_key_agent(folder)


@pytest.fixture
def host(request: pytest.FixtureRequest, keys: Path, tmp_path: Path) -> Iterator[AptNode]:
    with roots.copy(roots.root("bookworm"), tmp_path / "host") as place:
        yield AptNode(place, keys, getattr(request, "param", UBUNTU))


@pytest.mark.parametrize(
    "host", [UBUNTU, DEBIAN, DEBIAN_SECURITY], indirect=True, ids=lambda x: x.suite
)
def test_version_that_the_archive_has_dropped_comes_from_its_snapshot(host: AptNode) -> None:
    host.install(*runc("1:1"), "toy-zones 1")
    host.break_by_upgrade(*runc("1:2"), "toy-zones 2")
    adding = host.follow()
    assert [line for line in adding if "apt-get install" in line] == []
    assert host.follow() == [f"{DOWNGRADE} runc=1:1 runc-data=1:1"]
    assert host.versions("runc", "runc-data", "toy-zones") == ["1:1", "1:1", "2"]

    host.node.judge(PROVEN)
    hold, removal = host.follow()
    assert (hold.split()[:2], removal.split()[0]) == (["apt-mark", "hold"], "rm")
    assert list((host.place / "etc/apt").rglob("*snapshot*")) == []
    host.type("apt-get update; apt-get dist-upgrade")
    assert host.versions("runc", "runc-data") == ["1:1", "1:1"]
    assert host.follow() == []


def test_snapshot_that_stays_brings_no_withdrawn_version_and_stops_no_update(
    host: AptNode,
) -> None:
    host.install(*runc("1"), "toy-a 1", "toy-b 1")
    host.archive.publish("20250115T000000Z", *runc("1"), "toy-a 9", "toy-b 1")
    host.break_by_upgrade(*runc("2"), "toy-a 1", "toy-b 1")
    host.follow()
    assert " 9 1\n" in host.run("apt-cache", "policy", "toy-a")
    host.archive.publish("20250601T000000Z", *runc("2"), "toy-a 1", "toy-b 2")
    host.write("/etc/apt/apt.conf.d/99all", 'Unattended-Upgrade::Origins-Pattern {"o=Ubuntu";};\n')
    host.type("apt-get update; unattended-upgrade")
    assert host.versions("toy-a", "toy-b") == ["1", "2"]
    host.type("apt-get dist-upgrade")
    assert host.versions("toy-a") == ["1"]


def test_version_from_the_hosts_image_is_looked_for_in_earlier_snapshots(host: AptNode) -> None:
    host.install(*runc("1"), logged="")
    host.break_by_upgrade(*runc("2"))
    dates = [re.findall(r"/(\d{8})T", " ".join(host.follow())) for _ in range(2)]
    assert dates[0] > ["20250430"] > dates[1]
    assert host.follow() == [f"{DOWNGRADE} runc=1 runc-data=1"]


def test_wrong_first_guess_can_be_undone_so_that_only_the_culprit_stays_stopped(
    host: AptNode,
) -> None:
    old = (*runc("1"), "toy-zones 1")
    host.install(*old)
    host.break_by_upgrade(*old, *runc("2"), "toy-zones 2")
    assert host.follow() == [f"{DOWNGRADE} runc=1 runc-data=1"]
    host.node.judge(NO_CONTAINERS)
    host.node.reboot(NO_CONTAINERS)
    assert host.follow() == [f"{DOWNGRADE} toy-zones=1"]
    host.node.judge(PROVEN)
    (offer,) = re.findall(r"undo the downgrade of runc: (.*)", host.node.why())
    host.type(offer)
    host.node.judge(PROVEN)
    assert host.versions("runc", "toy-zones") == ["2", "1"]
    assert host.node.stopped == ["toy-zones@2"]


@pytest.mark.parametrize("host", [Distribution("Docker", "jammy", "nowhere")], indirect=True)
def test_package_of_another_archive_is_downgraded_only_from_apts_cache(host: AptNode) -> None:
    host.install(*runc("1:1"))
    host.run("sh", "-ec", f"{SERVE}; cd /root; apt-get download runc runc-data")
    host.break_by_upgrade(*runc("1:2"))
    assert "apt cannot get runc 1:1, and no snapshot archive is known" in host.node.why()
    assert host.follow() == []
    host.run("sh", "-ec", f"mv /root/*.deb {CACHE}")
    files = f"{CACHE}/runc_1%3a1_all.deb {CACHE}/runc-data_1%3a1_all.deb"
    assert host.follow() == [f"{DOWNGRADE} {files}"]
    assert host.versions("runc", "runc-data") == ["1:1", "1:1"]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (("runc 1", "toy 1"), ("runc 2", "toy 2\nDepends: runc (>= 2)")),
        (("runc 1\nDepends: toy (= 1)", "toy 1"), ("runc 2", "toy 2")),
        (("runc 1", "toy 1"), ("runc 2\nReplaces: toy (<< 2)", "toy 2")),
    ],
    ids=["needed", "needs", "has its files"],
)
def test_suspects_that_cannot_be_parted_are_downgraded_together(
    host: AptNode, old: Sequence[str], new: Sequence[str]
) -> None:
    host.install(*old)
    host.break_by_upgrade(*old, *new)
    assert host.follow() == [f"{DOWNGRADE} runc=1 toy=1"]
    assert host.versions("runc", "toy") == ["1", "1"]


def test_downgrade_that_would_remove_a_package_is_not_printed(host: AptNode) -> None:
    old = ("runc 1", "toy-zones 1")
    host.install(*old)
    host.archive.publish("20250401T000000Z", "runc 2", "toy 1\nDepends: runc (>= 2)")
    host.run("sh", "-ec", f"{SERVE}; apt-get update; cd /root; apt-get download toy")
    host.break_by_upgrade(*old, "runc 2", "toy-zones 2")
    host.type("dpkg --install /root/toy_1_all.deb")
    host.node.judge(NO_CONTAINERS)
    screen = host.node.why()
    assert re.search(r"skipped +runc: apt would remove toy\n", screen), screen
    assert list_commands(screen) == [f"{DOWNGRADE} toy-zones=1"]
