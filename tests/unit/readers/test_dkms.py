"""Module packages that this host builds itself, and the kernels that they were built for."""

from pathlib import Path

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.modules_and_devices import Dkms
from trialboot.host.host import Host
from trialboot.readers.dkms import read_dkms_modules


def built(root: Path, name: str, version: str, release: str, what: str = "module") -> Path:
    folder = root / "var/lib/dkms" / name / version / release / "x86_64"
    (folder / what).mkdir(parents=True)
    return folder


def test_host_without_dkms_yields_no_builds(tmp_path: Path) -> None:
    assert read_dkms_modules(Host(root=tmp_path)) == ()


def test_builds_are_listed_sorted_with_kernel_release(tmp_path: Path) -> None:
    built(tmp_path, "zfs", "2.2.2", "6.12")
    built(tmp_path, "nvidia", "550.1", "6.1")
    built(tmp_path, "zfs", "2.2.2", "6.1")
    (tmp_path / "var/lib/dkms/zfs/2.2.2/6.1/aarch64/module").mkdir(parents=True)
    assert read_dkms_modules(Host(root=tmp_path)) == (
        Dkms(name="nvidia", version="550.1", release="6.1"),
        Dkms(name="zfs", version="2.2.2", release="6.1"),
        Dkms(name="zfs", version="2.2.2", release="6.12"),
    )


def test_unbuilt_modules_and_failed_builds_are_not_listed(tmp_path: Path) -> None:
    built(tmp_path, "zfs", "2.2.2", "6.12", "log")
    (tmp_path / "var/lib/dkms/zfs/2.2.2/build/make").mkdir(parents=True)
    (tmp_path / "var/lib/dkms/mok.key").write_text("a file beside them")
    assert read_dkms_modules(Host(root=tmp_path)) == ()


def test_symlinks_to_sources_and_kernels_are_not_followed(tmp_path: Path) -> None:
    folder = built(tmp_path, "zfs", "2.2.2", "6.12")
    (tmp_path / "var/lib/dkms/zfs/kernel-6.12-x86_64").symlink_to(folder)
    (tmp_path / "source/6.13/x86_64/module").mkdir(parents=True)
    (tmp_path / "var/lib/dkms/zfs/2.2.2/source").symlink_to(tmp_path / "source")
    (tmp_path / "var/lib/dkms/zfs/2.3").symlink_to(tmp_path / "source")
    assert read_dkms_modules(Host(root=tmp_path)) == (
        Dkms(name="zfs", version="2.2.2", release="6.12"),
    )


def test_unlistable_dkms_folder_is_unknown(tmp_path: Path) -> None:
    (tmp_path / "var/lib").mkdir(parents=True)
    (tmp_path / "var/lib/dkms").write_text("no folder")
    assert read_dkms_modules(Host(root=tmp_path)) == Unknown(
        f"{tmp_path}/var/lib/dkms: Not a directory"
    )
