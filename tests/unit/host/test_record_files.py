"""The bytes of a record's file, and the memory that it takes to make them."""

import tracemalloc

import pytest

from trialboot.host.records import serialize_record


@pytest.mark.parametrize(
    ("is_large", "text"),
    [
        (False, '{\n "format": 1,\n "schema": 5,\n "value": [\n  "é\\udc80"\n ]\n}\n'),
        (True, '{"format": 1, "schema": 5, "value": ["é\\udc80"]}\n'),
    ],
)
def test_record_is_utf8_with_escapes_for_other_bytes(is_large, text) -> None:
    assert serialize_record(("é\udc80",), is_large=is_large) == text.encode()


def test_long_record_takes_little_more_memory_than_its_file() -> None:
    requests = [{"name": f"{number}.bin", "parts": ["a"]} for number in range(4000)]
    tracemalloc.start()
    content = serialize_record(requests)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 2 * len(content)
