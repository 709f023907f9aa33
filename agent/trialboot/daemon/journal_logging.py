"""Writes to the journal, and notifies systemd that the daemon is ready and alive.

One event is one record with all its fields, and no record is ever read back as state. People and
log shippers find records by MESSAGE_ID (journalctl MESSAGE_ID=...): docs/operations/metrics.md.
"""

import logging
from contextlib import suppress
from typing import Final

from systemd.daemon import notify
from systemd.journal import JournalHandler

from trialboot.core.packages.transaction import Transaction, describe_transaction
from trialboot.core.text.safe_text import escape_to_single_line
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Verdict

STEPPED: Final = "4b7f2a5c0d6e4c1f9a3e8b1d2c5f7a60"
JUDGED: Final = "9d1c3e5f7a2b4c6d8e0f1a3b5c7d9e20"
TROUBLE: Final = "c2e4a6b8d0f24135b7d9e1f3a5c7092b"
TRANSACTED: Final = "e5b0c1d2f3a447968b5c6d7e8f90a1b2"

_log = logging.getLogger("trialboot")


def set_up_journal_logging() -> None:
    """Send log records to the journal with their fields."""
    _log.setLevel(logging.INFO)
    _log.addHandler(JournalHandler(SYSLOG_IDENTIFIER="trialboot"))


def log_phase(before: Trial, after: Trial) -> None:
    """Log that a trial has moved from one phase to another."""
    sentence = after.story[-1].text if after.story else ""
    _write_log_record(
        logging.WARNING,
        sentence or f"{before.phase} → {after.phase}",
        MESSAGE_ID=STEPPED,
        TRIALBOOT_PHASE=after.phase,
        TRIALBOOT_KNOWN_GOOD=after.known_good.release if after.known_good else "",
        TRIALBOOT_CANDIDATE=after.candidate.boot_set.release if after.candidate else "",
    )


def log_verdict(verdict: Verdict) -> None:
    """Log the verdict on this boot with its reasons."""
    text = f"verdict {verdict.outcome}: {'; '.join(verdict.reasons)}"
    _write_log_record(logging.INFO, text, MESSAGE_ID=JUDGED, TRIALBOOT_OUTCOME=verdict.outcome)


def log_transaction(transaction: Transaction, sentence: str) -> None:
    """Log a package transaction that has ended, and what the next boot will change now."""
    _write_log_record(
        logging.INFO,
        f"{describe_transaction(transaction)}. {sentence}",
        MESSAGE_ID=TRANSACTED,
        TRIALBOOT_TRANSACTION=transaction.key,
        TRIALBOOT_STATE=transaction.state,
    )


def log(text: str) -> None:
    """Log a step that an operator may want to follow."""
    _write_log_record(logging.INFO, text)


def log_trouble(text: str) -> None:
    """Log an error; the text should say what to do."""
    _write_log_record(logging.ERROR, text, MESSAGE_ID=TROUBLE)


def _write_log_record(level: int, text: str, **fields: str) -> None:
    """Write one record on one line: journalctl shows control characters as «blob data»."""
    extra = {name: escape_to_single_line(str(value)) for name, value in fields.items()}
    _log.log(level, "%s", escape_to_single_line(text), extra=extra)


def notify_systemd(message: str) -> None:
    """Send one line of sd_notify(3). Without systemd, or if it fails, nothing happens."""
    with suppress(OSError):
        notify(escape_to_single_line(message))
