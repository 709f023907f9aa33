"""doctor names the setting that keeps the log of a panic away."""

from dataclasses import replace

from tests.unit.features.doctor.rules.hosts import WELL
from trialboot.core.basic_host_facts import CrashRecorders
from trialboot.features.doctor.rules.crash_logs import check_panic_logs_are_saved
from trialboot.features.doctor.rules.facts_and_rows import note


def test_lost_log_is_a_note_with_its_cause() -> None:
    host = replace(WELL, keepers=CrashRecorders(lost="pstore.conf has Storage=journal"))
    assert check_panic_logs_are_saved(host) == note(
        "the log of a panic is not found, because pstore.conf has Storage=journal",
        "change that setting, or a panic looks like a power cut",
    )
