"""Doctor warns about a host that gets no kernel updates, and only about such a host."""

from dataclasses import replace

import pytest

from tests.unit.features.doctor.rules.hosts import WELL, kernels
from trialboot.core.basic_host_facts import Package
from trialboot.features.doctor.rules.facts_and_rows import (
    AptKernels,
    DnfKernels,
    DoctorRow,
    Severity,
)
from trialboot.features.doctor.rules.kernel_updates import check_host_receives_kernel_updates

DEBIAN = "6.1.0-56-amd64"


def judged(found: AptKernels | DnfKernels) -> DoctorRow | None:
    return check_host_receives_kernel_updates(replace(WELL, kernels=found))


@pytest.mark.parametrize(
    ("release", "version", "remedy"),
    [
        (DEBIAN, "6.1.170-1", "apt-get install linux-image-amd64"),
        ("6.12.48+deb13-cloud-arm64", "6.12.48-1", "apt-get install linux-image-cloud-arm64"),
        ("6.12.9+bpo-amd64", "6.12.9-1~bpo12+1", "install linux-image-amd64 from backports"),
        ("5.15.0-100-generic", "5.15.0-100.110", "apt-get install linux-image-generic"),
        (
            "6.8.0-50-generic",
            "6.8.0-50.51~22.04.1",
            "apt-get install linux-image-generic-hwe-22.04",
        ),
        ("6.8.0-1015-aws", "6.8.0-1015.16~22.04.1", "apt-get install linux-image-aws"),
    ],
)
def test_missing_kernel_metapackage_causes_warning_with_install_command(
    release: str, version: str, remedy: str
) -> None:
    row = judged(kernels(release, release, f"{release}-dbg", version=version))
    assert row
    assert (row.is_warning, row.remedy) == (True, remedy)


def test_held_kernel_metapackage_causes_warning_unless_an_unheld_one_exists() -> None:
    held = ("linux-image-amd64",)
    row = judged(kernels(DEBIAN, DEBIAN, "amd64", held=held))
    assert row
    assert (row.is_warning, row.remedy) == (True, "apt-mark unhold linux-image-amd64")
    row = judged(kernels(DEBIAN, DEBIAN, "amd64", "rt-amd64", held=held))
    assert row
    assert row.severity is Severity.FINE


@pytest.mark.parametrize(
    "name",
    [
        "linux-image-virtual",
        "linux-image-6.12-amd64",
        "linux-image-rpi-v8",
        "linux-image-current-rockchip64",
        "proxmox-kernel-6.8",
    ],
)
def test_any_installed_kernel_metapackage_avoids_the_warning(name: str) -> None:
    found = kernels(DEBIAN, DEBIAN)
    metapackage = Package(name=name, architecture="all", version="1")
    row = judged(replace(found, installed=(*found.installed, metapackage)))
    assert row
    assert row.severity is Severity.FINE


@pytest.mark.parametrize(
    "found",
    [
        pytest.param(kernels("6.13.0", DEBIAN), id="make install"),
        pytest.param(kernels("6.13.2-mine", "6.13.2-mine"), id="make bindeb-pkg"),
        pytest.param(kernels(DEBIAN, DEBIAN, "6.13.2-mine"), id="not booted yet"),
        pytest.param(
            kernels("6.9.0-060900-generic", "unsigned-6.9.0-060900-generic"), id="mainline"
        ),
        pytest.param(kernels("6.12.9-x64v3-xanmod1", "6.12.9-x64v3-xanmod1"), id="XanMod"),
        pytest.param(kernels("5.15.148-tegra"), id="Jetson"),
        pytest.param(kernels(DEBIAN), id="a container"),
        pytest.param(
            DnfKernels(running="6.1.1-1.el9.elrepo.x86_64", excluded=("kernel",)), id="ELRepo"
        ),
        pytest.param(
            DnfKernels(running="6.11.4-301.fc41.x86_64", excluded=("kube*", "kernel-devel")),
            id="other excludes",
        ),
    ],
)
def test_custom_and_third_party_kernels_cause_no_warning(found: AptKernels | DnfKernels) -> None:
    assert judged(found) is None


def test_kernel_excluded_in_dnf_config_causes_warning() -> None:
    row = judged(DnfKernels(running="5.14.0-503.14.1.el9_5.x86_64", excluded=("kube*", "kernel*")))
    assert row
    assert (row.is_warning, row.found) == (True, "none will come: dnf excludes kernel*")
