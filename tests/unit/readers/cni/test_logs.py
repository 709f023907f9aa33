"""Log lines about refusals."""

import pytest

from tests.unit.readers.cni.samples import BOOT
from trialboot.readers.cni.logs import parse_bpf_refusals


@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("2024-05-01T09:55:00.123456789Z stderr F failed to probe", "failed to probe"),
        ("2024-05-01T11:55:00.1+02:00 stdout P failed to probe", "failed to probe"),
        ("2024-05-01T09:40:00Z stderr F failed to probe", None),
        ("2024-05-01T09:55:00-02:00 stderr F failed to probe", "failed to probe"),
        ("2024-05-01T10:55:00+02:00 stderr F failed to probe", None),
        ("2024-99-01T10:55:00Z stderr F failed to probe", "failed to probe"),
        ('{"log":"failed to probe\\n","time":"2024-05-01T09:55:00Z"}', "failed to probe"),
        ('{"log":"failed to probe","time":"2024-05-01T09:40:00Z"}', None),
        ('{"log":["failed to probe"]}', "failed to probe"),
        ('{"log":"all is well","time":"2024-05-01T09:55:00Z","x":"failed to probe"}', None),
        ("failed to probe", "failed to probe"),
        ("2024-05-01T09:55:00Z stderr F all is well", None),
    ],
)
def test_bpf_load_errors_of_this_boot_are_returned_without_log_prefix(
    line: str, text: str | None
) -> None:
    assert [quote for _, quote in parse_bpf_refusals(line, BOOT)] == ([text] if text else [])


def test_bpf_load_errors_are_returned_newest_first() -> None:
    assert parse_bpf_refusals("failed to probe 1\nx\nfailed to probe 2\n", BOOT) == [
        (None, "failed to probe 2"),
        (None, "failed to probe 1"),
    ]
