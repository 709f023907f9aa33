"""What the stories share: the image, the package, and the disk that they begin with."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import hosts, releases
from tests.vm import image as images
from tests.vm.hosts import BASE, Host
from tests.vm.image import Image
from tests.vm.node import Node, Say, build_package, steady_disk, timeline
from tests.vm.stories import armed_disk


@pytest.fixture(scope="session", params=releases.chosen(), ids=lambda release: release.name)
def image(request: pytest.FixtureRequest) -> Image:
    """The disk image of each release to test, built on first use."""
    return images.build(request.param)


@pytest.fixture(scope="session")
def package(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The .deb of this checkout."""
    given = os.environ.get("TRIALBOOT_DEB")
    return Path(given) if given else build_package(tmp_path_factory.mktemp("deb"))


@pytest.fixture
def say(request: pytest.FixtureRequest) -> Say:
    """A timeline on standard error, shown when a test fails or with -s."""
    name = request.node.name.removeprefix("test_")
    tell = timeline()
    return lambda text: tell(f"{name[:28]:28} {text}")


@pytest.fixture
def host(request: pytest.FixtureRequest) -> Host:
    """How the story's machine is laid out: as the HOST of its file, if that names one."""
    chosen: Host = getattr(request.module, "HOST", BASE)
    return chosen


@pytest.fixture
def node(image: Image, package: Path, tmp_path: Path, say: Say, host: Host) -> Iterator[Node]:
    """A node on a fresh overlay of the prepared disk: 6.12 runs and is known-good. Still off."""
    disk = steady_disk(image, package, say, host)
    with Node(image, tmp_path / "node", say, disk, host.hardware()) as made:
        yield made


@pytest.fixture
def armed(image: Image, package: Path, tmp_path: Path, say: Say) -> Iterator[Node]:
    """As `node`, and the next start is the trial of 7.x. Still off."""
    with Node(image, tmp_path / "node", say, armed_disk(image, package, say)) as made:
        yield made


@pytest.fixture
def fresh(image: Image, tmp_path: Path, say: Say, host: Host) -> Iterator[Node]:
    """A node on which trialboot was never installed. It runs."""
    with Node(image, tmp_path / "node", say, hosts.disks(host, image), host.hardware()) as made:
        made.boot()
        yield made
