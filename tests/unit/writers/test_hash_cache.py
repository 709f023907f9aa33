"""Hashes remembered between processes: whatever is on disk, only speed can be lost."""

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from trialboot.core.errors import StoreError
from trialboot.host.door import Host
from trialboot.writers import hash_cache

FILE = "var/lib/trialboot/content-cache.json"


def test_what_was_saved_is_loaded(host: Host) -> None:
    assert hash_cache.load(host) == {}
    hash_cache.save(host, {"1:2:3:4": "abc"})
    assert hash_cache.load(host) == {"1:2:3:4": "abc"}
    assert (host.root / FILE).stat().st_mode & 0o777 == 0o600


def test_what_is_known_already_is_not_written_again(host: Host) -> None:
    hash_cache.save(host, {"1:2:3:4": "abc"})
    before = (host.root / FILE).stat().st_ino
    hash_cache.save(host, {"1:2:3:4": "abc"})
    assert (host.root / FILE).stat().st_ino == before
    hash_cache.save(host, {"1:2:3:4": "xyz"})
    assert hash_cache.load(host) == {"1:2:3:4": "xyz"}


def test_files_that_are_gone_do_not_fill_the_disk(host: Host) -> None:
    hash_cache.save(host, {str(number): "abc" for number in range(hash_cache.MAX_HASHES + 5)})
    found = hash_cache.load(host)
    assert len(found) == hash_cache.MAX_HASHES
    assert "4" not in found
    assert str(hash_cache.MAX_HASHES + 4) in found


@given(
    raw=st.one_of(st.binary(), st.sampled_from([b"[]", b"1", b"{", b'{"a": [1]}', b"[" * 9999]))
)
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], deadline=None)
def test_what_cannot_be_understood_is_nothing(host: Host, raw: bytes) -> None:
    place = host.root / FILE
    place.parent.mkdir(parents=True, exist_ok=True)
    place.write_bytes(raw)
    found = hash_cache.load(host)
    assert all(isinstance(word, str) for pair in found.items() for word in pair)


def test_a_place_that_takes_no_file_is_told(host: Host) -> None:
    (host.root / FILE / "x").mkdir(parents=True)
    with pytest.raises(StoreError, match="content-cache"):
        hash_cache.save(host, {})
