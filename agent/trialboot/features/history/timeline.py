"""Draws a trial as a picture: its boots one below the other, with its moments on them.

Horizontal positions are in percent and vertical ones in pixels, so that a narrow screen shrinks
the bars but not the text. Each boot has its own row, so labels cannot overlap.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.status_enums import phase_display_name
from trialboot.core.trial.state_types import TimelineEntry
from trialboot.features.history.html_elements import Element, make_element
from trialboot.features.history.rules.boots import BootResult, PastBoot
from trialboot.features.history.rules.past_trial import PastTrial

MAX_DOTS: Final = 14
"""More dots than this would touch each other on a phone."""
_ROW: Final = 54
_LABEL, _BAR, _THICK, _NUMBER = 15, 24, 20, 38
"""In pixels: the offsets of a row's label and bar, the bar's height, the offset of its numbers."""
_LONGEST_NAME: Final = 30
TONES: Final[Mapping[BootResult, str]] = {
    **dict.fromkeys((BootResult.BLESSED, BootResult.RECOVERED, BootResult.SOUND), "good"),
    **dict.fromkeys((BootResult.CONDEMNED, BootResult.STRANDED, BootResult.WORSE), "bad"),
    **dict.fromkeys(
        (BootResult.ON_TRIAL, BootResult.NOT_KEPT, BootResult.CUT_SHORT, BootResult.UNSURE), "open"
    ),
}
"""The CSS class for each way in which a boot can end."""

Dot: TypeAlias = tuple[int, TimelineEntry]
"""A moment with its number."""


class _TimelineRow(NamedTuple):
    words: str
    tone: str
    dots: Sequence[Dot]

    @property
    def column_count(self) -> int:
        """One column for each moment, but at least one, so that every boot has a bar."""
        return max(1, len(self.dots))


def render_timeline_svg(past_trial: PastTrial) -> Element:
    """Return the picture as inline SVG. Its numbers are those of the moments, from 1."""
    dots: Sequence[Dot] = list(enumerate(past_trial.story, 1))
    if len(dots) > MAX_DOTS:  # show only the first and the last ones
        dots = [*dots[: MAX_DOTS // 2], *dots[-(MAX_DOTS // 2) :]]
    rows = _build_rows(past_trial, dots)
    step = 100 / sum(row.column_count for row in rows)
    drawn, left = [], 0
    for place, row in enumerate(rows):
        drawn += _draw_row(row, top=place * _ROW, left=left, step=step)
        left += row.column_count
    return make_element(
        "svg",
        make_element(
            "title", f"{len(rows)} boots, one after the other, with the moments of the trial"
        ),
        *drawn,
        role="img",
        width="100%",
        height=str(len(rows) * _ROW),
    )


def _build_rows(past_trial: PastTrial, dots: Sequence[Dot]) -> list[_TimelineRow]:
    """Return a row for each boot, and for moments of boots that have no entry."""
    known = [_build_boot_row(past, dots) for past in past_trial.boots]
    ids = {past.boot for past in past_trial.boots}
    others = [dot for dot in dots if dot[1].boot not in ids]
    before = [dot for dot in others if dot[1].at < past_trial.boot.at]
    after = [dot for dot in others if dot not in before]
    return [
        *([_TimelineRow("a boot before", "open", before)] if before else []),
        *known,
        *([_TimelineRow("the boot after it", "open", after)] if after else []),
    ]


def _build_boot_row(past: PastBoot, dots: Sequence[Dot]) -> _TimelineRow:
    name = past.release
    name = name if len(name) <= _LONGEST_NAME else f"{name[: _LONGEST_NAME - 1]}…"
    own = [dot for dot in dots if dot[1].boot == past.boot]
    return _TimelineRow(f"{name}: {phase_display_name(past.end)}", TONES[past.end], own)


def _draw_row(row: _TimelineRow, *, top: int, left: int, step: float) -> list[Element]:
    bar = make_element(
        "rect",
        x=f"{left * step:.2f}%",
        y=str(top + _BAR),
        width=f"{row.column_count * step:.2f}%",
        height=str(_THICK),
        rx="4",
        class_=row.tone,
    )
    drawn = [make_element("text", row.words, x="0", y=str(top + _LABEL)), bar]
    for place, (number, moment) in enumerate(row.dots):
        x, y = f"{(left + place + 0.5) * step:.2f}%", str(top + _NUMBER)
        title = make_element("title", f"{moment.at} {moment.text}")
        drawn.append(make_element("text", str(number), title, x=x, y=y, class_="number"))
    return drawn
