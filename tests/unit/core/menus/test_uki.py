"""Unified kernel images: the sections of a PE file, and what is refused."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.answers import known, why_not
from tests.unit.boot_hosts import image_parts
from trialboot.core.architecture import X86_64
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.uki import (
    ImageSection,
    UnifiedImage,
    parse_sections,
    parse_unified_image,
)

LINUX = {".linux": ImageSection(1024, 6)}
OS_RELEASE = b'PRETTY_NAME="Debian 13"\nID=debian\nVERSION_ID="13"\nEMPTY=\n# NAME=x\n'


def sections(raw):
    return known(parse_sections(raw, len(raw), X86_64))


def refused(raw, size=None):
    found = parse_sections(raw, len(raw) if size is None else size, X86_64)
    assert isinstance(found, Unknown), found
    return found.why


def image(**texts):
    given_texts = {"command_line": b"", "os_release": OS_RELEASE, "uname": b"", **texts}
    return parse_unified_image(LINUX, **given_texts)


def why(**texts):
    found = image(**texts)
    assert isinstance(found, Unknown), found
    return found.why


def test_uki_sections_are_found_by_name():
    raw = image_parts(text=b"code", linux=b"kernel", initrd=b"i" * 600, cmdline=b"ro")
    found = sections(raw)
    assert set(found) == {".linux", ".initrd", ".cmdline"}
    place = found[".initrd"]
    assert raw[place.offset : place.offset + place.size] == b"i" * 600


def test_cmdline_and_metadata_are_parsed_from_uki_sections():
    found = image(
        command_line=b" root=UUID=a ro\n\0\0", os_release=OS_RELEASE, uname=b"6.12.1-amd64"
    )
    assert found == UnifiedImage(
        linux=LINUX[".linux"],
        initrd=None,
        command_line="root=UUID=a ro",
        release="6.12.1-amd64",
        title="Debian 13",
        version="13",
        sort_key="debian",
    )


def test_linux_and_initrd_sections_are_listed_as_files_of_uki():
    raw = image_parts(linux=b"kernel", initrd=b"initrd", cmdline=b"ro")
    parts = sections(raw)
    found = known(parse_unified_image(parts, b"ro", OS_RELEASE, b""))
    assert found.files == {"linux": parts[".linux"], "initrd": parts[".initrd"]}


def test_image_id_and_image_version_override_id_and_version_in_os_release():
    told = b"IMAGE_ID='img'\nID=debian\nIMAGE_VERSION=9\nVERSION=1\n"
    found = known(image(os_release=told))
    assert (found.title, found.version, found.sort_key) == ("img", "9", "img")


@pytest.mark.parametrize(
    ("texts", "because"),
    [
        ({"command_line": b"a\x01b"}, "control characters"),
        ({"command_line": b"a\nb"}, "control characters"),
        ({"command_line": b"\xff"}, "not UTF-8"),
        ({"uname": b"\xff"}, "not UTF-8"),
        ({"uname": b"../x"}, "not a kernel release"),
        ({"os_release": b"\xff"}, ".osrel is not UTF-8"),
    ],
)
def test_malformed_text_sections_are_rejected(texts, because):
    assert because in why(**texts)


@pytest.mark.parametrize(
    ("name", "because"),
    [("profile", "profiles"), ("ucode", "microcode"), ("dtb", "device tree"), ("pcrsig", "TPM")],
)
def test_unsupported_boot_relevant_sections_are_rejected(name, because):
    raw = image_parts(linux=b"kernel", **{name: b"x"})
    assert because in why_not(parse_unified_image(sections(raw), b"", OS_RELEASE, b""))


def test_image_without_kernel_is_rejected():
    assert why_not(parse_unified_image({}, b"", OS_RELEASE, b"")) == "it holds no kernel"


@pytest.mark.parametrize("told", [b"", b"VERSION_ID=13\n", b"NAME=\n"])
def test_image_without_os_name_is_omitted_from_menu(told):
    assert image(os_release=told) is None


RAW = image_parts(linux=b"kernel")


@pytest.mark.parametrize(
    "raw",
    [
        b"",
        b"MZ",
        RAW[:0x44],
        RAW.replace(b"MZ", b"ZM", 1),
        RAW.replace(b"PE\0\0\x64\x86", b"PE\0\0\x64\xaa"),  # another architecture
        RAW[: RAW.index(b".linux") + 20],
        RAW.replace(b"\x64\x86\x01\0", b"\x64\x86\0\0"),
        RAW.replace(b"\x64\x86\x01\0", b"\x64\x86\x61\0"),
    ],
)
def test_invalid_or_foreign_architecture_pe_file_has_no_sections(raw):
    assert sections(raw) == {}


@pytest.mark.parametrize(
    ("raw", "because"),
    [
        (RAW[:1024], "is outside the file"),
        (image_parts(linux=b""), "is outside the file"),
        (
            image_parts(linux=b"a", linu2=b"b").replace(b".linu2", b".linux"),
            "two sections .linux",
        ),
        (RAW.replace(b".linux\0\0\x06\0\0\0", b".linux\0\0\x01\x02\0\0"), "is outside the file"),
    ],
)
def test_corrupt_pe_file_is_rejected_with_reason(raw, because):
    assert because in refused(raw)


@given(st.binary(max_size=300) | st.binary(max_size=200).map(lambda tail: RAW[:0x80] + tail))
def test_arbitrary_bytes_never_yield_section_outside_file(raw):
    found = parse_sections(raw, len(raw), X86_64)
    if isinstance(found, dict):
        assert all(s.offset + s.size <= len(raw) for s in found.values())


@given(st.integers(0, len(RAW) - 1), st.integers(0, 255))
def test_single_byte_corruption_parses_without_exception(at, value):
    raw = RAW[:at] + bytes([value]) + RAW[at + 1 :]
    found = parse_sections(raw, len(raw), X86_64)
    if isinstance(found, dict):
        assert isinstance(parse_unified_image(found, b"", OS_RELEASE, b""), UnifiedImage | Unknown)


@given(st.binary(max_size=60), st.binary(max_size=60), st.binary(max_size=30))
def test_arbitrary_text_sections_parse_without_exception(line, told, uname):
    found = image(command_line=line, os_release=told, uname=uname)
    if isinstance(found, UnifiedImage):
        assert found.command_line == found.command_line.strip()
