"""Kept objects: whole under the name of their hash, or not at all."""

from trialboot.core.facts import Unknown
from trialboot.features.load_test import object_store
from trialboot.host.door import Host

FOLDER = "var/lib/trialboot/objects"


def test_what_is_kept_is_given_back_and_only_root_may_read_it(host: Host) -> None:
    digest = object_store.keep(host, b"object")
    assert object_store.keep(host, b"object") == digest
    assert object_store.recall(host, digest) == b"object"
    assert (host.root / FOLDER).stat().st_mode & 0o777 == 0o700
    assert (host.root / FOLDER / digest).stat().st_mode & 0o777 == 0o600


def test_a_damaged_or_missing_copy_is_unknown(host: Host) -> None:
    digest = object_store.keep(host, b"object")
    (host.root / FOLDER / digest).write_bytes(b"damage")
    assert object_store.recall(host, digest) == Unknown("its copy is damaged")
    object_store.forget_others(host, ())
    assert object_store.recall(host, digest) == Unknown(
        "its copy cannot be read: No such file or directory"
    )


def test_others_are_forgotten(host: Host) -> None:
    object_store.forget_others(host, ())
    one, other = object_store.keep(host, b"one"), object_store.keep(host, b"other")
    object_store.forget_others(host, {one})
    assert object_store.recall(host, one) == b"one"
    assert isinstance(object_store.recall(host, other), Unknown)
