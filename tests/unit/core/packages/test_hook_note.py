"""Who leads a package run, and the name that people know its manager by."""

import pytest

from trialboot.core.packages.hook_note import (
    HookNote,
    PackageManagerProcess,
    find_package_manager_process,
    package_manager_name,
)


def note(event: str, *ancestors: PackageManagerProcess) -> HookNote:
    return HookNote(event=event, boot="boot", whole=True, chain=ancestors)


@pytest.mark.parametrize(
    ("told", "leader"),
    [
        ("3:sh 2:apt-get 1:apt-get 9:sudo 8:bash", (1, "apt-get")),
        ("3:sh 2:dpkg 1:unattended-upgr 9:apt.systemd.dai", (1, "unattended-upgr")),
        ("3:sh 2:python3 1:python3 9:sh 8:python3", (1, "python3")),
        ("3:dash 2:own-updater 1:cron", (2, "own-updater")),
        ("3:sh 2:bash", (0, "")),
        ("", (0, "")),
    ],
)
def test_leader_process_is_outermost_package_manager_or_first_non_shell_ancestor(
    told: str, leader: tuple[int, str]
) -> None:
    ancestors = tuple(
        PackageManagerProcess(pid=int(pid), name=name)
        for pid, _, name in (each.partition(":") for each in told.split())
    )
    found = find_package_manager_process(note("begin", *ancestors))
    assert (found.pid, found.name) == leader


@pytest.mark.parametrize(
    ("event", "name", "manager"),
    [
        ("begin", "apt-get", "apt"),
        ("begin", "unattended-upgr", "unattended-upgrades"),
        ("begin", "packagekitd", "PackageKit"),
        ("begin", "own-updater", "own-updater"),
        ("begin", "sh", "apt"),
        ("dpkg-begin", "sh", "dpkg"),
    ],
)
def test_process_name_is_mapped_to_package_manager_name(
    event: str, name: str, manager: str
) -> None:
    assert package_manager_name(note(event, PackageManagerProcess(pid=5, name=name))) == manager
