"""Decisions on a host that has no known-good yet, or only a provisional one."""

from dataclasses import replace
from typing import Final

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.trial.events import Booted
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.trial_settings import TrialSettings

BOOT: Final = BootId("b")
RAN: Final = BootSetWithEntry(entry=EntryId("old"), boot_set=boot_set())
PRESENT: Final = replace(RAN, boot_set=replace(RAN.boot_set, firmware="updated"))
FIRST: Final = Trial(boot=BOOT, running=RAN)


def running_after(trial: Trial, running: BootSetWithEntry | Unknown) -> BootSetWithEntry | None:
    event = Booted(at="2026-01-02T12:30:15Z", boot=BOOT, running=running, once_pending=False)
    return step(trial, event, TrialSettings(armed=True)).trial.running


def test_running_boot_set_is_updated_while_no_known_good_is_pinned() -> None:
    assert running_after(FIRST, PRESENT) == PRESENT


def test_running_boot_set_is_not_updated_once_a_known_good_is_pinned() -> None:
    assert running_after(flat_replace(FIRST, known_good=RAN.boot_set, pinned=True), PRESENT) == RAN


def test_running_boot_set_is_kept_if_later_read_fails() -> None:
    assert running_after(FIRST, Unknown("no menu")) == RAN
