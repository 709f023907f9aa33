"""Which package runs call for a reboot on a host with dnf."""

from dataclasses import replace

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import NO_MANAGER, NO_REPORT, Transaction
from trialboot.package_rollout.plan.dnf_needs_reboot import do_new_packages_need_reboot


def run(name: str, after: str = "2") -> Transaction:
    change = PackageChange(name=name, architecture="x86_64", before="1", after=after)
    return Transaction(key="k", manager="dnf", boot="this", opened_at=60.0, changes=(change,))


@pytest.mark.parametrize(
    ("found", "is_hinted"),
    [
        (run("glibc"), True),
        (run("containerd"), True),
        (replace(run("containerd"), manager=NO_MANAGER), False),
        (run("vim"), False),
        (run("kernel-core"), False),
        (run("dbus-daemon", after=""), False),
        (replace(run("glibc"), boot="before"), False),
        (replace(run("glibc"), changes=Unknown("locked")), False),
        pytest.param(replace(run("glibc"), manager=NO_REPORT), False, id="an offline update"),
        (replace(run("glibc"), manager=NO_REPORT, opened_at=900.0), True),
    ],
)
def test_only_a_core_or_added_package_that_is_new_in_this_boot_counts(found, is_hinted):
    assert (
        do_new_packages_need_reboot((found,), "this", ["containerd", "kernel-core"]) is is_hinted
    )
