"""Writes one trial as an HTML page for a ticket, without scripts or external resources."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from trialboot import __version__
from trialboot.core.check_table import describe_check
from trialboot.core.failure_cause import summarize_cause
from trialboot.core.packages.transaction import Journal
from trialboot.core.status_enums import ChangeRisk, Outcome, phase_display_name
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.execution.observe_mode import ObservedBoot, OutcomeIfArmed
from trialboot.core.trial.state_types import Failure
from trialboot.core.update.suspects import BootSetDifferences
from trialboot.core.update.update_origin import find_boot_set_origin
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.features.history.html_elements import Element, make_element, serialize_page
from trialboot.features.history.page_style import STYLE
from trialboot.features.history.rules.boots import PastBoot
from trialboot.features.history.rules.past_trial import (
    PastTrial,
    format_reason_for_boot_outcome,
    format_trial_headline,
    last_unsound_verdict,
)
from trialboot.features.history.timeline import TONES, render_timeline_svg
from trialboot.report.rows.common_screen_rows import describe_package_run
from trialboot.report.state.observe_mode import (
    describe_observed_boot,
    observed_boot_failure_reasons,
)
from trialboot.report.to_json.state_json import observed_boot_to_json

_NEXT: Final = "The next boot "
"""The start of a candidate's summary, which was written before its trial."""
_RISKS: Final[Mapping[ChangeRisk, str]] = {
    ChangeRisk.DANGER: "Danger: in use on this host, and missing",
    ChangeRisk.CAUTION: "In use on this host, and changed",
    ChangeRisk.NOTICE: "Not known to be in use",
}


def render_trial_page(
    trial: PastTrial,
    node: str,
    at: Timestamp,
    runs: Journal = (),
    observed: Sequence[ObservedBoot] = (),
    *,
    caveats: Sequence[Failure] = (),
) -> str:
    """Return the page. `node` is the name of the host, and `at` the current time.

    `doubts` are the failures that a second trial has yet to decide.
    """
    boot, reason = trial.boot, format_reason_for_boot_outcome(trial.boot)
    headline, differences = format_trial_headline(trial, node), trial.differences
    if any((one.fingerprint, one.at) == (boot.fingerprint, boot.condemned_at) for one in caveats):
        headline = headline.replace(" failed,", " was inconclusive,", 1)
        headline += " The update gets a second trial."
    for each in observed:
        if each.boot == boot.boot and each.result is not OutcomeIfArmed.PENDING:
            found, differences = observed_boot_to_json(each, runs), each.differences
            headline = f"{node} only observes: {describe_observed_boot(found)}."
            reason = summarize_cause(observed_boot_failure_reasons(found)) or reason
    policy = "default-src 'none'; style-src 'unsafe-inline'"
    head = make_element(
        "head",
        make_element("meta", charset="utf-8"),
        make_element("meta", http_equiv="Content-Security-Policy", content=policy),
        make_element("meta", name="viewport", content="width=device-width, initial-scale=1"),
        make_element("title", f"{node}: {boot.release} {phase_display_name(boot.end)}, {boot.at}"),
        make_element("style", STYLE),
    )
    main = make_element(
        "main",
        make_element("h1", headline),
        *([make_element("p", reason, class_=f"lead {TONES[boot.end]}")] if reason else []),
        *_render_package_run(differences, runs),
        *_render_section(
            "What happened", [render_timeline_svg(trial), _render_timeline_list(trial)]
        ),
        *(
            part
            for past in (boot, *trial.after)
            for part in (
                *_render_bad_verdict_section(past),
                *_render_undecided_checks_section(past),
            )
        ),
        *_render_section("What the update changes", _render_candidate_changes(boot)),
        *_render_section("Before and after", [_render_boot_comparison_table(trial)]),
        make_element("footer", f"Written {at} by trialboot {__version__}. Times are in UTC."),
    )
    return serialize_page(make_element("html", head, make_element("body", main), lang="en"))


def _render_package_run(differences: BootSetDifferences, runs: Journal) -> list[Element]:
    """Return the run that brought a change; nothing if none is known."""
    origin = find_boot_set_origin(runs, differences)
    if not origin:
        return []
    run = origin.run
    text = describe_package_run(run.command or run.manager, run.user, run.time)
    return [make_element("p", f"The update came with {text}.")]


def _render_section(title: str, inside: Sequence[Element]) -> list[Element]:
    return [make_element("section", make_element("h2", title), *inside)] if inside else []


def _render_timeline_list(trial: PastTrial) -> Element:
    """Return the moments as a numbered list; the timeline shows the same numbers."""
    rows = (
        make_element("li", make_element("time", _format_time(moment.at)), " ", moment.text)
        for moment in trial.story
    )
    return make_element("ol", *rows, class_="moments")


def _format_time(at: Timestamp) -> str:
    return at.replace("T", " ").removesuffix("Z")


def _render_bad_verdict_section(boot: PastBoot) -> list[Element]:
    """Return a section on a boot's bad verdict: the reasons by check, then the evidence."""
    verdict = last_unsound_verdict(boot)
    if verdict is None:
        return []
    untried = _find_undecided_checks(verdict)
    checks = [check for check in verdict.checks if check.reasons and check not in untried]
    groups: list[tuple[str, Sequence[str]]] = [(describe_check(c.name), c.reasons) for c in checks]
    grouped = {reason for check in verdict.checks for reason in check.reasons}
    if rest := [reason for reason in verdict.reasons if reason not in grouped]:
        groups.append(("Others" if groups else "All reasons", rest))
    parts = _render_lists_with_headings(groups)
    if verdict.evidence:
        head = make_element("h3", "In the words of the kernel and of logs")
        parts += [head, _render_bullet_list(verdict.evidence, class_="raw")]
    what = "was lost" if verdict.outcome is Outcome.WORSE else "was undecided"
    return _render_section(f"What {what} on {boot.release}", parts)


def _render_undecided_checks_section(boot: PastBoot) -> list[Element]:
    """Return a section on the checks that a boot's last verdict could not decide."""
    verdict = boot.verdicts[-1].verdict if boot.verdicts else None
    groups = [(describe_check(c.name), c.reasons) for c in _find_undecided_checks(verdict)]
    return _render_section(
        f"What could not be tried on {boot.release}", _render_lists_with_headings(groups)
    )


def _find_undecided_checks(verdict: Verdict | None) -> list[Check]:
    """Return the undecided checks; none for an unsure verdict, which lists them as reasons."""
    if verdict is None or verdict.outcome is Outcome.UNSURE:
        return []
    return [c for c in verdict.checks if c.answer is CheckAnswer.NO_VERDICT and c.reasons]


def _render_lists_with_headings(groups: Iterable[tuple[str, Sequence[str]]]) -> list[Element]:
    """Return a list of sentences below each title."""
    return [
        part
        for title, lines in groups
        for part in (make_element("h3", title), _render_bullet_list(lines))
    ]


def _render_bullet_list(lines: Iterable[str], **attributes: str) -> Element:
    return make_element("ul", *(make_element("li", line) for line in lines), **attributes)


def _render_candidate_changes(boot: PastBoot) -> list[Element]:
    """Return the summary of a candidate, then its changes by risk."""
    if not boot.summary:
        return []
    what = boot.summary.removeprefix(_NEXT)
    parts = [make_element("p", what if what == boot.summary else f"The update {what}")]
    for risk, title in _RISKS.items():
        rows = [
            make_element(
                "li",
                make_element("b", f"{change.area.replace('_', ' ')}: {change.subject}"),
                f" {change.before} → {change.after}",
                f" ({change.why})" if change.why else "",
            )
            for change in boot.changes
            if change.risk is risk
        ]
        if rows:
            parts += [make_element("h3", title), make_element("ul", *rows)]
    if boot.more_changes:
        parts.append(make_element("p", f"… and {boot.more_changes} more, which were not kept."))
    return parts


def _render_boot_comparison_table(trial: PastTrial) -> Element:
    """Return a table that compares this boot with the one before and the last one after it."""
    columns = [
        *([("before", trial.before)] if trial.before else []),
        ("trial" if trial.boot.trial else "this boot", trial.boot),
        *(("after", past) for past in trial.after[-1:]),
    ]
    away = [_format_seconds(past.away) if past.away else "" for _, past in columns]
    rows = (
        ("kernel", [past.release for _, past in columns]),
        ("started", [_format_time(past.at) for _, past in columns]),
        ("to verdict", [_format_seconds(past.seconds) for _, past in columns]),
        *([("out of service", away)] if any(past.away for _, past in columns) else []),
        ("end", [phase_display_name(past.end) for _, past in columns]),
        ("trialboot", [past.version for _, past in columns]),
        ("boot id", [past.boot or "never came up" for _, past in columns]),
    )
    head = make_element(
        "tr", make_element("td"), *(make_element("th", name, scope="col") for name, _ in columns)
    )
    body = (
        make_element(
            "tr",
            make_element("th", name, scope="row"),
            *(make_element("td", cell) for cell in cells),
        )
        for name, cells in rows
    )
    return make_element("table", make_element("thead", head), make_element("tbody", *body))


def _format_seconds(seconds: float | None) -> str:
    return "not known" if seconds is None else f"{seconds:.0f} s"
