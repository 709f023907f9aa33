"""Settings that name other hosts are checked before anybody is asked."""

import pytest

from trialboot.core.settings.address_settings import iter_address_setting_errors

SERVER = "http://10.0.0.1:3333/"


@pytest.mark.parametrize(
    ("key", "value", "wrong"),
    [
        ("verify.units", ("anything",), []),
        ("prove.targets", ("tcp://10.0.0.10:53",), []),
        ("prove.targets", ("gateway", "nothing"), ["nothing"]),
        ("prove.targets", tuple(f"tcp://10.0.0.{n}:53" for n in range(17)), [None]),
        ("fleet.lock", "", []),
        ("fleet.lock", SERVER, []),
        ("fleet.lock", "ftp://there", [None]),
        ("fleet.group", "workers-1.a", []),
        ("fleet.group", "a/b", [None]),
    ],
)
def test_invalid_address_setting_is_reported_with_key_and_item(
    key: str, value: object, wrong: list[object]
) -> None:
    found = list(iter_address_setting_errors(key, value))
    assert [item for item, _ in found] == wrong
    assert all(why.startswith(key) for _, why in found)
