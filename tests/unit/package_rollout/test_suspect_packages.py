"""The packages that may have caused a fault: their order, and whether the list is complete."""

from dataclasses import replace

import pytest

from tests.unit.core.packages.changed_packages import row, run
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.package_run_journal import KEPT
from trialboot.core.status_enums import Outcome
from trialboot.core.update.foreseen_settings import select_settings_named_by_verdict
from trialboot.core.update.next_boot_change import ChangeKind, make_change
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.package_rollout.suspect_packages import (
    list_changed_packages,
)

NAMES = "chrony curl libnvidia-gl libudev1 lvm2 moby-runc netplan.io cri-dockerd udev"
RUN = run(*map(row, NAMES.split()))


def failing(**reasons):
    checks = [Check(name=x, answer=CheckAnswer.FAIL, reasons=(reasons[x],)) for x in reasons]
    passed = Check(name="raids", answer=CheckAnswer.PASS, reasons=("lvm2",))
    return Verdict(outcome=Outcome.WORSE, reasons=(), checks=(passed, *checks))


@pytest.mark.parametrize(
    ("reasons", "likely"),
    [
        ({"workloads": "no container starts"}, "cri-dockerd moby-runc udev libudev1"),
        ({"workloads": "moby-runc failed: curl"}, "moby-runc cri-dockerd udev libudev1"),
        ({"routes": "a route is gone"}, "netplan.io udev libudev1"),
        ({"node": "", "routes": ""}, "netplan.io udev libudev1 cri-dockerd moby-runc"),
        ({"mounts": "/data is not mounted"}, "lvm2 udev libudev1"),
        ({"devices": "a GPU has no driver"}, "libnvidia-gl"),
        ({"devices": "chrony.service does not run"}, "chrony libnvidia-gl"),
        ({}, ""),
    ],
)
def test_packages_that_fit_the_fault_come_first(reasons, likely):
    changed = list_changed_packages((RUN,), failing(**reasons))
    assert [source.name for source in changed.likely] == likely.split()
    assert changed.sources[-1].name == "curl"
    assert sorted(changed.rows) == sorted(RUN.changes)
    assert not changed.why_incomplete


def test_without_a_likely_package_the_vital_ones_come_first_and_mere_data_last():
    names = ["iproute2", "glibc", "vim", "libxml2", "tzdata"]
    changed = list_changed_packages((run(*map(row, sorted(names))),))
    assert [source.name for source in changed.others] == names


def test_source_fits_by_the_name_of_any_of_its_packages():
    rows = (row("libmount1", source="a"), row("bsdutils", source="a"), row("b"))
    changed = list_changed_packages((run(*rows),), failing(mounts=""))
    assert [(x.name, len(x.packages)) for x in changed.likely] == [("a", 2)]


def test_kernel_packages_and_trialboot_itself_are_left_out():
    names = ("trialboot", "linux-image-amd64", "kernel6.12-tools", "curl")
    kernel = (row("linux-headers-amd64", source="linux"), row("bpftool", source="linux"))
    changed = list_changed_packages((run(*map(row, names), *kernel),))
    assert changed.rows == (row("bpftool"), row("curl"))


@pytest.mark.parametrize(
    "name",
    [
        "linux-hwe-6.8-headers-6.8.0-52",
        "linux-aws-6.8-tools-6.8.0-1015",
        "linux-azure-cloud-tools-6.8.0-1020",
        "linux-cloud-tools-common",
        "linux-gcp",
        "linux-generic-hwe-22.04",
    ],
)
def test_what_only_follows_a_kernel_of_any_flavour_is_left_out(name):
    kept = (row("linux-cpupower"), row("linuxptp"))
    assert list_changed_packages((run(row(name), *kept),)).rows == kept


def test_names_only_order_the_list_if_a_service_was_restarted():
    verdict = failing(routes="a route is gone")
    plain, restarted = (
        list_changed_packages((RUN,), replace(verdict, restarted=x)) for x in ((), ("a",))
    )
    assert (restarted.likely, restarted.sources) == ((), plain.sources)


def test_boot_package_stays_with_the_vital_packages_of_its_source():
    rows = (row("libsystemd0", source="systemd"), row("systemd-boot", source="systemd"))
    assert list_changed_packages((run(*rows),)).rows == rows


def test_only_the_runs_of_the_period_count():
    journal = tuple(run(row(f"p{time}"), time=time) for time in "1234")
    assert list_changed_packages(journal, None, 1, 3).rows == (row("p2"), row("p3"))


def test_package_that_was_put_back_is_no_suspect():
    journal = (run(row("runc"), row("curl")), run(row("runc", "2", "1"), time="6"))
    assert list_changed_packages(journal).rows == (row("curl"),)


@pytest.mark.parametrize(
    ("earlier", "start", "why"),
    [
        ([replace(run(), changes=Unknown("unread"))], 0, "unread"),
        ([replace(run(), changed=2000)], 0, "not all 2000 changes"),
        ([], None, "it is not known when"),
        ([run()] * KEPT, 0, "only the last 200"),
    ],
)
def test_list_says_why_it_is_incomplete(earlier, start, why):
    changed = list_changed_packages((*earlier, run(row("tzdata"))), None, start)
    assert changed.rows == (row("tzdata"),)
    assert changed.why_incomplete.startswith(why)


def test_gaps_before_the_period_do_not_count():
    journal = [replace(run(time="1"), changed=2000)] * KEPT
    assert not list_changed_packages((*journal, RUN), None, KEPT).why_incomplete


def test_setting_counts_only_if_it_had_a_value_and_the_verdict_names_it():
    rows = (("sysctl a.b", "1"), ("sysctl a", "1"), ("sysctl c", "not set"), ("load d", "load"))
    foreseen = [make_change(ChangeKind.SETTING, name, before, "2") for name, before in rows]
    verdict = Verdict(outcome=Outcome.WORSE, reasons=("a.b is 2, like c",), evidence=("no d",))
    assert select_settings_named_by_verdict(foreseen, verdict) == [foreseen[0], foreseen[3]]
    assert not select_settings_named_by_verdict(foreseen, None)
