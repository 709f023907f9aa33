"""Stores copies of compiled eBPF objects. The name of each file is its SHA-256."""

import hashlib
from collections.abc import Collection
from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import StoreError
from trialboot.features.load_test.rules.result import KeptObjectsManifest
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host
from trialboot.host.records import Record

FOLDER: Final = f"{STATE}/objects"
MANIFEST: Final = Record(f"{STATE}/objects.json", KeptObjectsManifest)
"""The kept objects, and their results on the kernel that they were tried on."""


def store_object(host: Host, content: bytes) -> str:
    """Store an object, and return its SHA-256. Raises `StoreError`."""
    digest = hashlib.sha256(content).hexdigest()
    path = host.path(FOLDER) / digest
    with reraise_oserror_as(StoreError, f"{FOLDER}/{digest} cannot be written"):
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        if read_stored_object(host, digest) != content:
            write_durably(path, content)
    return digest


def read_stored_object(host: Host, digest: str) -> bytes | Unknown:
    """Return the stored object with this SHA-256, after checking it."""
    try:
        content = (host.path(FOLDER) / digest).read_bytes()
    except OSError as error:
        return Unknown(f"its copy cannot be read: {error.strerror}")
    if hashlib.sha256(content).hexdigest() != digest:
        return Unknown("its copy is damaged")
    return content


def delete_objects_except(host: Host, digests: Collection[str]) -> None:
    """Delete all copies but these. The next call deletes what cannot be deleted now."""
    with suppress(OSError):
        for path in host.path(FOLDER).iterdir():
            if path.name not in digests:
                path.unlink(missing_ok=True)
