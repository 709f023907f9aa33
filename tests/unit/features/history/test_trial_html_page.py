"""The page of a trial: whole, complete, and with every text escaped."""

import re
from dataclasses import replace
from html.parser import HTMLParser

import pytest

from tests.unit.core.trial.incident import GOOD_BOOT, incident, worse
from tests.unit.core.trial.samples import GOOD
from tests.unit.features.history.rules import stories
from trialboot import __version__
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state_types import TimelineEntry
from trialboot.core.update.next_boot_change import Change
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.features.history.rules.boots import BootResult, History, PastBoot
from trialboot.features.history.rules.past_trial import (
    find_trial_for_boot_index,
    format_trial_headline,
    index_of_last_failure_or_trial,
)
from trialboot.features.history.timeline import MAX_DOTS
from trialboot.features.history.trial_html_page import render_trial_page

VOID = {"meta"}
EVIL = "</style><script>alert(1)</script><img src=x onerror='a'> \" & \x1b[31m \u202e \udc80"
SHOWN = EVIL.replace("\x1b", r"\x1b").replace("\u202e", r"\u202e").replace("\udc80", r"\x80")


class Page(HTMLParser):
    """Reads a page strictly: what is opened is closed, in order."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.open: list[str] = []
        self.names: list[str] = []
        self.attributes: list[tuple[str, str | None]] = []
        self.texts: list[str] = []
        self.feed(text)
        self.close()
        assert self.open == []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.names.append(tag)
        self.attributes += attrs
        if tag not in VOID:
            self.open.append(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag

    def handle_data(self, data: str) -> None:
        self.texts.append(data)

    @property
    def text(self) -> str:
        return "".join(self.texts)


def page_of(history: History, node: str = "node-7") -> Page:
    told = find_trial_for_boot_index(history, index_of_last_failure_or_trial(history))
    return Page(render_trial_page(told, node, "2026-12-22T08:00:00Z"))


def test_failed_trial_page_has_events_reasons_evidence_and_changes() -> None:
    history = incident().history
    page = page_of(history)
    told = find_trial_for_boot_index(history, 1)
    verdict = worse()
    expected = [
        format_trial_headline(told, "node-7"),
        *(moment.text for moment in told.story),
        *verdict.reasons,
        *verdict.evidence,
        *(change.subject for change in told.boot.changes),
        *(past.boot for past in history),
        *(past.release for past in history),
        f"trialboot {__version__}",
        "Services",
        "112 s",
        "The update switches the kernel",
    ]
    assert [text for text in expected if text not in page.text] == []


def test_page_shows_time_out_of_service() -> None:
    history = incident().history
    assert "out of service" not in page_of(history).text
    told = page_of((*history[:-1], replace(history[-1], away=462.0))).texts
    assert told[told.index("out of service") :][:2] == ["out of service", "462 s"]


def test_page_has_no_scripts_or_external_resources() -> None:
    page = page_of(incident().history)
    assert not {"script", "link", "img", "iframe", "object", "a"} & set(page.names)
    assert not {name for name, _ in page.attributes if name in {"src", "href", "style"}}
    assert not re.search(r"url\(|@import|https?:", page.text)


@pytest.mark.parametrize("name", [name for name in stories.STORIES if stories.STORIES[name][1]])
def test_every_scenario_renders_with_one_heading_and_one_diagram(name: str) -> None:
    steps, _ = stories.STORIES[name]
    page = page_of(stories.played(*steps).history)
    assert page.names.count("svg") == 1
    assert page.names.count("h1") == 1


def evil(boot: PastBoot) -> PastBoot:
    """Put hostile text wherever a boot has any."""
    check = Check(name=EVIL, answer=worse().checks[1].answer, reasons=(EVIL,))
    verdict = replace(worse(), reasons=(EVIL, f"other {EVIL}"), checks=(check,), evidence=(EVIL,))
    change = replace(boot.changes[0], subject=EVIL, before=EVIL, after=EVIL, why=EVIL)
    return replace(
        boot,
        release=EVIL,
        at=EVIL,
        summary=EVIL,
        changes=(change,),
        more_changes=7,
        version=EVIL,
        verdicts=(Judgement(boot=boot.boot, at=EVIL, verdict=verdict),),
        story=(TimelineEntry(at=EVIL, boot=boot.boot, text=EVIL),),
    )


def test_html_and_control_characters_are_escaped() -> None:
    good, bad, back = incident().history
    calm, page = page_of((good, bad, back)), page_of((good, evil(bad), back), node=EVIL)
    assert set(page.names) == set(calm.names)
    assert {name for name, _ in page.attributes} == {name for name, _ in calm.attributes}
    assert page.text.count(SHOWN) > 12
    assert "and 7 more" in page.text
    assert not re.search(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e\ud800-\udfff]", page.text)


def test_page_shows_single_list_of_reasons_if_verdict_has_no_checks() -> None:
    good, bad, back = incident().history
    (judged,) = bad.verdicts
    flat = replace(judged, verdict=Verdict(outcome=judged.verdict.outcome, reasons=("a", "b")))
    page = page_of((good, replace(bad, verdicts=(flat,)), back))
    assert "All reasons" in page.texts
    assert "Services" not in page.texts


def test_undecided_checks_are_listed_once_and_idle_checks_omitted() -> None:
    good, bad, _ = incident().history
    why = "load test: 3 of 4 objects could not be tried"
    load = Check(name="load", answer=CheckAnswer.NO_VERDICT, reasons=(why,))
    idle = Check(name="proof", answer=CheckAnswer.NO_VERDICT)
    for boot in (good, bad):
        (judged,) = boot.verdicts
        verdict = replace(judged.verdict, checks=(*judged.verdict.checks, load, idle))
        page = page_of((replace(boot, verdicts=(replace(judged, verdict=verdict),)),))
        assert page.texts.count(f"What could not be tried on {boot.release}") == 1
        assert page.text.count(why) == 1
        assert "Connections from pods" not in page.texts


def test_number_of_markers_in_timeline_diagram_is_capped() -> None:
    good, bad, back = incident().history
    story = tuple(
        TimelineEntry(at=f"{n:03}", boot=GOOD_BOOT, text=f"moment {n}") for n in range(40)
    )
    page = page_of((good, replace(bad, story=story), back))
    assert [name for name, value in page.attributes if value == "number"] == ["class"] * MAX_DOTS
    assert "moment 20" in page.text


def test_unrecorded_boot_gets_placeholder_row_in_timeline() -> None:
    node = stories.played(*stories.ARMED, GOOD)
    assert [past.end for past in node.history] == [BootResult.SOUND, BootResult.CONDEMNED]
    rows = ["6.1-good: sound", "6.1-new: failed", "the boot after it"]
    assert [text for text in page_of(node.history).texts if text in rows] == rows
    rows = ["a boot before", "7.2.13+deb14-cloud-amd64: failed"]
    assert [text for text in page_of(incident().history[1:]).texts if text in rows] == rows


def test_change_without_reason_shows_no_empty_parentheses() -> None:
    good, bad, back = incident().history
    change: Change = replace(bad.changes[0], why="")
    assert " ()" not in page_of((good, replace(bad, changes=(change,)), back)).text
