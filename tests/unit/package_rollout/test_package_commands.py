"""The commands that put packages back and hold them, and when there is none."""

import pytest

from tests.unit.core.packages.changed_packages import row
from trialboot.core.packages.package_changes import group_by_source
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.package_rollout.repair.package_commands import (
    MAX_UNDONE,
    build_hold_command,
    build_source_hold_command,
    build_undo_command,
    why_no_undo_command,
)
from trialboot.package_rollout.suspect_packages import ChangedPackages

APT = "apt-get install --allow-downgrades --no-remove"


def changed(likely, others=(), why=""):
    return ChangedPackages(
        likely=group_by_source(likely), others=group_by_source(others), why_incomplete=why
    )


@pytest.mark.parametrize(
    ("rows", "undo", "hold"),
    [
        ([], "", ""),
        (
            [row("passwd", "1:4~9"), row("libc6-dev")],
            f"{APT} 'passwd=1:4~9' libc6-dev=1",
            "apt-mark hold passwd libc6-dev",
        ),
        (
            [row("passwd", "4:1-1", "4:2-1", each) for each in ("x86_64", "i686")],
            "dnf install passwd-4:1-1.x86_64 passwd-4:1-1.i686",
            "dnf versionlock add passwd",
        ),
        (
            [row("a"), row("a", architecture="i386"), row("b", architecture="all")],
            f"{APT} a:amd64=1 a:i386=1 b=1",
            "apt-mark hold a:amd64 a:i386 b",
        ),
        ([row("a", architecture="i386")], f"{APT} a:i386=1", "apt-mark hold a:i386"),
    ],
)
def test_commands_name_each_package_and_are_not_masked(rows, undo, hold):
    assert mask_secrets(build_undo_command(changed(rows))) == undo
    assert mask_secrets(build_hold_command(changed(rows))) == hold
    assert not why_no_undo_command(changed(rows))


def test_all_packages_are_put_back_but_only_likely_ones_are_held():
    others = [row(f"p{n}") for n in range(MAX_UNDONE - 1)]
    found = changed([row("runc")], others)
    assert build_undo_command(found).count("=1") == MAX_UNDONE
    assert build_hold_command(found) == "apt-mark hold runc"


@pytest.mark.parametrize(
    ("others", "gap", "why"),
    [
        ([row("systemd-dev", "")], "", "systemd-dev was newly installed"),
        ([row("libssl3", "1", ""), row("libssl3t64", "")], "", "libssl3 was removed"),
        ([row("linux-image-nvidia")], "", "linux-image-nvidia belongs to a kernel"),
        ([], "unread", "the list of changes is incomplete"),
        ([row(f"p{n}") for n in range(MAX_UNDONE)], "", "more than 50 packages have changed"),
    ],
)
def test_there_is_no_command_unless_plain_downgrades_restore_everything(others, gap, why):
    found = changed([row("systemd")], others, gap)
    assert (build_undo_command(found), why_no_undo_command(found)) == ("", why)


def test_new_and_removed_packages_are_not_held():
    assert not build_hold_command(changed([row("firewalld", ""), row("ufw", "1", "")]))


@pytest.mark.parametrize(
    ("architecture", "hold"),
    [
        ("amd64", "apt-mark hold '?installed?source-package(^a[.]io$)'"),
        ("x86_64", "dnf versionlock add liba"),
    ],
)
def test_hold_for_all_nodes_names_the_source_where_it_can(architecture, hold):
    sources = group_by_source([row("liba", architecture=architecture, source="a.io")])
    assert build_source_hold_command(sources) == hold
