"""Provides SHA-256 for names and lists, without OpenSSL.

`hashlib` loads OpenSSL, which would cost the daemon up to a MiB and a half. It is faster, so files
are hashed with it.
"""

import sys
from typing import TYPE_CHECKING

__all__ = ["sha256"]

if TYPE_CHECKING:
    from hashlib import sha256
else:
    try:
        if sys.version_info >= (3, 12):  # pragma: no cover
            from _sha2 import sha256
        else:
            from _sha256 import sha256
    except ImportError:  # pragma: no cover  a Python without hashes of its own, as on RHEL
        from hashlib import sha256
