"""Kept objects: whole under the name of their hash, or not at all."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.features.load_test import bpf_object_store
from trialboot.host.host import Host

FOLDER = "var/lib/trialboot/objects"


def test_stored_object_round_trips_and_is_readable_only_by_owner(host: Host) -> None:
    digest = bpf_object_store.store_object(host, b"object")
    assert bpf_object_store.store_object(host, b"object") == digest
    assert bpf_object_store.read_stored_object(host, digest) == b"object"
    assert (host.root / FOLDER).stat().st_mode & 0o777 == 0o700
    assert (host.root / FOLDER / digest).stat().st_mode & 0o777 == 0o600


def test_reading_damaged_or_missing_object_returns_unknown(host: Host) -> None:
    digest = bpf_object_store.store_object(host, b"object")
    (host.root / FOLDER / digest).write_bytes(b"damage")
    assert bpf_object_store.read_stored_object(host, digest) == Unknown("its copy is damaged")
    bpf_object_store.delete_objects_except(host, ())
    assert bpf_object_store.read_stored_object(host, digest) == Unknown(
        "its copy cannot be read: No such file or directory"
    )


def test_cleanup_deletes_all_stored_objects_except_the_listed_ones(host: Host) -> None:
    bpf_object_store.delete_objects_except(host, ())
    one, other = (
        bpf_object_store.store_object(host, b"one"),
        bpf_object_store.store_object(host, b"other"),
    )
    bpf_object_store.delete_objects_except(host, {one})
    assert bpf_object_store.read_stored_object(host, one) == b"one"
    assert isinstance(bpf_object_store.read_stored_object(host, other), Unknown)
