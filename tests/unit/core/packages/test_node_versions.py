"""What the versions of a Node's status are called, and since when they may have run."""

import pytest

from trialboot.core.packages.node_versions import (
    is_node_suspect,
    name_node_versions,
    update_sighting,
)
from trialboot.core.text.secret_masking import mask_secrets

OLD, NEW = (name_node_versions(version, "") for version in ("v1.35.4+k3s1", "v1.36.3+k3s1"))


def at(minute):
    return f"2026-01-01T00:{minute:02}:00Z"


def sight(last, versions, minute, *, is_ready=True):
    times = {"booted": at(0), "polled_after": at(minute), "running_since": at(minute - 3)}
    return update_sighting(last, versions, **times, is_ready=is_ready)


@pytest.mark.parametrize(
    ("kubelet", "runtime", "names"),
    [
        ("v1.36.3+k3s1", "containerd://2.3.4-k3s1", "k3s@v1.36.3+k3s1"),
        ("v1.36.3+rke2r1", "containerd://2.3.4-k3s1", "rke2@v1.36.3+rke2r1"),
        ("v1.36.3+k0s", "containerd://1.7.27", "k0s@v1.36.3+k0s containerd@v1.7.27"),
        ("v1.36.3", "containerd://1.6.20~ds1", "kubelet@v1.36.3 containerd@v1.6.20~ds1"),
        ("v1.36.3", "cri-o://1.36.0", "kubelet@v1.36.3 cri-o@v1.36.0"),
        ("v1.36.3", "containerd://Unknown", "kubelet@v1.36.3"),
        ("v1.36.3", "other://1.0", "kubelet@v1.36.3"),
        ("v1.36.3; reboot", "None", ""),
    ],
)
def test_known_versions_get_names_that_the_board_can_carry(kubelet, runtime, names):
    found = [f"{each.name}@{each.version}" for each in name_node_versions(kubelet, runtime)]
    assert " ".join(found) == names == mask_secrets(names)
    assert all(map(is_node_suspect, found))


@pytest.mark.parametrize("version", ["containerd@1.7.27-1", "kubelet@removed", "tool@v1-1"])
def test_version_of_a_package_is_told_from_those(version):
    assert not is_node_suspect(version)


def test_first_versions_of_a_boot_may_have_come_with_it():
    assert sight(None, OLD, 5).earliest == at(0)


def test_new_versions_came_after_the_last_poll_that_had_the_old_ones():
    new = sight(sight(sight(None, OLD, 5), OLD, 15), NEW, 25)
    again = sight(new, NEW, 35)
    assert (again.earliest, again.latest) == (new.earliest, new.latest) == (at(14), at(22))


def test_old_status_of_a_node_that_is_not_ready_confirms_nothing():
    stale = sight(sight(None, OLD, 5), OLD, 15, is_ready=False)
    assert sight(stale, NEW, 25).earliest == at(4)
