"""The SHA-256 of Python itself is that of OpenSSL, and is not needed."""

import hashlib
import sys

import pytest

from trialboot.core import sha256

TEXT = b"kernel\0initrd"


def test_digest_matches_hashlib() -> None:
    assert sha256.sha256(TEXT) == hashlib.sha256(TEXT).hexdigest()


def test_hashlib_is_used_when_builtin_sha256_module_is_missing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name in ("_sha2", "_sha256"):
        monkeypatch.setitem(sys.modules, name, None)
    assert sha256._import_sha256_module() is hashlib
