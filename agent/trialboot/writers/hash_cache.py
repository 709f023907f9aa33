"""Stores the hashes of files between processes. Without them, files are hashed again."""

import json
from itertools import islice
from typing import Final

from trialboot.core.errors import StoreError
from trialboot.host.file_systems.hashes import Cache, Links
from trialboot.host.files import lock_for_update, reraise_oserror_as, write_durably
from trialboot.host.host import Host

MAX_HASHES: Final = 40_000
"""Twice the files of two kernels' modules and two firmware trees. Larger hosts keep more."""
_CACHE: Final = "/var/lib/trialboot/content-cache.json"


def load(host: Host) -> Cache:
    """Return the stored hashes, or an empty cache if they cannot be read."""
    try:
        cache = json.loads(host.path(_CACHE).read_text(encoding="utf-8"))
    except (OSError, ValueError, RecursionError):
        return {}
    is_valid = isinstance(cache, dict) and {str}.issuperset(map(type, cache.values()))
    return cache if is_valid else {}


def save(
    host: Host, cache: Cache, loaded: Cache | None = None, links: Links | None = None
) -> None:
    """Store the newest hashes: `MAX_HASHES`, or twice the files in use. Raises `StoreError`.

    `loaded` is what `load` had returned: what another process has changed since then is kept.
    `links` are those of a snapshot, which has seen all files. Other callers count the `loaded`.
    """
    if loaded is not None and cache == loaded and list(cache) == list(loaded):
        return
    target = host.path(_CACHE)
    with lock_for_update(target), reraise_oserror_as(StoreError, _CACHE):
        if loaded is not None and (stored := load(host)) != loaded:
            deleted = loaded.keys() - (cache.keys() & stored.keys())
            cache = {key: sha for key, sha in {**stored, **cache}.items() if key not in deleted}
        in_use = sum(map(len, links.values())) if links else len(loaded or ())
        surplus = len(cache) - max(MAX_HASHES, 2 * in_use)
        newest = dict(islice(cache.items(), max(0, surplus), None))
        content = json.dumps(newest).encode()
        if not target.exists() or target.read_bytes() != content:
            write_durably(target, content)
