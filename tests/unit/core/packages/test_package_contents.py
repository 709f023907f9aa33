"""What a package's files say of it. One with a setting is as vital as the runtime."""

from dataclasses import replace

import pytest

from tests.unit.core.packages.changed_packages import row, run
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.moment import Moment
from trialboot.core.packages.package_contents import (
    PackageContents,
    list_shipped_services,
    list_sources_with_settings,
    parse_package_contents,
)
from trialboot.core.packages.package_run_journal import ROWS, merge_database_diff_into_journal
from trialboot.core.packages.transaction import WHOLE
from trialboot.package_rollout.suspect_packages import keep_vital_changes, list_changed_packages

NOW = Moment(boot="b", uptime=9.0, at="2026-01-01T00:00:00Z")


def package(name, version="2", source=""):
    return Package(name=name, architecture="amd64", version=version, source=source)


def ships(path: bytes) -> PackageContents:
    found = parse_package_contents(package("a"), [b"/usr/bin/a\n%b\n/var\n" % path, b"/b\n"])
    return found or PackageContents(package=package("a"))


def merged(journal, changes, *with_settings):
    return merge_database_diff_into_journal(
        journal,
        WHOLE,
        changes,
        now=NOW,
        alive=frozenset(),
        locked=True,
        contents=[
            PackageContents(package=package(x, source=x.partition("-")[0]), has_settings=True)
            for x in with_settings
        ],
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
    assert ships(path).has_settings is is_setting


@pytest.mark.parametrize(
    ("path", "is_hook"),
    [
        (b"/usr/share/initramfs-tools/hooks/iscsi", True),
        (b"/usr/share/initramfs-tools/scripts/local-top/iscsi", True),
        (b"/usr/share/initramfs-tools/conf-hooks.d/busybox", True),
        (b"/usr/share/initramfs-tools/modules.d/a", True),
        (b"/etc/initramfs-tools/conf.d/a", True),
        (b"/usr/lib/dracut/modules.d/90zfs/module-setup.sh", True),
        (b"/usr/lib/dracut/dracut.conf.d/a.conf", True),
        (b"/etc/dracut.conf.d/a.conf", True),
        (b"/usr/sbin/mdadm", True),
        (b"/usr/sbin/mdadm-report", False),
        (b"/usr/share/initramfs-tools/hooks", False),
        (b"/usr/share/initramfs-tools/scripts/local-top", False),
        (b"/usr/share/doc/a/usr/share/initramfs-tools/hooks/a", False),
    ],
)
def test_only_a_file_that_a_builder_of_initrds_uses_is_a_hook(path: bytes, is_hook: bool) -> None:
    assert ships(path).has_initrd_hook is is_hook


@pytest.mark.parametrize(
    ("path", "services"),
    [
        (b"/lib/systemd/system/ssh.service", ("ssh.service",)),
        (b"/usr/lib/systemd/system/postfix@.service", ("postfix@.service",)),
        (b"/etc/init.d/old", ("old.service",)),
        (b"/lib/systemd/system/multi-user.target.wants/dbus.service", ()),
        (b"/lib/systemd/system/ssh.service.d/a.conf", ()),
        (b"/usr/lib/systemd/user/a.service", ()),
    ],
)
def test_unit_file_or_init_script_is_a_service(path: bytes, services: tuple[str, ...]) -> None:
    assert ships(path).services == services


def test_service_belongs_to_each_package_of_its_source() -> None:
    contents = [
        PackageContents(
            package=package("nginx-common", "1", "nginx"), services=("nginx.service",)
        ),
        PackageContents(package=package("cron"), services=("cron.service",)),
    ]
    assert list_shipped_services([row("nginx")], contents) == (("nginx.service", "nginx"),)


def test_old_or_new_version_counts_but_no_kernel_does() -> None:
    versions = {"gains": "2", "loses": "1", "long-ago": "0", "linux-modules-6": "2"}
    known = [
        PackageContents(package=package(x, y), has_settings=True) for x, y in versions.items()
    ]
    changes = [*map(row, versions), row("plain")]
    assert list_sources_with_settings(changes, known) == ("gains", "loses")


def test_package_with_a_setting_ranks_with_the_vital_ones() -> None:
    upgrade = replace(run(row("curl"), row("libc6"), row("tuned")), with_settings=("tuned",))
    ranked = list_changed_packages((upgrade,)).sources
    assert [each.name for each in ranked] == ["tuned", "libc6", "curl"]


def test_each_cycle_of_a_run_adds_its_packages_with_settings() -> None:
    journal = merged(merged((run(),), (row("tuned"),), "tuned"), (row("a"), row("b")), "a")
    assert [each.name for each in keep_vital_changes(journal[0]).changes] == ["a", "tuned"]


def test_vital_packages_survive_in_a_run_that_is_too_large() -> None:
    vital = (row("libc6"), row("tuned-utils", source="tuned"))
    changes = (*(row(f"a{number:04}") for number in range(ROWS)), *vital)
    journal = merged((), changes, "tuned-utils")
    assert keep_vital_changes(journal[0]).changes == vital
    assert merged(journal, changes, "tuned-utils") == journal, (
        "the same changes are added only once"
    )


def test_run_with_unknown_changes_may_have_had_a_vital_one() -> None:
    unread = replace(run(), changes=Unknown("locked"))
    assert keep_vital_changes(unread) == unread
