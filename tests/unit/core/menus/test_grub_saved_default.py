"""GRUB's saved default is taken over and given back; what would replace it at a boot is seen."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.menus.grub_saved_default import (
    PREVIOUS,
    with_default_entry,
    with_known_good_fallback,
    without_known_good_fallback,
    without_trialboot_settings,
)
from trialboot.core.menus.menu import ADMIN_SAVED, KNOWN_GOOD

THEIRS = {"theirs": "a"}
ADMIN_OURS = (ADMIN_SAVED, KNOWN_GOOD)
"""We never write it: what is remembered is what was there before ours."""
VALUES = st.dictionaries(
    st.sampled_from(["saved_entry", PREVIOUS, ADMIN_SAVED, "next_entry", "theirs"]),
    st.sampled_from(["", "a", "b", KNOWN_GOOD]),
)


@pytest.mark.parametrize(
    ("before", "admin"),
    [
        ({}, {ADMIN_SAVED: ""}),
        ({"saved_entry": "a"}, {ADMIN_SAVED: "a"}),
        ({"saved_entry": KNOWN_GOOD}, {}),
        ({"saved_entry": KNOWN_GOOD, ADMIN_SAVED: "a"}, {ADMIN_SAVED: "a"}),
        ({"saved_entry": "a", PREVIOUS: "b"}, {ADMIN_SAVED: "b"}),
        ({"saved_entry": "a", PREVIOUS: ""}, {ADMIN_SAVED: "a"}),
        ({"saved_entry": KNOWN_GOOD, PREVIOUS: "b", ADMIN_SAVED: "a"}, {ADMIN_SAVED: "b"}),
        ({"saved_entry": "a", PREVIOUS: KNOWN_GOOD, ADMIN_SAVED: "b"}, {ADMIN_SAVED: "b"}),
    ],
)
def test_pinning_saves_host_default_and_clears_prev_saved_entry(before, admin):
    assert with_default_entry({**THEIRS, **before}, KNOWN_GOOD) == {
        **THEIRS,
        **admin,
        "saved_entry": KNOWN_GOOD,
    }


def test_changing_default_again_keeps_backup_of_host_default():
    before = {"saved_entry": KNOWN_GOOD, ADMIN_SAVED: "a", PREVIOUS: "b"}
    assert with_default_entry(before, "c") == {"saved_entry": "c", ADMIN_SAVED: "a"}


OURS = {"saved_entry": KNOWN_GOOD}
OURS_FOR_A = {**OURS, ADMIN_SAVED: "a"}
C = {"saved_entry": "c"}


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({**OURS_FOR_A, "next_entry": "b"}, {"saved_entry": "a", "next_entry": "b"}),
        ({**OURS_FOR_A, "next_entry": KNOWN_GOOD}, {"saved_entry": "a"}),
        ({**C, "next_entry": KNOWN_GOOD}, C),
        ({**OURS, ADMIN_SAVED: ""}, {}),
        (OURS, {}),
        ({**C, ADMIN_SAVED: "a"}, C),
        ({**C, "next_entry": "b"}, {**C, "next_entry": "b"}),
        ({**C, PREVIOUS: KNOWN_GOOD, ADMIN_SAVED: "a"}, {**C, PREVIOUS: "a"}),
        ({**C, PREVIOUS: KNOWN_GOOD}, C),
        ({**C, "fallback": f"{KNOWN_GOOD} 1"}, {**C, "fallback": "1"}),
    ],
)
def test_removing_trialboot_variables_restores_host_default(before, after):
    assert without_trialboot_settings({**THEIRS, **before}) == {**THEIRS, **after}


@given(VALUES)
def test_unpinning_leaves_no_reference_to_known_good_entry(values):
    values = {name: value for name, value in values.items() if (name, value) != ADMIN_OURS}
    left = without_trialboot_settings(with_default_entry(values, KNOWN_GOOD))
    followed = ("saved_entry", PREVIOUS, "next_entry")
    assert KNOWN_GOOD not in {left.get(name) for name in followed}
    assert ADMIN_SAVED not in left


@given(VALUES)
def test_foreign_one_shot_survives_pinning_and_unpinning(values):
    once = {name: value for name, value in values.items() if name == "next_entry"}
    left = without_trialboot_settings(with_default_entry(values, KNOWN_GOOD))
    kept = {} if KNOWN_GOOD in once.values() else once
    assert {name: value for name, value in left.items() if name == "next_entry"} == kept


@pytest.mark.parametrize(
    ("own", "falls_to"),
    [
        ({}, KNOWN_GOOD),
        ({"fallback": "1 2"}, f"{KNOWN_GOOD} 1 2"),
        ({"fallback": "2 trialboot-known-good"}, f"{KNOWN_GOOD} 2 {KNOWN_GOOD}"),
    ],
)
def test_known_good_is_added_to_and_removed_from_fallback_list(own, falls_to):
    taken = with_known_good_fallback({**THEIRS, **own})
    assert taken == {**THEIRS, "fallback": falls_to} == with_known_good_fallback(taken)
    assert without_known_good_fallback(taken) == {**THEIRS, **own}
