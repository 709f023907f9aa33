"""Tests the layout of screens: alignment, wrapping, color and untrusted text."""

import re

import pytest

from trialboot.report.layout.screen_layout import (
    Block,
    Headline,
    SuggestedCommand,
    Table,
    TerminalStyle,
    TextColor,
    error_text,
    render_blocks,
    success_text,
)

SCREEN: list[Block] = [
    Headline(TextColor.BAD, "FAILING", "trial of 7.2.13"),
    "",
    Table(
        [
            ("links", error_text("fail"), "link eth0 is down, and so is its bond"),
            ("dns", success_text("pass")),
            ("units", "a short row runs past the later columns"),
        ]
    ),
    "",
    SuggestedCommand("trialboot roll-back REASON"),
]


def test_piped_output_is_aligned_but_not_wrapped_or_colored() -> None:
    assert render_blocks(SCREEN, TerminalStyle()) == [
        "FAILING: trial of 7.2.13",
        "",
        "  links  fail  link eth0 is down, and so is its bond",
        "  dns    pass",
        "  units  a short row runs past the later columns",
        "",
        "Run: trialboot roll-back REASON",
    ]


def test_last_cell_wraps_within_its_column() -> None:
    assert render_blocks(SCREEN, TerminalStyle(40))[2:4] == [
        "  links  fail  link eth0 is down, and so",
        "               is its bond",
    ]


def test_narrow_terminal_puts_last_cell_and_command_on_separate_lines() -> None:
    lines = render_blocks(SCREEN, TerminalStyle(30))
    assert lines[2:5] == ["  links  fail", "    link eth0 is down, and so", "    is its bond"]
    assert lines[-2:] == ["Run:", "  trialboot roll-back REASON"]


@pytest.mark.parametrize("width", [1, 10, 30, 40, 80])
def test_colored_output_equals_plain_output_apart_from_escape_codes(width: int) -> None:
    colored = render_blocks(SCREEN, TerminalStyle(width, color=True))
    assert colored[0].startswith("\x1b[1;31mFAILING\x1b[m")
    assert [re.sub(r"\x1b\[[\d;]*m", "", line) for line in colored] == render_blocks(
        SCREEN, TerminalStyle(width)
    )


def test_header_is_aligned_with_its_columns() -> None:
    table = Table([("worker-1", "6.1"), ("w2", "7.2")], header=("NODE", "KERNEL"), indent=0)
    assert render_blocks([table], TerminalStyle()) == [
        "NODE      KERNEL",
        "worker-1  6.1",
        "w2        7.2",
    ]


def test_long_cell_is_truncated_after_maximum_number_of_lines() -> None:
    table = Table([("why", "word " * 30)], most=1)
    assert render_blocks([table], TerminalStyle(40)) == ["  why  word word word word word word …"]


def test_empty_sections_leave_no_extra_blank_lines() -> None:
    assert render_blocks(["", "a", "", Table([]), "", "b", ""], TerminalStyle()) == ["a", "", "b"]


def test_untrusted_text_is_escaped_in_every_block() -> None:
    text = "a\x1b[2J\nb"
    screen: list[Block] = [
        Headline(TextColor.PLAIN, text, text),
        Table([(text, error_text(text, text), text)], header=[text]),
        SuggestedCommand("true", text),
        text,
    ]
    lines = render_blocks(screen, TerminalStyle())
    assert len(lines) == 5
    assert all(line.isprintable() and "a\\x1b[2J b" in line for line in lines)


def test_sudo_prefix_is_added_to_commands_before_lines_are_wrapped() -> None:
    style = TerminalStyle(24, edit=lambda text: text.replace("«", "«sudo "))
    assert render_blocks(
        ["then type «trialboot arm»", SuggestedCommand("trialboot arm")], style
    ) == [
        "then type",
        "  'sudo trialboot arm'",
        "Run: sudo trialboot arm",
    ]
