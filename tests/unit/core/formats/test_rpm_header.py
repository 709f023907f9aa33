"""Headers of rpm packages, whole and damaged."""

import struct

import pytest

from tests.unit.core.formats.rpm_headers import (
    ARCHITECTURE,
    EPOCH,
    KERNEL,
    NAME,
    RELEASE,
    STRING,
    VERSION,
    Entry,
    header,
    list_files,
    with_entry,
)
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.formats.rpm_header import parse_file_paths, parse_header

INT32 = 4


def test_name_version_and_architecture_are_parsed() -> None:
    assert parse_header(header(*KERNEL)) == Package(
        name="kernel-core", version="6.12.0-55.el10", architecture="x86_64"
    )


@pytest.mark.parametrize(
    ("epoch", "version"), [(0, "6.12.0-55.el10"), (2, "2:6.12.0-55.el10"), (2**32 - 1, None)]
)
def test_version_includes_epoch_only_if_nonzero(epoch: int, version: str | None) -> None:
    found = parse_header(with_entry((EPOCH, INT32, 1, struct.pack(">I", epoch))))
    assert found.version == (version or "4294967295:6.12.0-55.el10")


def test_source_package_is_taken_from_the_name_of_its_file() -> None:
    found = parse_header(with_entry((1044, STRING, 1, b"util-linux-2.40-1.fc42.src.rpm\0")))
    assert (found.source, found.source_version) == ("util-linux", "2.40-1.fc42")


def test_header_without_architecture_is_accepted() -> None:
    key = parse_header(header(*(entry for entry in KERNEL if entry[0] != ARCHITECTURE)))
    assert key.architecture == ""


@pytest.mark.parametrize("tag", [NAME, VERSION, RELEASE])
def test_header_without_name_version_or_release_gives_unknown(tag: int) -> None:
    without = header(*(entry for entry in KERNEL if entry[0] != tag))
    assert parse_header(without) == Unknown("an rpm header has no name, version or release")
    assert parse_header(with_entry((tag, STRING, 1, b"\0"))) == Unknown(
        "an rpm header has no name, version or release"
    )


@pytest.mark.parametrize(
    "entry",
    [
        (NAME, STRING, 2, b"a\0b\0"),
        (NAME, STRING, 0, b"a\0"),
        (NAME, 9, 1, b"a\0"),
        (NAME, STRING, 1, b"no end"),
        (NAME, STRING, 1, b"a" * 2000 + b"\0"),
        (EPOCH, INT32, 1, b"\0\0"),
    ],
)
def test_malformed_tag_entry_gives_unknown(entry: Entry) -> None:
    tag = entry[0]
    assert parse_header(with_entry(entry)) == Unknown(f"an rpm header's tag {tag} cannot be read")


@pytest.mark.parametrize(
    "raw",
    [
        b"",
        b"\0" * 7,
        b"\xff" * 64,
        header(*KERNEL)[:-1],
        header(*KERNEL, length=1 << 31),
        header(*KERNEL, count=1 << 16) + b"\0" * (1 << 21),
    ],
)
def test_truncated_or_oversized_header_gives_unknown(raw: bytes) -> None:
    assert isinstance(parse_header(raw), Unknown)


def test_invalid_utf8_becomes_replacement_character() -> None:
    found = parse_header(with_entry((NAME, STRING, 1, b"caf\xe9\0")))
    assert found.name == "caf\N{REPLACEMENT CHARACTER}"


def test_each_file_is_joined_with_its_folder_if_that_exists() -> None:
    files = list_files([b"/etc/", b"/usr/bin/"], {b"a": 1, b"b.conf": 0, b"lost": 2})
    assert parse_file_paths(header(*files, *KERNEL)) == [b"/usr/bin/a", b"/etc/b.conf"]


@pytest.mark.parametrize("raw", [header(*KERNEL), b"cut"], ids=["metapackage", "damaged"])
def test_header_without_a_list_of_files_has_no_paths(raw: bytes) -> None:
    assert parse_file_paths(raw) == []
