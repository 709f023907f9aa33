"""What all tests with real package managers and a real systemd share."""

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import cache
from pathlib import Path
from typing import TypeAlias

import pytest

from tests.system import roots, toys
from tests.system.nspawn import Machine
from tests.system.oldest_host import choose_root
from tests.system.packages import Installed
from tests.system.selection import is_left_to_release
from tests.vm.errors import InfrastructureError
from tests.vm.node import build_package

PACKAGE = "/srv/trialboot.deb"
OLDER = "/srv/trialboot-older.deb"

# The same package as an older version, and with a conffile that has changed since.
_AGE = f"""
dpkg-deb -R {PACKAGE} /srv/older
sed -i 's/^Version: .*/Version: 0.0.9/' /srv/older/DEBIAN/control
echo '# As it was.' >>/srv/older/etc/apt/apt.conf.d/02trialboot
dpkg-deb --root-owner-group -Zgzip -z1 -b /srv/older {OLDER}
rm -r /srv/older
"""

Lend: TypeAlias = Callable[[str], Path]
on_each_suite = pytest.mark.parametrize("debian", roots.EACH, indirect=True)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark all tests of this folder, and no others."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker("system")
            if is_left_to_release(item):
                item.add_marker("long")


@pytest.fixture(scope="session", autouse=True)
def private_mounts(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Give this run mounts of its own: they go with it, however it ends."""
    roots.require()
    roots.make_mounts_private()
    folder = tmp_path_factory.mktemp("overlay")
    (folder / "original").mkdir()
    try:
        with roots.copy(folder / "original", folder / "copy"):
            pass
    except InfrastructureError as error:
        pytest.skip(f"no overlays on this file system: {error}")


@pytest.fixture(scope="session")
def package(tmp_path_factory: pytest.TempPathFactory) -> Path:
    given = os.environ.get("TRIALBOOT_DEB")
    return Path(given) if given else build_package(tmp_path_factory.mktemp("deb"))


@pytest.fixture(scope="session")
def bare(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lend]:
    """Give a suite's root with our package's file and the toys in it, nothing installed yet."""

    def prepare(place: Path, _suite: str) -> None:
        shutil.copy(package, place / PACKAGE[1:])
        roots.chroot_run(place, ("sh", "-ec", _AGE))
        roots.compile_libraries(place)
        toys.lay(place)
        roots.chroot_run(place, ("apt-get", "-q", "update"))

    yield from templates(tmp_path_factory.mktemp("bare"), choose_root, prepare)


@pytest.fixture(scope="session")
def installed(bare: Lend, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lend]:
    """Give a suite's root with our package installed. Never written to: tests use copies."""

    def prepare(place: Path, _suite: str) -> None:
        roots.chroot_run(place, ("apt-get", "-q", "-y", "install", PACKAGE))
        # Its own installation leaves a note at its end, which is no matter here.
        Installed(place).notes()

    yield from templates(tmp_path_factory.mktemp("installed"), bare, prepare)


@pytest.fixture
def debian(request: pytest.FixtureRequest, installed: Lend, tmp_path: Path) -> Iterator[Installed]:
    """A private root with our package installed, of bookworm or of the suite that is asked for."""
    suite = getattr(request, "param", "bookworm")
    with roots.copy(installed(suite), tmp_path / "debian") as place:
        yield Installed(place)


@pytest.fixture
def machine(debian: Installed, tmp_path: Path) -> Iterator[Machine]:
    with Machine(debian.place, tmp_path) as booted:
        yield booted


@pytest.fixture
def fresh(request: pytest.FixtureRequest, bare: Lend, tmp_path: Path) -> Iterator[Installed]:
    """A private root in which our package is still to be installed, from PACKAGE."""
    suite = getattr(request, "param", "bookworm")
    with roots.copy(bare(suite), tmp_path / "fresh") as place:
        yield Installed(place)


def templates(folder: Path, below: Lend, prepare: Callable[[Path, str], None]) -> Iterator[Lend]:
    """Lend templates, each made the first time that its suite is asked for."""
    with ExitStack() as stack:

        @cache
        def lend(suite: str) -> Path:
            place = stack.enter_context(roots.copy(below(suite), folder / suite))
            prepare(place, suite)
            return place

        yield lend
