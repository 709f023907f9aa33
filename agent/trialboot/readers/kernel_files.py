"""Reads a kernel's files: its version banner, and the build options that CNIs need."""

import mmap
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import BinaryIO, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats import kernel_image
from trialboot.core.update.kernel_config import parse_relevant_kernel_options
from trialboot.host.file_systems.hashes import Cache
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit
from trialboot.host.host import Host
from trialboot.host.kernel.kmod import unpack_gzip, unpack_xz, unpack_zstd

_MAX_KERNEL: Final = 256 << 20
"""The maximum size of an unpacked kernel, in bytes; Ubuntu's for arm64 has 70 MiB."""
_MAX_CONFIG: Final = 4 << 20
"""The maximum size of a configuration, in bytes; a distribution's has about 300 KB."""
_UNPACKERS: Final[Mapping[str, Callable[[bytes], memoryview]]] = {
    "gzip": partial(unpack_gzip, most=_MAX_KERNEL),
    "xzkern": partial(unpack_xz, most=_MAX_KERNEL),
    "zstd": partial(unpack_zstd, most=_MAX_KERNEL),
    "zstd22": partial(unpack_zstd, most=_MAX_KERNEL),
}


def read_version_banner(image: Path, offset: int, content: str, cache: Cache) -> str | Unknown:
    """Return the version banner of the kernel at this offset of a file.

    `content` is the hash of the kernel. A banner that needs a search is cached by this hash.
    """
    try:
        with image.open("rb") as file:
            file.seek(offset)
            offset += kernel_image.find_kernel_offset(file.read(kernel_image.HEAD))
            file.seek(offset)
            head = file.read(kernel_image.HEAD)
            packed = kernel_image.find_compressed_kernel(head)
            if packed is None and not kernel_image.is_uncompressed_kernel(head):
                return kernel_image.parse_x86_version_banner(head)
            key = f"banner:{content}"
            if key not in cache:
                banner = _search_for_version_banner(file, offset, packed)
                if isinstance(banner, Unknown):
                    return banner
                cache[key] = banner
            return cache[key]
    except OSError as error:
        return Unknown(f"{image}: {error.strerror}")


def _search_for_version_banner(
    file: BinaryIO, offset: int, packed: kernel_image.CompressedKernel | None
) -> str | Unknown:
    if packed is None:
        with (
            mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as whole,
            memoryview(whole) as view,
            view[offset:] as image,
        ):
            return kernel_image.find_version_banner(image)
    unpack = _UNPACKERS.get(packed.form)
    if unpack is None:
        return Unknown(f"the kernel image is packed by {packed.form}, which is not read yet")
    file.seek(offset + packed.offset)
    try:
        return kernel_image.find_version_banner(
            unpack(file.read(_MAX_KERNEL if packed.size is None else packed.size))
        )
    except HostError as error:
        return Unknown(f"the kernel image: {error}")


def read_kernel_config_options(host: Host, release: str) -> tuple[tuple[str, str], ...] | Unknown:
    """Read the options that `core.update.kernel_config` names: (name, value), sorted.

    An option that the configuration does not name is left out. The kernel package installs the
    file: in /boot on Debian, Ubuntu and Fedora, and also next to the modules on Fedora and where
    dracut's layout is used.
    """
    if not release or "/" in release or "\0" in release:
        return Unknown(f"{release!r} is not a kernel release")
    places = (
        f"/boot/config-{release}",
        f"/usr/lib/modules/{release}/config",
        f"/lib/modules/{release}/config",
    )
    try:
        place = next((place for place in places if host.path(place).is_file()), None)
        if place is None:
            return Unknown(f"{places[0]}: no configuration of this kernel is there")
        raw = read_with_size_limit(host.path(place), _MAX_CONFIG)
    except OSError as error:
        return Unknown(f"configuration of kernel {release}: {error.strerror}")
    return tuple(sorted(parse_relevant_kernel_options(raw.decode(errors="replace")).items()))
