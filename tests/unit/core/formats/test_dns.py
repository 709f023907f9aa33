"""The DNS query for an address, and which responses count."""

import pytest

from trialboot.core.formats.dns import response_error, reverse_query


def test_the_query_asks_for_the_name_of_an_address() -> None:
    header = bytes.fromhex("1234 0100 0001 0000 0000 0000")
    question = b"\x0210\x010\x0296\x0210\x07in-addr\x04arpa\x00" + bytes.fromhex("000c 0001")
    assert reverse_query("10.96.0.10", 0x1234) == header + question


def test_an_ipv6_address_is_asked_nibble_by_nibble() -> None:
    name = reverse_query("fd00::a", 1)[12:-4]
    assert name == b"\x01a" + b"\x010" * 29 + b"\x01d\x01f\x03ip6\x04arpa\x00"


@pytest.mark.parametrize(
    ("packet", "error"),
    [
        ("1234 8580 0001 0001 0000 0000", ""),
        ("1234 8580 0001 0000 0000 0000", "the response is empty"),
        ("1234 8182 0001 0000 0000 0000", "the response is SERVFAIL"),
        ("1234 8183 0001 0000 0001 0000", "the response is NXDOMAIN"),
        ("1234 8189 0001 0000 0000 0000", "the response is error 9"),
        pytest.param("4321 8580 0001 0001 0000 0000", None, id="to another query"),
        pytest.param("1234 0100 0001 0001 0000 0000", None, id="no response"),
        pytest.param("1234 8580", None, id="cut short"),
    ],
)
def test_only_our_response_with_a_record_counts(packet: str, error: str | None) -> None:
    assert response_error(bytes.fromhex(packet), 0x1234) == error
