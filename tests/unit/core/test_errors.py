"""What an error tells beside its text."""

from trialboot.core.errors import BootStoreFullError


def test_error_for_full_boot_store_carries_path_and_number_of_missing_bytes() -> None:
    told = BootStoreFullError("no room", "/boot/trialboot", 7)
    assert (str(told), told.place, told.lacks) == ("no room", "/boot/trialboot", 7)
    assert (BootStoreFullError("no room").place, BootStoreFullError("no room").lacks) == ("", 0)
