"""Which actions the pin worker performs, what stays kept, and what a failure means."""

from dataclasses import MISSING, fields, replace

import pytest

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.pinned_trials import (
    DRILLING,
    GUARDED,
    ONCE_NEW,
    ONCE_UNKNOWN,
    OTHER_DEFAULT,
    REBOOT,
    STEADY,
)
from tests.unit.core.trial.stalled_trial import GOOD, MENU, NEW, OTHER, OWN, TRIAL
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import BootStoreError, LoaderError
from trialboot.core.menus.menu import CANDIDATE, MenuEntry
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import (
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Repair,
    SecureRollback,
    Unpin,
)
from trialboot.core.trial.execution import known_good_pinning
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry, Failure
from trialboot.core.update.firmware_substitution import FirmwareSubstitution

THIRD = boot_set("third")
FAILED = Failure(fingerprint=NEW.fingerprint, release="6", why="worse", at="t")
NEEDS_FILES = (LoaderError, "no /boot: the boot loader's files are there")


@pytest.mark.parametrize(
    ("todo", "performed"),
    [
        ((), ()),
        ((ForgetOnce(), Unpin()), (ForgetOnce(), Unpin())),
        ((SecureRollback(GOOD), REBOOT, Unpin()), (SecureRollback(GOOD),)),
        ((REBOOT, Unpin()), ()),
    ],
)
def test_pin_worker_gets_only_actions_before_first_non_pin_action(todo, performed):
    assert known_good_pinning.next_pin_worker_batch(Decision(trial=TRIAL, todo=todo)) == performed


@pytest.mark.parametrize(
    ("actions", "found"), [((), False), ((ForgetOnce(),), False), ((ForgetOnce(), Unpin()), True)]
)
def test_unpin_action_is_detected_among_other_actions(actions, found):
    assert known_good_pinning.has_unpin_action(actions) is found


@pytest.mark.parametrize("record", [None, Unknown("not JSON"), Decision(trial=Trial())])
def test_host_counts_as_pinned_only_if_readable_record_says_so(record):
    assert known_good_pinning.decision_if_known_good_is_default(record) is None
    assert known_good_pinning.decision_if_known_good_is_default(
        Decision(trial=STEADY)
    ) == Decision(trial=STEADY)


@pytest.mark.parametrize(
    ("menu", "empty"), [(MENU, False), (replace(MENU, entries=()), True), (Unknown("odd"), False)]
)
def test_unparsable_menu_does_not_count_as_empty(menu, empty):
    assert known_good_pinning.is_menu_empty(menu) is empty


@pytest.mark.parametrize(
    ("menu", "entry"), [(MENU, OWN), (OTHER_DEFAULT, None), (ONCE_NEW, None), (ONCE_UNKNOWN, None)]
)
def test_known_good_is_reported_to_boot_next_only_if_that_is_certain(menu, entry):
    assert known_good_pinning.next_entry_if_it_is_known_good(menu) == entry


@pytest.mark.parametrize(
    ("trial", "needed"),
    [
        (Trial(), []),
        (STEADY, [GOOD]),
        (GUARDED, [GOOD, NEW]),
        (flat_replace(TRIAL, previous=THIRD), [GOOD, NEW, THIRD]),
    ],
)
def test_boot_store_keeps_candidate_and_both_current_and_previous_known_good(trial, needed):
    assert known_good_pinning.boot_sets_to_keep(trial) == {each.fingerprint for each in needed}


@pytest.mark.parametrize(
    ("trial", "order"), [(STEADY, [GOOD, NEW, THIRD]), (Trial(), [NEW, GOOD, THIRD])]
)
def test_known_good_is_sorted_first_among_kept_boot_sets(trial, order):
    kept = [each.fingerprint for each in (NEW, GOOD, THIRD)]
    assert known_good_pinning.sort_known_good_first(kept, trial) == [
        each.fingerprint for each in order
    ]


@pytest.mark.parametrize(
    ("kept", "evicted"), [([], None), ([GOOD, NEW], None), ([GOOD, NEW, THIRD], THIRD.fingerprint)]
)
def test_eviction_spares_pinned_and_incoming_boot_sets(kept, evicted):
    menu = replace(MENU, known_good=GOOD.fingerprint)
    fingerprints = [each.fingerprint for each in kept]
    assert known_good_pinning.boot_set_to_evict(fingerprints, NEW.fingerprint, menu) == evicted


@pytest.mark.parametrize(
    ("action", "refusal"),
    [
        (SecureRollback(GOOD), None),
        (ForgetOnce(), None),
        (
            Keep(NEW, OTHER.id),
            (BootStoreError, "no /boot: nothing can be kept for the boot loader"),
        ),
        (PinKnownGood(GOOD), NEEDS_FILES),
        (BootOnce(OTHER.id), NEEDS_FILES),
        (Repair(GOOD), NEEDS_FILES),
        (Discard(GOOD), NEEDS_FILES),
        (Unpin(), NEEDS_FILES),
    ],
)
def test_unmounted_boot_partition_allows_only_rollback_actions(action, refusal):
    error = known_good_pinning.unmounted_partition_error(action, "no /boot")
    assert (error and (type(error), str(error))) == refusal


@pytest.mark.parametrize(
    ("trial", "failed", "may"),
    [
        (STEADY, Repair(GOOD), True),
        (STEADY, PinKnownGood(GOOD), False),
        (STEADY, SecureRollback(GOOD), False),
        (replace(STEADY, condemned=(FAILED,)), Repair(GOOD), False),
        *(
            (flat_replace(STEADY, phase=p), Repair(GOOD), False)
            for p in Phase
            if p is not Phase.STEADY
        ),
    ],
)
def test_host_default_is_restored_only_after_failed_repair_in_steady_phase(trial, failed, may):
    assert known_good_pinning.may_restore_host_default(trial, failed) is may


@pytest.mark.parametrize(("trial", "spent"), [(STEADY, True), (DRILLING, False)])
def test_unpin_deletes_pending_one_shot_only_during_drill(trial, spent):
    assert known_good_pinning.make_one_shot_cleanup_action(trial) == ForgetOnce(spent=spent)


KEPT = BootSetWithEntry(entry=CANDIDATE, boot_set=NEW)


@pytest.mark.parametrize(
    ("trial", "named", "once", "is_obsolete"),
    [
        (STEADY, NEW.fingerprint, "", True),
        (Trial(), NEW.fingerprint, "", True),
        (STEADY, "", "", False),
        (STEADY, GOOD.fingerprint, "", False),
        (STEADY, NEW.fingerprint, CANDIDATE, False),
        (flat_replace(STEADY, phase=Phase.ARMED, candidate=KEPT), NEW.fingerprint, "", False),
        (
            flat_replace(STEADY, phase=Phase.ARMED, candidate=replace(KEPT, entry="own")),
            NEW.fingerprint,
            "",
            True,
        ),
        (flat_replace(STEADY, phase=Phase.CONDEMNED, candidate=KEPT), NEW.fingerprint, "", False),
    ],
)
def test_second_entry_stays_while_it_may_be_booted(trial, named, once, is_obsolete):
    entry = MenuEntry(id=CANDIDATE, title="", place=(1,), arguments=f"trialboot.candidate={named}")
    menu = replace(MENU, entries=(*MENU.entries, entry), once=once)
    assert known_good_pinning.is_candidate_entry_obsolete(trial, menu) is is_obsolete


def test_only_a_kept_candidate_is_made_by_the_next_boot_summaries_substitution():
    plan = FirmwareSubstitution(entry="own", source=GOOD, files=("a",))
    unread = {each.name: Unknown("") for each in fields(NextBoot) if each.default is MISSING}
    next_boot = NextBoot(**unread, substitution=plan)
    assert known_good_pinning.find_firmware_substitution(next_boot, KEPT) == plan
    assert (
        known_good_pinning.find_firmware_substitution(next_boot, replace(KEPT, entry="own"))
        is None
    )
    assert known_good_pinning.find_firmware_substitution(None, KEPT) is None
