"""The kernel packages of dpkg and the excludes of dnf, as doctor reads them."""

from pathlib import Path

from tests.fakes.folder import folder_host, write
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.features.doctor.kernel_updates import read_kernel_packages
from trialboot.features.doctor.rules.facts_and_rows import AptKernels, DnfKernels

STATUS = """\
Package: curl
Status: install ok installed
Version: 8

Package: linux-image-6.1.0-55-amd64
Status: deinstall ok config-files
Version: 6.1.169-1

Package: linux-image-amd64
Status: hold ok installed
Architecture: amd64
Version: 6.1.170-1
Description: Linux for 64-bit PCs (meta-package)
 Version: not a field
"""
DNF_CONF = "[main]\n#exclude=a\nexcludepkgs = kernel*, b c\n\n[other]\nexclude=d\n"


def test_held_package_counts_as_installed_and_removed_package_does_not(tmp_path: Path) -> None:
    write(tmp_path, "/proc/version", "Linux version 6.1.0-56-amd64 (a@b) #1\n")
    write(tmp_path, "/var/lib/dpkg/status", STATUS)
    assert read_kernel_packages(folder_host(tmp_path), is_rpm=False) == AptKernels(
        running="6.1.0-56-amd64",
        installed=(Package(name="linux-image-amd64", architecture="amd64", version="6.1.170-1"),),
        held=("linux-image-amd64",),
    )


def test_dnf_excludes_are_read_from_main_section_only(tmp_path: Path) -> None:
    write(tmp_path, "/proc/version", "Linux version 6.11.4 (a@b) #1\n")
    write(tmp_path, "/etc/dnf/dnf.conf", DNF_CONF)
    found = read_kernel_packages(folder_host(tmp_path), is_rpm=True)
    assert found == DnfKernels(running="6.11.4", excluded=("kernel*", "b", "c"))


def test_missing_dpkg_status_gives_none_and_unreadable_gives_unknown(tmp_path: Path) -> None:
    assert read_kernel_packages(folder_host(tmp_path), is_rpm=False) is None
    (tmp_path / "var/lib/dpkg/status").mkdir(parents=True)
    assert isinstance(read_kernel_packages(folder_host(tmp_path), is_rpm=False), Unknown)
