"""Which changes of a Node's versions become a run, and which time that run gets."""

from dataclasses import replace

import pytest

from tests.unit.core.packages.changed_packages import k3s, row, run
from tests.unit.core.trial.samples import SOUND, WORSE
from trialboot.core.basic_host_facts import Package
from trialboot.core.moment import Moment
from trialboot.core.packages.node_upgrades import (
    add_node_upgrade,
    drop_changes_of_packages,
    has_node_upgrade,
    list_node_changes,
    merge_node_versions,
    weaken_for_node_upgrade,
)
from trialboot.core.packages.node_versions import VersionSighting, name_node_versions
from trialboot.core.packages.run_times_and_restarts import list_times_of_package_runs


def at(minute, second=0):
    return f"2026-01-01T00:{minute:02}:{second:02}Z"


NOW = Moment(boot="now", uptime=1800.0, at=at(30))
SEEN = VersionSighting(versions=(), earliest=at(20), latest=at(24), confirmed_at=at(29))


def follow(*statuses):
    """Return what has changed with each status, which is a kubelet's and containerd's version."""
    known, changes = (), []
    for kubelet, runtime in map(str.split, statuses):
        seen = name_node_versions(kubelet, f"containerd://{runtime}")
        changes.append(" ".join(each.name for each in list_node_changes(known, seen)))
        known = merge_node_versions(known, seen)
    return changes


@pytest.mark.parametrize(
    ("statuses", "changes"),
    [
        (("v1.1 2.1", "v1.2 2.2"), ["", "containerd kubelet"]),
        (("v1.1 2.1", "v1.1 Unknown", "v1.1 2.1"), ["", "", ""]),
        (("v1.1 2.1", "v1.2 Unknown", "v1.2 2.2"), ["", "kubelet", "containerd"]),
        (("v1.1+k0s 2.1", "v1.2+k0s 2.2"), ["", "k0s"]),
        (("v1.1+k0s 2.1", "v1.2+k0s Unknown", "v1.2+k0s 2.2"), ["", "k0s", ""]),
        (("v1.1+k3s1 2.1", "v1.1+k3s1 2.2"), ["", "containerd"]),
    ],
)
def test_each_upgrade_is_one_change_and_a_first_version_is_none(statuses, changes):
    assert follow(*statuses) == changes


@pytest.mark.parametrize(
    ("change", "package", "is_explained"),
    [
        ("kubelet v1.36.3", "kubelet 1.36.3-1.1", True),
        ("kubelet v1.36.3", "kubernetes1.36 1.36.3-1.fc44", True),
        ("kubelet v1.36.3", "kubelet 1.36.30-1.1", False),
        ("kubelet v1.36.3", "kubernetes-client 1.36.3-1", False),
        ("containerd v1.6.20~ds1", "containerd 1.6.20~ds1-1+b1", True),
        ("containerd v2.1.4", "containerd.io 2.1.4-1", True),
        ("containerd v2.1.4", "containerd.io 20260101", False),
        ("docker v27.1.1", "docker-ce 5:27.1.1-1~debian.12", True),
        ("rke2 v1.36.3+rke2r1", "rke2-server 1.36.3~rke2r1-0.el9", True),
        ("k3s v1.36.3+k3s1", "kubelet 1.36.3-1.1", False),
        ("k3s v1.36.3+k3s1", "k3s-selinux 1.6-1.el9", False),
    ],
)
def test_version_that_an_installed_package_has_is_no_second_run(change, package, is_explained):
    (name, after), (installed, version) = change.split(), package.split()
    packages = [Package(name=installed, architecture="amd64", version=version)]
    rows = (k3s(after=after, name=name),)
    assert drop_changes_of_packages(rows, packages) == (() if is_explained else rows)


@pytest.mark.parametrize(
    ("journal", "times"),
    [
        ((), (at(20), at(24))),
        (
            (replace(run(time=at(22)), boot="now", opened_at=22 * 60, changed=0, settled=True),),
            (at(22, 1), at(24)),
        ),
        ((run(row("sed"), time=at(59)),), (at(20), at(24))),
    ],
    ids=["alone", "after a run", "the clock was set back"],
)
def test_run_lasts_from_the_old_version_to_the_start_of_the_new_one(journal, times):
    added = add_node_upgrade(journal, (k3s(),), SEEN, NOW)
    assert list_times_of_package_runs(added, "now") == (times,)


def test_upgrade_is_added_once_but_again_after_a_downgrade():
    up, down = (k3s(),), (k3s("v1.36.3+k3s1", "v1.35.4+k3s1"),)
    journal = ()
    for rows in (up, up, down, up):
        journal = add_node_upgrade(journal, rows, SEEN, NOW)
    assert [each.changes for each in journal] == [up, down, up]
    assert len({each.key for each in journal}) == len(journal)


def test_only_the_boot_that_first_has_a_version_is_in_doubt():
    journal = add_node_upgrade((run(row("sed"), time=at(1)),), (k3s(),), SEEN, NOW)
    assert (has_node_upgrade(journal, "now"), has_node_upgrade(journal, "b")) == (True, False)
    assert weaken_for_node_upgrade(WORSE) == replace(WORSE, in_doubt=True)
    assert weaken_for_node_upgrade(SOUND) == SOUND
