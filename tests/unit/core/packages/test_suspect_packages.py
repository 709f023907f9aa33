"""The packages that may have broken a boot: their order, and the command that puts them back."""

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.package_changes import PackageChange, describe_package_changes
from trialboot.core.packages.suspect_packages import build_undo_command, list_changed_packages
from trialboot.core.packages.transaction import Transaction
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict

APT = "apt-get install --allow-downgrades"


def row(name, before="1", after="2", architecture="amd64"):
    return PackageChange(name=name, architecture=architecture, before=before, after=after)


def run(*rows, time="5"):
    return Transaction(key=time, manager="apt", boot="b", opened_at=1, time=time, changes=rows)


RUN = run(*map(row, ("curl", "libnvidia-gl", "lvm2", "netplan.io", "runc", "containerd")))


@pytest.mark.parametrize(
    ("check", "reason", "first"),
    [
        ("workloads", "no container starts", "containerd"),
        ("workloads", "runc create failed: curl", "runc"),
        ("routes", "a route is gone", "netplan.io"),
        ("mounts", "/data is not mounted", "lvm2"),
        ("devices", "a GPU has no driver", "libnvidia-gl"),
    ],
)
def test_packages_on_which_the_failed_check_depends_come_first(check, reason, first):
    checks = (
        Check(name="node", answer=CheckAnswer.PASS, reasons=("lvm2",)),
        Check(name=check, answer=CheckAnswer.FAIL, reasons=(reason,)),
    )
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(reason,), checks=checks)
    rows = list_changed_packages((RUN,), "1", "9", verdict)
    assert (rows[0].name, rows[-1].name) == (first, "curl")


def test_kernel_packages_and_trialboot_itself_are_left_out():
    rows = map(row, ("trialboot", "linux-image-amd64", "linux-headers-amd64", "curl"))
    assert list_changed_packages((run(*rows),), "1", "9") == (row("curl"),)


def test_package_that_was_put_back_is_no_suspect():
    journal = (run(row("runc"), row("curl")), run(row("runc", "2", "1"), time="6"))
    assert list_changed_packages(journal, "1", "9") == (row("curl"),)


def test_run_with_unknown_changes_makes_the_list_unknown():
    lost = Transaction(key="1", manager="", boot="", opened_at=1, time="5", changes=Unknown("x"))
    assert list_changed_packages((RUN, lost), "1", "9") == Unknown("x")


@pytest.mark.parametrize(
    ("rows", "command"),
    [
        ([], ""),
        ([row("vim", "")], ""),
        ([row("runc"), row("libc6", "2.36~9")], f"{APT} --no-remove runc=1 'libc6=2.36~9'"),
        ([row("libnftnl12", ""), row("iptables")], f"{APT} --no-remove iptables=1"),
        ([row("containerd.io", ""), row("containerd", "1", "")], f"{APT} containerd=1"),
        ([row("ufw", ""), row("curl")], "dpkg --remove ufw"),
        ([row("firewalld", "", "2", "noarch")], "rpm --erase firewalld"),
        ([row("runc", "4:1-1", "4:2-1", "x86_64")], "dnf install runc-4:1-1.x86_64"),
        (
            [row("a"), row("a", architecture="i386"), row("b", architecture="all")],
            f"{APT} --no-remove a:amd64=1 a:i386=1 b=1",
        ),
        (
            [
                row("systemd", "7", "8"),
                row("libpam", "7", "8"),
                *(row(f"p{n}") for n in range(19)),
            ],
            f"{APT} --no-remove systemd=7 libpam=7",
        ),
    ],
)
def test_undo_command(rows, command):
    assert build_undo_command(rows) == command


def test_changes_are_described_with_their_versions():
    rows = [row("a"), row("b", ""), row("c", "1", ""), row("d")]
    assert describe_package_changes(rows, 3) == "a 1 → 2, b 2, c (removed), and 1 more"
    assert describe_package_changes(rows[:1]) == "a 1 → 2"
