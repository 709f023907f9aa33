"""Keeps a kernel's HMAC file for FIPS mode. The digest is always the package's own."""

from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from trialboot.core.boot_set import BootSet
from trialboot.core.errors import BootStoreError
from trialboot.core.formats.kernel_command_line import is_fips_enabled
from trialboot.core.status_enums import short_fingerprint
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.host.host import Host
from trialboot.loaders.fips import (
    find_hmac_files,
    missing_hmac_message,
    needs_hmac,
    read_hmac_line_with_kernel_name,
)
from trialboot.writers.boot_store.file_layout import HMAC, KERNEL, kept_modules_path
from trialboot.writers.boot_store.manifest import KeptBootSet


def write_hmac_file(
    host: Host, boot_set: BootSet, sources: tuple[str, str], boot: Path, earlier: str
) -> str:
    """Write the HMAC file to a boot set's folder, and return its SHA-256; empty if none is needed.

    `sources` are the kernel and its module tree. `earlier` is the SHA-256 that the file had if the
    boot set was kept before. Raises `BootStoreError`, `OSError`.
    """
    if not is_fips_enabled(boot_set.command_line):
        return ""
    files = _find_hmac_files(host, boot_set, *sources)
    if not earlier and not needs_hmac(host, boot_set.command_line, files):
        return ""
    for content in filter(None, (read_hmac_line_with_kernel_name(file, KERNEL) for file in files)):
        if earlier in {"", sha256(content).hexdigest()}:
            (boot / HMAC).write_bytes(content)
            return sha256(content).hexdigest()
    why = missing_hmac_message(f"vmlinuz-{boot_set.release}")
    raise BootStoreError(
        f"the boot set {short_fingerprint(boot_set.fingerprint)} would halt in FIPS mode: {why}"
    )


def why_fips_boot_would_halt(host: Host, kept: KeptBootSet) -> str:
    """Return why a boot set kept without its `.hmac` would halt; empty if it would not."""
    boot_set = kept.boot_set
    if kept.hmac or not is_fips_enabled(boot_set.command_line):
        return ""
    files = _find_hmac_files(host, boot_set, "", kept_modules_path(boot_set))
    lacks = needs_hmac(host, boot_set.command_line, files)
    return f"the kept kernel has no {HMAC}, and would halt in FIPS mode" if lacks else ""


def _find_hmac_files(host: Host, boot_set: BootSet, kernel: str, modules: str) -> list[Path]:
    """Return the host's HMAC files for the kernel of a boot set."""
    kernels = [kernel] if kernel else []
    installed = f"/boot/vmlinuz-{boot_set.release}"
    with suppress(OSError):  # its package may be gone
        if file_sha256(host.path(installed)) == boot_set.kernel:
            kernels.insert(0, installed)
    return find_hmac_files(host, kernels, modules)
