"""What an error tells beside its text."""

from trialboot.core.errors import VaultRoomError


def test_error_for_full_vault_carries_path_and_number_of_missing_bytes() -> None:
    told = VaultRoomError("no room", "/boot/trialboot", 7)
    assert (str(told), told.place, told.lacks) == ("no room", "/boot/trialboot", 7)
    assert (VaultRoomError("no room").place, VaultRoomError("no room").lacks) == ("", 0)
