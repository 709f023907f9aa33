"""Hashes short texts without OpenSSL, whose library takes 0.5 MiB of the daemon's memory.

The module `random` of the standard library avoids `hashlib` for the same reason.
"""

from contextlib import suppress
from importlib import import_module
from types import ModuleType
from typing import Final


def _import_sha256_module() -> ModuleType:
    """Return Python's own implementation, or `hashlib` where a distribution has not built it."""
    for name in ("_sha2", "_sha256"):  # since Python 3.12, and before
        with suppress(ImportError):
            return import_module(name)
    return import_module("hashlib")


_MODULE: Final = _import_sha256_module()


def sha256(raw: bytes) -> str:
    """Return the SHA-256 of some bytes, in hex."""
    return str(_MODULE.sha256(raw).hexdigest())
