"""Netlink packed by hand: dumps, attributes, and whatever bytes there may be."""

import errno
import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.fakes.netlink_messages import DONE, INTERRUPTED, attribute, message
from trialboot.host.network import netlink


def test_dump_is_assembled_from_multiple_datagrams() -> None:
    first = message(16, b"one") + message(16, b"four")
    second = message(16, b"last") + DONE

    assert netlink.parse_dump([first, second]) == (b"one", b"four", b"last")


@pytest.mark.parametrize(
    ("datagrams", "problem"),
    [
        ([message(16, b"body", flags=0x12), DONE], errno.EINTR),
        ([message(16, b"body"), message(3, struct.pack("=i", 0), flags=0x12)], errno.EINTR),
        ([message(2, struct.pack("=i", -errno.EPERM))], errno.EPERM),
        ([message(16, b"body"), message(3, struct.pack("=i", -errno.ENOMEM))], errno.ENOMEM),
        ([message(16, b"body")], errno.EBADMSG),
        ([], errno.EBADMSG),
        ([b"\x10\0\0"], errno.EBADMSG),
        ([message(16, b"longer body")[:-8]], errno.EBADMSG),
        ([struct.pack("=IHHII", 4, 16, 2, 1, 0)], errno.EBADMSG),
    ],
    ids=[
        "interrupted", "interrupted at the end", "refused", "broken off with an error",
        "no end", "no answer", "half a header", "half a body", "a length below the header's",
    ],
)  # fmt: skip
def test_incomplete_or_failed_dump_raises_matching_errno(
    datagrams: list[bytes], problem: int
) -> None:
    with pytest.raises(OSError, match=r"netlink|changed|cut short") as caught:
        netlink.parse_dump(datagrams)

    assert caught.value.errno == problem


def test_an_acknowledgement_ends_a_dump() -> None:
    assert netlink.parse_dump([message(2, struct.pack("=i", 0))]) == ()


@pytest.mark.parametrize("chain", [b"\x05", b"\x08\0\x01\0abc", b"\x03\0\x01\0", b"\0\0\0\0"])
def test_truncated_attributes_raise_error(chain: bytes) -> None:
    with pytest.raises(OSError, match="cut short"):
        netlink.parse_attributes(chain)


def test_attribute_flags_and_padding_are_stripped() -> None:
    chain = attribute(0x8000 | 2, b"abc") + attribute(3, b"")

    assert netlink.parse_attributes(chain) == {2: b"abc", 3: b""}


def test_attributes_are_parsed_from_given_offset() -> None:
    assert netlink.parse_attributes(b"head" + attribute(3, b"abcd"), 4) == {3: b"abcd"}


@pytest.mark.parametrize("times", [1, 4])
def test_interrupted_dump_is_retried_after_pause(times: int) -> None:
    answers = [[message(16, b"torn", INTERRUPTED)]] * times + [[message(16, b"whole"), DONE]]
    pauses: list[float] = []

    found = netlink.request_dump(lambda _request: answers.pop(0), 18, b"", pauses.append)

    assert found == (b"whole",)
    assert len(pauses) == times


def test_dump_fails_after_five_interruptions() -> None:
    asked: list[bytes] = []

    def interrupted(request: bytes) -> list[bytes]:
        asked.append(request)
        return [message(16, b"torn", INTERRUPTED)]

    with pytest.raises(InterruptedError):
        netlink.request_dump(interrupted, 18, b"body", lambda _seconds: None)
    assert len(asked) == 5
    assert asked[0] == struct.pack("=IHHII", 20, 18, 0x301, 1, 0) + b"body"


def test_non_dump_request_sets_ack_flag() -> None:
    asked: list[bytes] = []

    def answer(request: bytes) -> list[bytes]:
        asked.append(request)
        return [message(88, b"told"), message(2, struct.pack("=i", 0))]

    assert netlink.request_with_ack(answer, 90, b"body") == (b"told",)
    assert asked == [struct.pack("=IHHII", 20, 90, 0x5, 1, 0) + b"body"]


def test_dump_is_not_retried_after_enobufs() -> None:
    def refused(_request: bytes) -> list[bytes]:
        raise OSError(errno.ENOBUFS, "No buffer space available")

    with pytest.raises(OSError, match="No buffer space") as caught:
        netlink.request_dump(refused, 18, b"", lambda _seconds: pytest.fail("it waited"))
    assert caught.value.errno == errno.ENOBUFS


@given(st.lists(st.binary(max_size=80), max_size=4))
def test_arbitrary_datagrams_parse_or_raise_oserror(datagrams: list[bytes]) -> None:
    try:
        bodies = netlink.parse_dump(datagrams)
    except OSError:
        return
    assert all(isinstance(body, bytes) for body in bodies)


@given(st.binary(max_size=80), st.integers(0, 8))
def test_arbitrary_attribute_bytes_parse_or_raise_oserror(chain: bytes, at: int) -> None:
    try:
        found = netlink.parse_attributes(chain, at)
    except OSError:
        return
    assert sum(map(len, found.values())) <= len(chain)
