"""What a trial adds to an initrd that cannot be read."""

from dataclasses import replace

import pytest

from tests.histories.files import Files, make_tree
from trialboot.core.update.firmware_in_initrd import (
    BootSetWithInitrdFirmware,
    find_loaded_firmware,
    find_outdated_firmware_in_initrd,
)

DRIVERS = {"ice": ("a", "g*")}
BEFORE = {"a": "old", "g1": "old", "unused": "old"}


def boot(installed, copies=None, *, is_unread=True, is_same=True):
    detail = Files(drivers=DRIVERS, installed=installed, in_initrd={}).detail
    detail = replace(detail, has_kept_initrd=is_same)
    return BootSetWithInitrdFirmware(detail, make_tree(copies or {}), is_unread=is_unread)


@pytest.mark.parametrize(
    ("installed", "paths"),
    [
        (BEFORE | {"unused": "new"}, set()),
        (BEFORE | {"a": "new"}, {"a"}),
        (BEFORE | {"a": "-> a2", "a2": "new"}, {"a", "a2"}),
        ({"a.zst": "new.zst", "g1": "old"}, {"a", "a.zst"}),
        ({"a": "old", "g2": "new"}, {"g1", "g2"}),
    ],
)
def test_each_changed_file_in_use_is_added_or_hidden(installed, paths):
    assert find_outdated_firmware_in_initrd(boot(installed), boot(BEFORE), DRIVERS) == paths


@pytest.mark.parametrize(("is_same", "paths"), [(True, {"a"}), (False, set())])
def test_added_file_stays_until_the_initrd_is_rebuilt(is_same, paths):
    good = boot(BEFORE, {"a": "old"})
    assert find_outdated_firmware_in_initrd(boot(BEFORE, is_same=is_same), good, {}) == paths


def test_file_that_the_known_good_has_never_loaded_is_added():
    good = boot(BEFORE, {"a": "older"}, is_unread=False)
    assert find_outdated_firmware_in_initrd(boot(BEFORE, is_same=False), good, DRIVERS) == {"a"}


def test_no_file_counts_as_missing_from_an_unread_initrd():
    read = boot(BEFORE, {"a": "old", "g1": "old", "g2": "only here"}, is_unread=False)
    unread = boot(BEFORE, {"a": "old"})
    drivers = {"ice": ("a", "g1", "g2")}
    assert not find_loaded_firmware(unread, read, drivers).from_initrd
    assert not find_loaded_firmware(read, unread, drivers).from_initrd
