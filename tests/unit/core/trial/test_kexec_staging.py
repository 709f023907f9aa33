"""kexec starts the armed candidate at a reboot, and nothing else ever."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.stalled_trial import GOOD, MENU, NEW, OTHER, TRIAL
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.menus.menu import KEXEC, OWN_BLOCK, OneShotCarrier
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.execution.kexec_staging import KexecFacts, select_kexec_entry
from trialboot.core.trial.state_types import BootSetWithEntry, Probation

ASKING = replace(MENU, once="new", carrier=OneShotCarrier(KEXEC, "/boot/grub"))
NOW = KexecFacts(
    rebooting=True,
    armed=True,
    against=(),
    taken=False,
    trial=TRIAL,
    menu=ASKING,
    boot_next="",
)


def test_armed_candidate_is_selected_for_kexec() -> None:
    assert select_kexec_entry(NOW) == OTHER


def test_guarded_known_good_on_probation_is_selected_for_kexec() -> None:
    assert TRIAL.candidate
    probation = Probation(blessed=TRIAL.candidate, since=NEVER, guard=TRIAL.candidate.entry)
    trial = flat_trial(known_good=NEW, previous=GOOD, pinned=True, probation=probation)
    assert select_kexec_entry(replace(NOW, trial=trial)) == OTHER


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"rebooting": False}, "the machine does not reboot"),
        ({"rebooting": Unknown("systemctl: gone")}, "systemctl: gone"),
        ({"armed": False}, "trialboot is not armed"),
        ({"armed": Unknown("unknown key: mod")}, "unknown key: mod"),
        ({"taken": True}, "somebody else has a kernel staged"),
        ({"against": ("no kexec", "read-only")}, "no kexec; read-only"),
        ({"trial": None}, "there is no record"),
        ({"trial": Unknown("not JSON")}, "not JSON"),
        ({"menu": Unknown("/boot is empty")}, "/boot is empty"),
        ({"menu": replace(ASKING, carrier=None)}, "one-shots are not taken from kexec here"),
        (
            {"menu": replace(ASKING, carrier=OneShotCarrier(OWN_BLOCK, "/boot/plain"))},
            "one-shots are not taken from kexec here",
        ),
        ({"trial": flat_replace(TRIAL, phase=Phase.TRIAL)}, "no candidate is armed"),
        ({"trial": flat_replace(TRIAL, candidate=None)}, "no candidate is armed"),
        ({"trial": flat_replace(TRIAL, pinned=False)}, "no candidate is armed"),
        (
            {"menu": replace(ASKING, saved="new")},
            "the boot loader's default, «new», is not the known-good",
        ),
        (
            {"trial": flat_replace(TRIAL, known_good=NEW)},
            "the boot loader's default, «trialboot-known-good», is not the known-good",
        ),
        ({"boot_next": "Boot0003 «x»"}, "«Boot0003 «x»» is to be booted once more"),
        ({"boot_next": Unknown("EFI variables: EIO")}, "EFI variables: EIO"),
        (
            {
                "trial": flat_replace(
                    TRIAL, candidate=BootSetWithEntry(entry=EntryId("x"), boot_set=GOOD)
                )
            },
            "«new» is to be booted once, and «x» is armed",
        ),
        (
            {
                "menu": replace(
                    ASKING, entries=(MENU.entries[0], replace(OTHER, uncertainty="no kernel"))
                )
            },
            "one-shot «new» leads to «new»: no kernel",
        ),
    ],
)
def test_kexec_is_skipped_if_any_precondition_fails(change: dict[str, Any], why: str) -> None:
    assert select_kexec_entry(replace(NOW, **change)) == Unknown(why)
