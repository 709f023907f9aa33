"""Reads what decides whether a host gets its boot loader back, besides the trial's record."""

from typing import Final

from trialboot.config import Mode, read_mode
from trialboot.core.daemon_paths import RUN
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state_types import HandbackFacts
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.records.fleet_records import LAST_ANSWER

FORCED: Final = Record(f"{RUN}/handback-forced.json", str)
"""When `trialboot disarm --force` was run: a `Timestamp`. A plain `disarm` deletes it."""


def save_whether_forced(host: Host, *, is_forced: bool) -> None:
    """Store how the host was last disarmed. Raises `StoreError`."""
    if is_forced:
        FORCED.save(host, host.timestamp())
    elif host.exists(FORCED):
        FORCED.remove(host)


def is_handback_forced(host: Host) -> bool:
    """Return whether the operator wants the boot loader back, and has not armed the host since."""
    return FORCED.load(host) is not None and read_mode(host) is Mode.OBSERVE


def read_handback_facts(host: Host, next_boot: NextBoot | None) -> HandbackFacts:
    """Return the facts that belong to a snapshot; None stands for no snapshot in this boot."""
    asked, stopped = LAST_ANSWER.load(host), None
    if isinstance(asked, LastBoardAnswer) and asked.permission.answer is BoardAnswer.FAILED:
        stopped = asked.fingerprint
    return HandbackFacts(
        held_firmware=next_boot.held_firmware if next_boot else (),
        stopped=stopped,
        is_forced=is_handback_forced(host) or bool(next_boot and not next_boot.controlled),
    )
