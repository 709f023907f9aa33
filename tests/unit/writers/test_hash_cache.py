"""Hashes remembered between processes: whatever is on disk, only speed can be lost."""

from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.unit.loaders.host_folder import kept, make_node
from trialboot.core.errors import BootStoreError, StoreError
from trialboot.host.file_systems.hashes import Links, file_cache_key, file_sha256, hash_tree
from trialboot.host.host import Host
from trialboot.writers import hash_cache
from trialboot.writers.boot_store import boot_sets, kept_parts

FILE = "var/lib/trialboot/content-cache.json"


def test_cache_round_trips_with_mode_0600(host: Host) -> None:
    assert hash_cache.load(host) == {}
    hash_cache.save(host, {"1:2:3:4": "abc"})
    assert hash_cache.load(host) == {"1:2:3:4": "abc"}
    assert (host.root / FILE).stat().st_mode & 0o777 == 0o600


def test_unchanged_cache_is_not_rewritten(host: Host) -> None:
    hash_cache.save(host, {"1:2:3:4": "abc"})
    before = (host.root / FILE).stat().st_ino
    hash_cache.save(host, {"1:2:3:4": "abc"})
    assert (host.root / FILE).stat().st_ino == before
    hash_cache.save(host, {"1:2:3:4": "xyz"})
    assert hash_cache.load(host) == {"1:2:3:4": "xyz"}


def test_oldest_hashes_are_dropped_beyond_size_limit(host: Host) -> None:
    hash_cache.save(host, {str(number): "abc" for number in range(hash_cache.MAX_HASHES + 5)})
    found = hash_cache.load(host)
    assert len(found) == hash_cache.MAX_HASHES
    assert "4" not in found
    assert str(hash_cache.MAX_HASHES + 4) in found


def test_host_with_more_files_keeps_the_hashes_of_all(host: Host) -> None:
    host.path("/tree").mkdir()
    host.path("/tree/only-here").touch()
    links: Links = {}
    hash_tree(host.path("/tree"), links=links)
    (seen,) = links.values()
    assert len(seen) == 1
    seen.update(dict.fromkeys(range(-hash_cache.MAX_HASHES, 0)))
    hash_cache.save(host, {str(number): "abc" for number in range(3 * len(seen))}, {}, links)
    loaded = hash_cache.load(host)
    assert len(loaded) == 2 * len(seen)
    hash_cache.save(host, {**loaded, "pinned": "abc"}, loaded)
    assert len(hash_cache.load(host)) == len(loaded) + 1


@given(
    raw=st.one_of(st.binary(), st.sampled_from([b"[]", b"1", b"{", b'{"a": [1]}', b"[" * 9999]))
)
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], deadline=None)
def test_corrupt_cache_file_loads_without_error(host: Host, raw: bytes) -> None:
    place = host.root / FILE
    place.parent.mkdir(parents=True, exist_ok=True)
    place.write_bytes(raw)
    found = hash_cache.load(host)
    assert all(isinstance(word, str) for pair in found.items() for word in pair)


def test_unwritable_cache_path_raises_store_error(host: Host) -> None:
    (host.root / FILE / "x").mkdir(parents=True)
    with pytest.raises(StoreError, match="content-cache"):
        hash_cache.save(host, {})


def test_boot_store_verification_ignores_cached_hashes(tmp_path: Path) -> None:
    """A bad sector changes the content of a file, but not the inode by which it is cached."""
    node = make_node(tmp_path)
    fingerprint = kept(node).boot_set.fingerprint
    file = (
        kept_parts.kept_firmware_and_modules_folder(node.host, fingerprint) / "firmware/nic/fw.bin"
    )
    intact = file_sha256(file)
    file.write_text("bad firmware")
    hash_cache.save(node.host, {file_cache_key(file.stat()): intact})
    with pytest.raises(BootStoreError, match="the firmware tree is not what"):
        boot_sets.verify_kept_boot_set(node.host, fingerprint)
