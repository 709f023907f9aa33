"""The manual's table of waits has each reason of the code, its limit, and alerts that exist."""

import re

import pytest

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.kernel_series import behind_alert_after
from tests.fleet.node import POLICY
from tests.fleet.rebooters import PACKAGING, kured_values
from trialboot.core.formats.duration import parse_duration
from trialboot.core.rollout.board import BoardSettings
from trialboot.core.status_enums import IN_VAIN
from trialboot.core.trial.queries.pending_update import PendingUpdateReason
from trialboot.core.trial.state_machine.second_trial import UNWELL_PAUSE
from trialboot.features.fleet.rules.board import board_memory
from trialboot.features.fleet.rules.board.evidence_on_update import NEXT_LASTS
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.trials.failures_that_stop_update import (
    RETRY_LASTS,
    SECOND_TRIAL_PAUSE,
)
from trialboot.features.fleet.rules.trials.server_majority import YIELD_LASTS

WAITS = (PACKAGING.parent / "docs/operations/why-it-waits.md").read_text()
PAGE = WAITS.split("\n## What an update waits for\n")[1].partition("\n## ")[0]
ROWS = [
    [cell.strip() for cell in line.split("|")[1:-1]]
    for line in PAGE.splitlines()
    if line.startswith("| ") and not line.startswith("| reason |")
]
REASONS = " ".join(row[0] for row in ROWS)
QUOTES = re.findall(r'"(.+?)"', REASONS)
SENTENCES = [*(re.sub("[«»]", "'", wait.value) for wait in BoardWaitReason), IN_VAIN]
SENTENCES += [board_memory.RESTORED, board_memory.BOARD_IS_DELETED, board_memory.LOST_FROM_BOARD]
ALERTS = set(re.findall(r"Trialboot[A-Z]\w+", PAGE))


def seconds_in(text):
    units = {"minute": MINUTE, "hour": HOUR, "day": DAY}
    found = re.findall(r"\b(?:(\d+)|an?) (minute|hour|day)", text)
    return [int(count or 1) * units[unit] for count, unit in found]


def test_each_reason_of_a_node_has_one_row():
    assert sorted(re.findall(r"`(\w+)`", REASONS)) == sorted(PendingUpdateReason)


def test_each_sentence_of_the_board_has_one_row():
    assert [one for one in SENTENCES if sum(quote in one for quote in QUOTES) != 1] == []
    assert [quote for quote in QUOTES if not any(quote in one for one in SENTENCES)] == []


def test_each_wait_has_an_end():
    assert [reason for reason, awaited, end, _ in ROWS if not (awaited and end)] == []


@pytest.mark.parametrize(
    ("reason", "limits"),
    [
        ("`doubt`", [POLICY.pause_seconds, UNWELL_PAUSE]),
        ("is still in its soak", [BoardSettings().soak]),
        ("a second time", [RETRY_LASTS]),
        ("was inconclusive", [SECOND_TRIAL_PAUSE]),
        ("is to be rebooted first", [NEXT_LASTS]),
        ("has missed the last update", [YIELD_LASTS]),
        ("restored or replaced", [board_memory.REPORTS_AWAITED, board_memory.LOST_FAILURE_STANDS]),
        ("the board is deleted", [board_memory.BOARD_AWAITED]),
        ("kured's lock", [parse_duration(kured_values()["lockTtl"])]),
    ],
)
def test_limits_are_those_of_the_code(reason, limits):
    assert [seconds_in(row[2]) for row in ROWS if reason in row[0]] == [limits]


def test_alerts_are_shipped():
    rules = "".join(file.read_text() for file in PACKAGING.glob("cluster/prometheus/*.yml"))
    assert ALERTS - set(re.findall(r"alert: (\w+)", rules)) == set()
    assert f"fires after {behind_alert_after() // DAY:.0f} days" in PAGE


def test_no_alert_about_a_wait_pauses_kured():
    values = kured_values()
    assert values["alertFilterMatchOnly"]
    assert [name for name in ALERTS if re.search(values["alertFilterRegexp"], name)] == []
