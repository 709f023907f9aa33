"""An automatic reboot happens only if it ends on the known-good and interrupts no work."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.stalled_trial import GOOD, MENU, NEW
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.trial.execution.rollback_check import (
    why_reboot_may_not_load_known_good,
    why_rollback_waits,
)

PINNED = replace(MENU, known_good=GOOD.fingerprint)
IN_DOUBT = "a restart may not end on the known-good: "


@pytest.mark.parametrize(
    ("work", "why"),
    [
        ("", ""),
        ("dpkg", "the reboot into the known-good waits: dpkg must not be cut off"),
        (Unknown("no /proc"), "the reboot into the known-good waits: no /proc"),
    ],
)
def test_rollback_waits_if_other_work_is_running_or_unknown(work, why):
    assert why_rollback_waits(work) == why


@pytest.mark.parametrize(
    ("change", "faults", "why"),
    [
        ({}, (), ""),
        ({}, ("",), ""),
        ({}, ("", "it adds «mem=64M»", "another edit"), f"{IN_DOUBT}it adds «mem=64M»"),
        ({"once_uncertainty": "no block"}, (), f"{IN_DOUBT}no block"),
        ({"once": "new"}, (), "a restart would end on «new»: one-shot «new»"),
        ({"saved": "old"}, ("an edit",), "a restart would end on «old»: saved default «old»"),
        (
            {"known_good": NEW.fingerprint},
            (),
            "a restart would end on «trialboot-known-good»: saved default «trialboot-known-good»",
        ),
    ],
)
def test_rollback_requires_that_next_boot_loads_intact_known_good(change, faults, why):
    assert why_reboot_may_not_load_known_good(replace(PINNED, **change), GOOD, faults) == why
