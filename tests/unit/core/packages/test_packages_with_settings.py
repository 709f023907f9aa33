"""A package with a setting for sysctl, udev or modprobe is as vital as the runtime."""

from dataclasses import replace

import pytest

from tests.unit.core.packages.changed_packages import row, run
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.package_run_journal import ROWS, merge_database_diff_into_journal
from trialboot.core.packages.packages_with_settings import (
    has_setting_file,
    list_sources_with_settings,
)
from trialboot.core.packages.suspect_packages import keep_vital_changes, list_changed_packages
from trialboot.core.packages.transaction import WHOLE, ClockReading

NOW = ClockReading(boot="b", uptime=9.0, time="2026-01-01T00:00:00Z")


def merged(journal, changes, *with_settings):
    return merge_database_diff_into_journal(
        journal,
        WHOLE,
        changes,
        now=NOW,
        alive=frozenset(),
        locked=True,
        with_settings=with_settings,
    )


@pytest.mark.parametrize(
    ("path", "is_setting"),
    [
        (b"/etc/sysctl.conf", True),
        (b"/usr/lib/sysctl.d/50-a.conf", True),
        (b"/lib/udev/rules.d/60-a.rules", True),
        (b"/etc/modprobe.d/a.conf", True),
        (b"/usr/lib/modules-load.d/a.conf", True),
        (b"/lib/udev/rules.d", False),
        (b"/etc/sysctl.d/README.sysctl", False),
        (b"/usr/share/doc/a/etc/sysctl.conf", False),
        (b"/etc/sysctl.conf.example", False),
    ],
)
def test_only_a_file_that_the_system_reads_is_a_setting(path: bytes, is_setting: bool) -> None:
    assert has_setting_file(b"/usr/bin/a\n%b\n/var\n" % path) is is_setting


def test_old_or_new_version_counts_but_no_kernel_does() -> None:
    versions = {"gains": "2", "loses": "1", "long-ago": "0", "linux-modules-6": "2"}
    known = [Package(name=x, architecture="amd64", version=y) for x, y in versions.items()]
    changes = [*map(row, versions), row("plain")]
    assert list_sources_with_settings(changes, known) == ("gains", "loses")


def test_package_with_a_setting_ranks_with_the_vital_ones() -> None:
    upgrade = replace(run(row("curl"), row("libc6"), row("tuned")), with_settings=("tuned",))
    ranked = list_changed_packages((upgrade,), "1", "9").sources
    assert [each.name for each in ranked] == ["tuned", "libc6", "curl"]


def test_each_cycle_of_a_run_adds_its_packages_with_settings() -> None:
    journal = merged(merged((run(),), (row("tuned"),), "tuned"), (row("a"), row("b")), "a")
    assert [each.name for each in keep_vital_changes(journal[0]).changes] == ["a", "tuned"]


def test_vital_packages_survive_in_a_run_that_is_too_large() -> None:
    vital = (row("libc6"), row("tuned-utils", source="tuned"))
    changes = (*(row(f"a{number:04}") for number in range(ROWS)), *vital)
    journal = merged((), changes, "tuned")
    assert keep_vital_changes(journal[0]).changes == vital
    assert merged(journal, changes, "tuned") == journal, "the same changes are added only once"


def test_run_with_unknown_changes_may_have_had_a_vital_one() -> None:
    unread = replace(run(), changes=Unknown("locked"))
    assert keep_vital_changes(unread) == unread
