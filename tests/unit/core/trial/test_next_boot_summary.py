"""What a snapshot has found of a boot is told to the trial whole."""

from dataclasses import fields, replace

from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import AT, GOOD, HERE, booted
from trialboot.core.trial.next_boot_summary import make_booted_event

SEEN = replace(
    NEXT_BOOT,
    taken_at=AT,
    boot=HERE,
    once_pending=True,
    instead="picked",
    unproven="the variable is gone",
    needed_by="an offline update",
    misled="another menu",
)


def test_booted_event_copies_all_boot_fields_from_next_boot() -> None:
    event = make_booted_event(SEEN)
    assert (event.at, event.boot) == (SEEN.taken_at, SEEN.boot)
    for field in fields(event):
        if hasattr(SEEN, field.name):
            assert getattr(event, field.name) == getattr(SEEN, field.name), field.name
    plain = replace(SEEN, instead="", unproven="", needed_by="", misled="")
    assert make_booted_event(plain) == booted(GOOD, HERE, pending=True)
