"""Keeps a kernel's HMAC file, without which dracut's initrd halts in FIPS mode.

The initrd looks for `.NAME.hmac` next to the kernel that `BOOT_IMAGE=` names (its module `fips`).
That file has a digest and the name of the file to check. The digest is always the package's own.
"""

from contextlib import suppress
from pathlib import Path
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.core.command_line import is_fips
from trialboot.core.errors import VaultError
from trialboot.core.regex import regex
from trialboot.core.sha256 import sha256
from trialboot.core.words import shown
from trialboot.host.door import Host
from trialboot.host.hashes import file_sha256
from trialboot.writers.vault.layout import HMAC, KERNEL, modules_of
from trialboot.writers.vault.manifest import KeptBootSet

_LINE: Final = regex(r"([0-9a-fA-F]{64,128})([ \t]+\S+)?\s*")
"""SUSE's file has the digest alone."""


def keep_hmac(
    host: Host, boot_set: BootSet, sources: tuple[str, str], boot: Path, earlier: str
) -> str:
    """Write the HMAC file to a boot set's folder, and return its SHA-256; empty if none is needed.

    `sources` are the kernel and its module tree. `earlier` is the SHA-256 that the file had if the
    boot set was kept before. Raises `VaultError`, `OSError`.
    """
    if not is_fips(boot_set.command_line):
        return ""
    files = _files(host, boot_set, *sources)
    if not files and not earlier:
        return ""  # the host's own entry has none either, so its initrd does not ask
    for content in filter(None, map(_renamed, files)):
        if earlier in {"", sha256(content)}:
            (boot / HMAC).write_bytes(content)
            return sha256(content)
    raise VaultError(
        f"the boot set {shown(boot_set.fingerprint)} would halt in FIPS mode: this host has no "
        f"intact .vmlinuz-{boot_set.release}.hmac; install that kernel's package again"
    )


def why_it_halts(host: Host, kept: KeptBootSet) -> str:
    """Return why a boot set that an earlier release kept would halt; empty if it would not."""
    boot_set = kept.boot_set
    if kept.hmac or not is_fips(boot_set.command_line):
        return ""
    lacks = _files(host, boot_set, "", modules_of(boot_set))
    return f"the kept kernel has no {HMAC}, and would halt in FIPS mode" if lacks else ""


def _files(host: Host, boot_set: BootSet, kernel: str, modules: str) -> list[Path]:
    """Return the host's HMAC files for the kernel of a boot set."""
    kernels = [host.path(kernel), host.path(kernel).resolve()] if kernel else []
    installed = host.path(f"/boot/vmlinuz-{boot_set.release}")
    with suppress(OSError):  # its package may be gone
        if file_sha256(installed) == boot_set.kernel:
            kernels.insert(0, installed)
    files = [path.with_name(f".{path.name}.hmac") for path in kernels]
    files += [host.path(f"{modules}/{HMAC}")] if modules else []
    return [path for path in files if path.is_file()]


def _renamed(file: Path) -> bytes:
    """Return an HMAC file's content for the kept kernel's name; empty if it is invalid."""
    try:
        found = _LINE.fullmatch(file.read_text("ascii"))
    except (OSError, UnicodeError):
        return b""
    if found is None:
        return b""
    return (f"{found[1]}  {KERNEL}\n" if found[2] else f"{found[1]}\n").encode()
