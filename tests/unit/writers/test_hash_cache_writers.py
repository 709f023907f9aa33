"""Two workers that overlap keep each other's changes to the cache of hashes."""

from pathlib import Path

from tests.fakes.folder import folder_host
from trialboot.writers import hash_cache


def test_additions_and_deletions_of_both_writers_are_kept(tmp_path: Path) -> None:
    host, loaded = folder_host(tmp_path), {"a": "1", "b": "2", "c": "3"}
    hash_cache.save(host, loaded)
    hash_cache.save(host, {"b": "2", "c": "3", "d": "4"}, loaded)
    hash_cache.save(host, {"a": "1", "c": "3", "e": "5"}, loaded)
    hash_cache.save(host, loaded, loaded)
    assert hash_cache.load(host) == {"c": "3", "d": "4", "e": "5"}
