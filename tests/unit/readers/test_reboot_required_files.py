"""Flags that ask for a reboot are shown with the packages that set them."""

from pathlib import Path

import pytest

from trialboot.host.host import Host
from trialboot.readers.reboot_required_files import describe_reboot_flags_and_stray_args


def flag(root: Path, folder: str, packages: str | None = None) -> Host:
    (root / folder).mkdir(parents=True, exist_ok=True)
    (root / folder / "reboot-required").write_text("*** System restart required ***\n")
    if packages is not None:
        (root / folder / "reboot-required.pkgs").write_text(packages)
    return Host(root=root)


def test_missing_reboot_required_file_yields_no_hints(tmp_path: Path) -> None:
    assert describe_reboot_flags_and_stray_args(Host(root=tmp_path)) == ()


def test_reboot_required_is_reported_with_deduplicated_packages(tmp_path: Path) -> None:
    host = flag(tmp_path, "run", "linux-image-6.1.0-56-amd64\nlinux-\x1bbase\nlinux-base\n")
    assert describe_reboot_flags_and_stray_args(host) == (
        "/run/reboot-required is there: linux-image-6.1.0-56-amd64, linux-base",
    )


@pytest.mark.parametrize("packages", [None, "", "\n\n"])
def test_reboot_required_file_is_reported_even_if_no_packages_are_listed(
    tmp_path: Path, packages: str | None
) -> None:
    assert describe_reboot_flags_and_stray_args(flag(tmp_path, "run", packages)) == (
        "/run/reboot-required is there",
    )


def test_reboot_required_is_found_if_var_run_is_a_separate_directory(tmp_path: Path) -> None:
    assert describe_reboot_flags_and_stray_args(flag(tmp_path, "var/run", "dbus\n")) == (
        "/var/run/reboot-required is there: dbus",
    )


def test_reboot_required_is_reported_once_if_var_run_is_symlink(tmp_path: Path) -> None:
    host = flag(tmp_path, "run", "dbus\n")
    (tmp_path / "var").mkdir()
    (tmp_path / "var/run").symlink_to("../run")
    assert describe_reboot_flags_and_stray_args(host) == ("/run/reboot-required is there: dbus",)


def test_unreadable_package_list_of_reboot_required_file_is_reported(tmp_path: Path) -> None:
    host = flag(tmp_path, "run")
    (tmp_path / "run/reboot-required.pkgs").mkdir()
    assert describe_reboot_flags_and_stray_args(host) == (
        "/run/reboot-required is there; which packages ask for it cannot be read: Is a directory",
    )


def test_inaccessible_reboot_required_file_is_reported(tmp_path: Path) -> None:
    (tmp_path / "run").symlink_to("run")
    assert describe_reboot_flags_and_stray_args(Host(root=tmp_path)) == (
        "/run/reboot-required cannot be examined: Too many levels of symbolic links",
    )
