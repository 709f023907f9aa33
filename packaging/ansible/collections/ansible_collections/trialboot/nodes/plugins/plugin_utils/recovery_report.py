"""Sums up what 'trialboot doctor --json' says on all nodes: a table, and each finding once."""

import textwrap
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from .table import format_table

_FAILURES: Final = ("lost network", "emergency mode", "kernel panic", "hang")
_MARKS: Final = ("problem", "risk", "warning", "unknown", "hint")
"""The worst first."""
_MOST_NAMES: Final = 5
_WIDTH: Final = 99


def format_recovery(nodes: Mapping[str, Mapping[str, Any]], notes: Sequence[str]) -> str:
    """Return the report on the `mode` and the `doctor` of each node, which ends with notes."""
    answers = {host: _list_answers(node) for host, node in nodes.items()}
    rows = [("NODE", "MODE", *map(str.upper, _FAILURES))]
    rows += [
        (host, node["mode"], *("NO" if answer == "no" else answer for answer, _ in each))
        for (host, node), each in zip(nodes.items(), answers.values(), strict=True)
    ]
    parts = (
        "What each node recovers from by itself, after an update:",
        format_table(rows),
        "\n".join((*_describe_gaps(nodes, answers), *_describe_findings(nodes))),
        "\n".join(map(_wrap, notes)),
    )
    return "\n\n".join(filter(None, parts))


def _list_answers(node: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return for each failure whether the node recovers, and what would improve that."""
    found = {each["failure"]: each for each in node["doctor"].get("failures", ())}
    answers = []
    for failure in _FAILURES:
        each = found.get(failure, {"recovers": "unknown", "next_step": "see 'trialboot doctor'"})
        waits = each["recovers"] == "yes" and node["mode"] != "armed"
        answers.append(("once armed" if waits else each["recovers"], each["next_step"]))
    return answers


def _describe_gaps(
    nodes: Mapping[str, Mapping[str, Any]], answers: Mapping[str, Sequence[tuple[str, str]]]
) -> Iterator[str]:
    if observing := [host for host, node in nodes.items() if node["mode"] != "armed"]:
        yield _describe("warning", observing, len(nodes), "not armed, so nothing rolls back")
    gaps = defaultdict(list)
    for host, each in answers.items():
        for failure, (answer, step) in zip(_FAILURES, each, strict=True):
            if answer in {"no", "partly"}:
                gaps[failure, answer, step].append(host)
    for (failure, answer, step), hosts in gaps.items():
        gap = "the node stays down until you reset it" if answer == "no" else "recovers partly"
        text = f"{failure}: {gap}" + f" ({step})" * bool(step)
        yield _describe("warning", hosts, len(nodes), text)


def _describe_findings(nodes: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    findings = defaultdict(list)
    for host, node in nodes.items():
        for row in node["doctor"].get("findings", ()):
            findings[row["mark"], f"{row['subject']}: {row['found']}", row["remedy"]].append(host)
    for mark, text, remedy in sorted(findings, key=lambda each: _MARKS.index(each[0])):
        yield _describe(mark, findings[mark, text, remedy], len(nodes), text, remedy)


def _describe(mark: str, hosts: Sequence[str], total: int, text: str, remedy: str = "") -> str:
    where = "all nodes" if len(hosts) == total > 1 else ", ".join(hosts[:_MOST_NAMES])
    if _MOST_NAMES < len(hosts) < total:
        where += f" and {len(hosts) - _MOST_NAMES} more"
    # The remedy stays on one line, because it may be a command.
    return _wrap(f"{mark} for {where}: {text}") + _quote(f"\n    → {remedy}") * bool(remedy)


def _wrap(text: str) -> str:
    return textwrap.fill(
        _quote(text),
        _WIDTH,
        subsequent_indent="    ",
        break_long_words=False,
        break_on_hyphens=False,
    )


def _quote(text: str) -> str:
    return text.replace("«", "'").replace("»", "'")
