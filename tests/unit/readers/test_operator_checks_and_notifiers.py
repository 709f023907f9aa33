"""Checks and notifiers of the operator: which there are, and which must not be run."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.unit.privileges import chown
from tests.unit.readers.operator_programs import NOTIFY, REQUIRED, WANTED, operator_program
from trialboot.core.checks.operator_checks import OperatorCheckLevel
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.readers.operator_checks_and_notifiers import (
    list_check_programs,
    list_notifier_programs,
)


def notifiers(root: Path) -> list[tuple[str, str]]:
    return [(found.name, found.refusal) for found in list_notifier_programs(Host(root=root))]


def test_missing_folders_yield_no_checks_or_notifiers(tmp_path: Path) -> None:
    assert list_check_programs(Host(root=tmp_path)) == ()
    assert notifiers(tmp_path) == []


def test_required_checks_are_listed_first_and_sorted_by_name(tmp_path: Path) -> None:
    for name, folder in (("20-b", REQUIRED), ("00-w", WANTED), ("10-a", REQUIRED)):
        operator_program(tmp_path, name, folder)
    operator_program(tmp_path, ".10-a.swp")
    found = list_check_programs(Host(root=tmp_path))
    assert [(check.name, check.level, check.refusal) for check in found] == [
        ("required.d/10-a", OperatorCheckLevel.REQUIRED, ""),
        ("required.d/20-b", OperatorCheckLevel.REQUIRED, ""),
        ("wanted.d/00-w", OperatorCheckLevel.WANTED, ""),
    ]


def test_executable_files_are_listed_as_notifiers_sorted_by_name(tmp_path: Path) -> None:
    for name in ("20-b", "10-a", ".10-a.swp"):
        operator_program(tmp_path, name, NOTIFY)
    operator_program(tmp_path, "10-a.conf", NOTIFY, mode=0o600)
    (tmp_path / "etc/trialboot/notify.d/sub").mkdir()
    (tmp_path / "etc/trialboot/notify.d/15-gone").symlink_to("nowhere")
    assert notifiers(tmp_path) == [("10-a", ""), ("20-b", "")]
    (tmp_path / "etc").chmod(0o777)
    assert notifiers(tmp_path)[0] == ("10-a", "users other than root can change /etc")


def _link_to_a_foreign_file(place: Path) -> None:
    target = place.parents[4] / "elsewhere"
    target.touch()
    target.chmod(0o777)
    place.symlink_to(target)


@pytest.mark.parametrize(
    ("make", "refusal"),
    [
        (lambda it: it.symlink_to("nowhere"), "it cannot be examined: No such file or directory"),
        (
            lambda it: it.symlink_to("10-a"),
            "it cannot be examined: Too many levels of symbolic links",
        ),
        (Path.mkdir, "it is not a file"),
        (os.mkfifo, "it is not a file"),
        (_link_to_a_foreign_file, "users other than root can change /elsewhere"),
    ],
)
def test_check_is_rejected_unless_it_is_a_trusted_regular_file(
    tmp_path: Path, make: Callable[[Path], object], refusal: str
) -> None:
    place = operator_program(tmp_path, "10-a")
    place.unlink()
    make(place)
    (found,) = list_check_programs(Host(root=tmp_path))
    assert (found.name, found.refusal) == ("required.d/10-a", refusal)


@pytest.mark.parametrize(
    ("change", "refusal"),
    [
        (lambda it: it.chmod(0o644), "it is not executable"),
        (lambda it: it.chmod(0o757), "users other than root can change it"),
        (lambda it: chown(it, 4711, 0), "users other than root can change it"),
        (
            lambda it: it.parent.chmod(0o777),
            "users other than root can change /etc/trialboot/checks.d/required.d",
        ),
        (lambda it: it.parents[2].chmod(0o777), "users other than root can change /etc/trialboot"),
        (
            lambda it: it.write_bytes(b"\xef\xbb\xbf#!/bin/sh\r\n"),
            "it begins with a byte-order mark and has Windows line endings: ",
        ),
    ],
)
def test_insecure_or_unrunnable_check_is_rejected_with_reason(
    tmp_path: Path, change: Callable[[Path], object], refusal: str
) -> None:
    change(operator_program(tmp_path, "10-a"))
    (found,) = list_check_programs(Host(root=tmp_path))
    assert found.refusal.startswith(refusal)


@pytest.mark.parametrize(
    ("folder", "read"), [(WANTED, list_check_programs), (NOTIFY, list_notifier_programs)]
)
def test_file_in_place_of_program_folder_raises_error(
    tmp_path: Path, folder: str, read: Callable[[Host], object]
) -> None:
    operator_program(tmp_path, folder.rpartition("/")[2], folder.rpartition("/")[0])
    with pytest.raises(HostError, match=rf"^/etc/trialboot/{folder}: Not a directory$"):
        read(Host(root=tmp_path))


def test_unprintable_bytes_in_check_name_are_sanitized(tmp_path: Path) -> None:
    path = operator_program(tmp_path, os.fsdecode(b"a\xff\x1b\n"))
    (found,) = list_check_programs(Host(root=tmp_path))
    assert (found.path, found.name) == (path, r"required.d/a\xff??")
