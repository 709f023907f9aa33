"""Parses unified kernel images: PE files with sections for kernel, initrd and command line.

systemd-boot hides other files in its folder, and images without a name in `.osrel`.

UAPI.5, https://uapi-group.org/specifications/specs/unified_kernel_image/. An image with a section
that may change the boot and is not read here is Unknown.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from trialboot.core.architecture import Architecture
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.pe import SectionHeader, parse_headers
from trialboot.core.formats.quoted_values import strip_quotes

TEXT_LIMIT: Final = 64 * 1024
"""The maximum size of a text section, in bytes."""

_MAX_SECTIONS: Final = 96
"""The Windows loader's limit («COFF File Header»); ukify creates about fifteen."""
_SUPPORTED: Final = frozenset({".linux", ".initrd", ".cmdline", ".osrel", ".uname"})
_UNSUPPORTED: Final[Mapping[str, str]] = {
    ".profile": "several profiles in one image are not read yet",
    ".ucode": "microcode in a section of its own is not read yet",
    ".dtb": "a device tree is not read",
    ".pcrsig": "what it signs for a TPM would not fit a kept copy of its parts",
}
"""Sections that change the boot, and why an image with such a section is refused."""
_CONTROL: Final = re.compile(r"[\x00-\x1f\x7f]")
_RELEASE: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9.+~_-]{0,63}", re.ASCII)
_OS_KEY: Final = re.compile(r"[A-Z0-9_]+", re.ASCII)
_BLANKS: Final = " \t\v\f"


class ImageSection(NamedTuple):
    """The location of a part of the image in its file, in bytes."""

    offset: int
    size: int


@dataclass(frozen=True, slots=True, kw_only=True)
class UnifiedImage:
    """The parts of an image that are booted, and systemd-boot's title and sort keys for it."""

    linux: ImageSection
    initrd: ImageSection | None
    """None if the image has no initrd."""
    command_line: str
    release: str = ""
    """The text of `.uname`; empty without that section."""
    title: str = ""
    version: str = ""
    sort_key: str = ""

    @property
    def files(self) -> dict[str, ImageSection]:
        """The sections that boot, by name: the kernel, then the initrd if there is one."""
        return {"linux": self.linux} | ({"initrd": self.initrd} if self.initrd else {})


@dataclass(frozen=True, slots=True, kw_only=True)
class ImageFile:
    """One file in `EFI/Linux`."""

    name: str
    folder: str
    """The mount point of its file system."""
    image: UnifiedImage | Unknown


_PARTS: Final = _SUPPORTED | _UNSUPPORTED.keys()


def parse_sections(
    head: bytes, size: int, architecture: Architecture, names: Collection[str] = _PARTS
) -> dict[str, ImageSection] | Unknown:
    """Return the sections of a PE file of `size` bytes that have one of these names.

    `head` holds its first bytes, up to `pe.HEAD`. A file that the firmware of this machine would
    not start has no sections.
    """
    headers = parse_headers(head)
    if headers is None or headers.machine != architecture.pe:
        return {}
    is_whole = 0 < headers.count <= _MAX_SECTIONS and len(headers.rows) == headers.count
    return _collect_sections(headers.rows, size, names) if is_whole else {}


def parse_unified_image(
    sections: Mapping[str, ImageSection], command_line: bytes, os_release: bytes, uname: bytes
) -> UnifiedImage | Unknown | None:
    """Return what an image boots, from its sections and the content of three of them.

    None if systemd-boot does not show it.
    """
    names = _parse_os_release(os_release)
    if isinstance(names, Unknown):
        return names
    title = _value_of_first_present_key(names, "PRETTY_NAME", "IMAGE_ID", "NAME", "ID")
    if not title:
        return None
    unsupported = next((why for name, why in _UNSUPPORTED.items() if name in sections), "")
    if unsupported or ".linux" not in sections:
        return Unknown(unsupported or "it holds no kernel")
    line, release = _decode_text_section(command_line), _decode_text_section(uname)
    for part in (line, release):
        if isinstance(part, Unknown):
            return part
    if release and not _RELEASE.fullmatch(str(release)):
        return Unknown("its .uname is not a kernel release")
    return UnifiedImage(
        linux=sections[".linux"],
        initrd=sections.get(".initrd"),
        command_line=str(line),
        release=str(release),
        title=title,
        version=_value_of_first_present_key(
            names, "IMAGE_VERSION", "VERSION", "VERSION_ID", "BUILD_ID"
        ),
        sort_key=_value_of_first_present_key(names, "IMAGE_ID", "ID"),
    )


def _collect_sections(
    rows: Sequence[SectionHeader], size: int, names: Collection[str]
) -> dict[str, ImageSection] | Unknown:
    sections: dict[str, ImageSection] = {}
    for name, memory, offset, raw in rows:
        if name not in names:
            continue
        if name in sections:
            return Unknown(f"it has two sections {name}")
        # systemd-stub uses the size in memory: the section in the file may be larger, not smaller.
        if not 0 < memory <= raw or offset + raw > size:
            return Unknown(f"its section {name} is outside the file")
        sections[name] = ImageSection(offset, memory)
    return sections


def _decode_text_section(raw: bytes) -> str | Unknown:
    """Decode a line of text as systemd-stub does: up to a NUL, without blanks around it."""
    try:
        text = raw.partition(b"\0")[0].decode("utf-8").strip()
    except UnicodeDecodeError:
        return Unknown("a text in it is not UTF-8")
    return Unknown("a text in it has control characters") if _CONTROL.search(text) else text


def _parse_os_release(raw: bytes) -> dict[str, str] | Unknown:
    """Parse os-release as systemd-boot does (`line_get_key_value`): without a shell's escapes."""
    try:
        text = raw.partition(b"\0")[0].decode("utf-8")
    except UnicodeDecodeError:
        return Unknown("its .osrel is not UTF-8")
    values = {}
    for line in re.split(r"[\r\n]", text):
        key, _, value = line.strip(_BLANKS).partition("=")
        if value and _OS_KEY.fullmatch(key):
            values[key] = strip_quotes(value)
    return values


def _value_of_first_present_key(values: Mapping[str, str], *names: str) -> str:
    """Return the first value that is set (`bootspec_pick_name_version_sort_key`)."""
    return next((values[name] for name in names if name in values), "")
