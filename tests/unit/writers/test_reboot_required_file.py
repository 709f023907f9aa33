"""This host asks for a reboot where nobody does, and takes back only its own wish."""

from pathlib import Path

import pytest

from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.writers.reboot_required_file import (
    FLAG,
    PACKAGES,
    clear_reboot_required,
    is_reboot_requested_by_others,
    set_reboot_required,
)

THEIRS = "*** System restart required ***\n"


@pytest.fixture
def host(tmp_path: Path) -> Host:
    (tmp_path / "run").mkdir()
    return Host(root=tmp_path)


def files(host: Host) -> list[str]:
    return sorted(path.name for path in host.path("/run").iterdir())


def test_reboot_required_files_are_created_and_removed_idempotently(host: Host) -> None:
    set_reboot_required(host)
    assert files(host) == ["reboot-required", "reboot-required.pkgs"]
    assert host.path(FLAG).stat().st_mode & 0o777 == 0o644
    assert not is_reboot_requested_by_others(host)
    set_reboot_required(host)
    clear_reboot_required(host)
    assert files(host) == []
    clear_reboot_required(host)


def test_reboot_required_file_created_by_package_is_left_unchanged(host: Host) -> None:
    host.path(FLAG).write_text(THEIRS)
    assert is_reboot_requested_by_others(host)
    set_reboot_required(host)
    clear_reboot_required(host)
    assert host.read_text(FLAG) == THEIRS
    assert files(host) == ["reboot-required"]


def test_lines_added_by_packages_to_pkgs_file_are_kept(host: Host) -> None:
    set_reboot_required(host)
    with host.path(PACKAGES).open("a") as file:
        file.write("linux-image-6.12\n")
    clear_reboot_required(host)
    assert files(host) == ["reboot-required.pkgs"]
    set_reboot_required(host)
    assert host.read_text(PACKAGES) == "trialboot\nlinux-image-6.12\n"


def test_broken_reboot_required_symlink_is_treated_as_third_party_request(host: Host) -> None:
    host.path(FLAG).symlink_to(FLAG.rpartition("/")[2])
    assert is_reboot_requested_by_others(host)
    set_reboot_required(host)
    assert files(host) == ["reboot-required"]


def test_missing_run_directory_raises_error_naming_flag_file(tmp_path: Path) -> None:
    with pytest.raises(HostError, match="/run/reboot-required cannot be written"):
        set_reboot_required(Host(root=tmp_path / "nowhere"))
