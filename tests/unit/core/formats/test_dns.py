"""The DNS query for an address, and which responses count."""

import pytest

from trialboot.core.formats.dns import build_ptr_query, check_dns_response


def test_ipv4_reverse_query_is_encoded_as_ptr_question() -> None:
    header = bytes.fromhex("1234 0100 0001 0000 0000 0000")
    question = b"\x0210\x010\x0296\x0210\x07in-addr\x04arpa\x00" + bytes.fromhex("000c 0001")
    assert build_ptr_query("10.96.0.10", 0x1234) == header + question


def test_ipv6_reverse_query_uses_nibble_format() -> None:
    name = build_ptr_query("fd00::a", 1)[12:-4]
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
def test_response_succeeds_only_with_matching_id_and_answer_record(
    packet: str, error: str | None
) -> None:
    assert check_dns_response(bytes.fromhex(packet), 0x1234) == error
