"""Log lines about refusals, and about a broken verifier."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.unit.readers.cni.samples import BOOT
from trialboot.core.errors import HostError
from trialboot.host.door import Host
from trialboot.readers.cni.logs import parse_bpf_refusals, read_bpf_verifier_warnings_in_dmesg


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


class Journal:
    """A door behind which journalctl answers."""

    def __init__(self, answer: str | HostError) -> None:
        self.answer = answer
        self.asked: list[Sequence[str]] = []

    def run(self, argv: Sequence[str], **_: Any) -> str:
        self.asked.append(argv)
        if isinstance(self.answer, HostError):
            raise self.answer
        return self.answer

    def host(self, root: Path) -> Host:
        return Host(root=root, run=self.run)


def test_verifier_bug_lines_are_deduplicated_newest_first(tmp_path: Path) -> None:
    warning = "WARNING: CPU: 0 PID: 1 at kernel/bpf/verifier.c:2731 reg_bounds_sanity_check+0x1"
    lines = ["a", warning, "verifier bug: REG INVARIANTS VIOLATION (true_reg1)", warning, "b"]
    journal = Journal("\n".join(lines))
    assert read_bpf_verifier_warnings_in_dmesg(journal.host(tmp_path)) == (warning, lines[2])
    assert len(journal.asked) == 1
    assert {"--dmesg", "--boot"} <= set(journal.asked[0])


def test_quote_from_long_kernel_log_line_starts_at_matching_text(tmp_path: Path) -> None:
    journal = Journal(f"{'R1=scalar() ' * 40}verifier bug: not inlined")
    assert read_bpf_verifier_warnings_in_dmesg(journal.host(tmp_path)) == (
        "verifier bug: not inlined",
    )


def test_unreadable_journal_yields_no_verifier_bug_lines(tmp_path: Path) -> None:
    assert (
        read_bpf_verifier_warnings_in_dmesg(Journal(HostError("no journal")).host(tmp_path)) == ()
    )
