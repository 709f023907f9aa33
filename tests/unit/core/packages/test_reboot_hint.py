"""Which package runs call for a reboot on a host with dnf."""

from dataclasses import replace

import pytest

from trialboot.core.facts import Unknown
from trialboot.core.packages.change import PackageChange
from trialboot.core.packages.reboot_hint import is_reboot_hinted
from trialboot.core.packages.transaction import NO_REPORT, Transaction


def run(name: str, after: str = "2") -> Transaction:
    change = PackageChange(name=name, architecture="x86_64", before="1", after=after)
    return Transaction(key="k", manager="dnf", boot="this", opened_at=60.0, changes=(change,))


@pytest.mark.parametrize(
    ("found", "is_hinted"),
    [
        (run("glibc"), True),
        (run("containerd"), True),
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
    assert is_reboot_hinted((found,), "this", ["containerd", "kernel-core"]) is is_hinted
