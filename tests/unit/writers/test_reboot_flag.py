"""This host asks for a reboot where nobody does, and takes back only its own wish."""

from pathlib import Path

import pytest

from trialboot.core.errors import HostError
from trialboot.host.door import Host
from trialboot.writers.reboot_flag import FLAG, PACKAGES, is_others, lower_flag, raise_flag

THEIRS = "*** System restart required ***\n"


@pytest.fixture
def host(tmp_path: Path) -> Host:
    (tmp_path / "run").mkdir()
    return Host(root=tmp_path)


def files(host: Host) -> list[str]:
    return sorted(path.name for path in host.path("/run").iterdir())


def test_a_wish_is_seen_by_those_who_look_for_it_and_taken_back(host: Host) -> None:
    raise_flag(host)
    assert files(host) == ["reboot-required", "reboot-required.pkgs"]
    assert host.path(FLAG).stat().st_mode & 0o777 == 0o644
    assert not is_others(host)
    raise_flag(host)
    lower_flag(host)
    assert files(host) == []
    lower_flag(host)


def test_what_packages_ask_for_is_left_alone(host: Host) -> None:
    host.path(FLAG).write_text(THEIRS)
    assert is_others(host)
    raise_flag(host)
    lower_flag(host)
    assert host.read_text(FLAG) == THEIRS
    assert files(host) == ["reboot-required"]


def test_packages_that_ask_later_keep_their_line(host: Host) -> None:
    raise_flag(host)
    with host.path(PACKAGES).open("a") as file:
        file.write("linux-image-6.12\n")
    lower_flag(host)
    assert files(host) == ["reboot-required.pkgs"]
    raise_flag(host)
    assert host.read_text(PACKAGES) == "trialboot\nlinux-image-6.12\n"


def test_a_link_that_leads_nowhere_is_somebody_elses(host: Host) -> None:
    host.path(FLAG).symlink_to(FLAG.rpartition("/")[2])
    assert is_others(host)
    raise_flag(host)
    assert files(host) == ["reboot-required"]


def test_without_a_place_for_it_the_error_names_the_file(tmp_path: Path) -> None:
    with pytest.raises(HostError, match="/run/reboot-required cannot be written"):
        raise_flag(Host(root=tmp_path / "nowhere"))
