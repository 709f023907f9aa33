"""The frames of a knock are well-formed, and anything may be parsed."""

import struct

from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.formats.frames import (
    SYN,
    Segment,
    build_arp_probe,
    build_tcp_frame,
    internet_checksum,
    parse_arp_reply,
    parse_segment,
)

SEGMENT = Segment("10.0.0.1", 10000, "10.0.0.11", 30080, 7, 0, SYN)
FRAME = build_tcp_frame(
    SEGMENT, source_mac="02:00:00:00:00:01", destination_mac="02:00:00:00:00:0b"
)


def test_checksum_is_that_of_the_rfc():
    assert internet_checksum(bytes.fromhex("0001f203f4f5f6f7")) == ~0xDDF2 & 0xFFFF
    assert internet_checksum(b"") == 0xFFFF


def test_frame_has_its_segment_and_both_checksums():
    assert (len(FRAME), FRAME[:14].hex()) == (60, "02000000000b0200000000010800")
    assert parse_segment(FRAME[14:]) == SEGMENT
    assert internet_checksum(FRAME[14:34]) == 0
    assert internet_checksum(FRAME[26:34] + struct.pack("!HH", 6, 20) + FRAME[34:54]) == 0


def test_short_packets_and_other_protocols_have_no_segment():
    assert parse_segment(FRAME[14:53]) is None
    assert parse_segment(FRAME[14:23] + b"\x11" + FRAME[24:]) is None


def test_arp_probe_has_no_sender_and_is_no_reply():
    probe = build_arp_probe("10.0.0.200", "02:00:00:00:00:0b")[14:]
    assert (probe[14:18], parse_arp_reply(probe), parse_arp_reply(probe[:27])) == (
        bytes(4),
        "",
        "",
    )
    assert (
        parse_arp_reply(probe[:7] + b"\2" + probe[8:14] + probe[24:28] + probe[18:])
        == "10.0.0.200"
    )


@given(st.binary(max_size=80))
def test_any_bytes_are_parsed(packet):
    assert isinstance(parse_segment(packet), Segment | None)
    assert isinstance(parse_arp_reply(packet), str)
