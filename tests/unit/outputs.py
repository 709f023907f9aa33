"""Each output of trialboot, with a text put into all that others may have written."""

import io
import json
import logging
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import fields, is_dataclass, replace
from typing import Any, Final

from tests.unit.released import samples
from tests.unit.report.states import WISH, trial
from trialboot.cli.terminal import print_json, print_lines, print_message_to_stderr, print_screen
from trialboot.cluster.update_node_object import build_event_body, decide_condition_patch
from trialboot.core.packages.transaction import Transaction
from trialboot.core.python_compat import TextEnum
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.text.pod_quotes import drop_quotes_from_json
from trialboot.core.trial.desired_node_state import NodeEvent
from trialboot.core.verdict import Verdict
from trialboot.daemon import journal_logging
from trialboot.features.doctor.screen import render_doctor_screen
from trialboot.features.fleet.screen import render_fleet_screen
from trialboot.features.history.rules.past_trial import (
    find_trial_for_boot_index,
    index_of_last_failure_or_trial,
)
from trialboot.features.history.trial_html_page import render_trial_page
from trialboot.features.notify.rules.notification import (
    format_notification_line,
    notification_to_json,
)
from trialboot.report.metrics import render_metrics_page
from trialboot.report.screens.next_screen import build_next_boot_screen
from trialboot.report.screens.screen_frame import format_may_reboot_answer
from trialboot.report.screens.status_screen import build_status_screen
from trialboot.report.screens.why_screen import build_why_screen
from trialboot.report.state_file import FORMAT

OUR_WORDS: Final = frozenset(str(word) for kind in TextEnum.__subclasses__() for word in kind)
KEYS_OF_OURS: Final = frozenset(
    {
        *(
            "format",
            "version",
            "at",
            "boot",
            "fingerprint",
            "taken_at",
            "mode",
            "condition",
            "reason",
        ),
    }
)
"""What trialboot itself writes there."""
TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT")

Exit = Callable[[str], str]
EXITS: Final[dict[str, Exit]] = {}


def leaving(way_out: Exit) -> Exit:
    """Take an exit into the table."""
    EXITS[way_out.__name__] = way_out
    return way_out


def spoiled(value: Any, text: str, key: str = "") -> Any:
    """Put a text into each one that others may have written."""
    if is_dataclass(value) and not isinstance(value, type):
        rows = {row.name: getattr(value, row.name) for row in fields(value)}
        return replace(value, **spoiled(rows, text))
    if hasattr(value, "_fields"):
        return value._replace(**spoiled(value._asdict(), text))
    if isinstance(value, Mapping):
        return {name: spoiled(item, text, name) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return type(value)(spoiled(item, text, key) for item in value)
    is_ours = key in KEYS_OF_OURS or isinstance(value, TextEnum) or value in OUR_WORDS
    if not isinstance(value, str) or is_ours or not value or TIME.match(value):
        return value
    return f"{value}{text}{value}"


def states(text: str) -> Iterator[dict[str, Any]]:
    return (spoiled(state, text) for state in samples.states())


def printed(show: Callable[[], None]) -> str:
    """Return what a command prints into a pipe."""
    out = io.StringIO()
    with redirect_stdout(out), redirect_stderr(out):
        show()
    return out.getvalue()


@leaving
def screens(text: str) -> str:
    lines = [line for state in states(text) for line in format_may_reboot_answer(state)]
    return printed(lambda: print_lines(lines))


@leaving
def laid_out_screens(text: str) -> str:
    blocks = [
        block
        for state in states(text)
        for screen in (build_status_screen, build_next_boot_screen, build_why_screen)
        for block in screen(state, verbose=True).to_blocks()
    ]
    blocks += render_fleet_screen(spoiled(samples.busy(), text), "a minute")
    return printed(lambda: print_screen(blocks))


@leaving
def doctor(text: str) -> str:
    found = spoiled(samples.DIAGNOSIS, text)
    return printed(
        lambda: print_screen(
            [*render_doctor_screen(found), *render_doctor_screen(found, verbose=True)]
        )
    )


@leaving
def messages(text: str) -> str:
    return printed(lambda: print_message_to_stderr(f"trialboot: {text}"))


@leaving
def json_for_tools(text: str) -> str:
    value = {"states": [*states(text)]}
    shown = printed(lambda: print_json(value))
    assert json.loads(shown) == {"format": FORMAT, **drop_quotes_from_json(value)}
    return shown


@leaving
def metrics(text: str) -> str:
    return "".join(render_metrics_page(state, 0.0).decode() for state in states(text))


@leaving
def page_for_a_ticket(text: str) -> str:
    history = spoiled(samples.HISTORY, text)
    page = render_trial_page(
        find_trial_for_boot_index(history, index_of_last_failure_or_trial(history)),
        f"node{text}",
        samples.AT,
    )
    return " ".join(page.split())  # a line break is a blank there


@leaving
def programs_of_the_operator(text: str) -> str:
    notice = spoiled(samples.NOTICE, text)
    return (
        f"{format_notification_line(notice, f'host{text}')}\n"
        f"{_texts(notification_to_json(notice, f'host{text}'))}"
    )


@leaving
def api_server(text: str) -> str:
    desired = spoiled(WISH, text)
    notice = NodeEvent(key="k", reason="R", message=f"m{text}", kind="Warning", at=samples.AT)
    return (
        f"{_texts(decide_condition_patch({}, desired))}\n"
        f"{_texts(build_event_body('node', notice))}"
    )


@leaving
def journal_and_supervisor(text: str) -> str:
    told = io.StringIO()
    handler = logging.StreamHandler(told)
    logger = logging.getLogger("trialboot")
    logger.addHandler(handler)
    level = logger.level
    logger.setLevel(logging.INFO)
    try:
        judged = Verdict(outcome=Outcome.WORSE, reasons=(f"r{text}",))
        after = spoiled(trial(Phase.TRIAL, judged=judged), text)
        journal_logging.log_phase(after, after)
        journal_logging.log_verdict(judged)
        run = Transaction(key="k", manager="apt", boot="b", opened_at=1.0, command=f"c{text}")
        journal_logging.log_transaction(run, f"s{text}")
        journal_logging.log_trouble(f"t{text}")
    finally:
        logger.removeHandler(handler)
        logger.setLevel(level)
    return told.getvalue()


def _texts(value: Any) -> str:
    """Return the texts in a document, one below the other, as a program may print them."""
    if isinstance(value, Mapping):
        return "\n".join(map(_texts, value.values()))
    return "\n".join(map(_texts, value)) if isinstance(value, list) else str(value)
