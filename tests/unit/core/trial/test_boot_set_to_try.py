"""Which firmware a trial loads, given what is installed, in the initrd, and known to fail."""

from dataclasses import replace
from itertools import permutations

import pytest

from tests.histories.files import Files, read_firmware
from tests.histories.snapshots import with_copies
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Phase
from trialboot.core.trial.blame import assign_blame, does_failure_stop_boot_set, list_suspects
from trialboot.core.trial.boot_set_to_try import FirmwareFacts, derive_wanted_boot
from trialboot.core.trial.held_back_firmware import FirmwareFailure
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry, Failure, StartedStage
from trialboot.core.update.changed_parts import (
    describe_update,
    find_firmware_needed_by_new_drivers,
    list_changed_parts,
    list_current_dependency_versions,
)
from trialboot.core.update.firmware_changes import firmware_changes
from trialboot.core.update.firmware_parts import firmware_part_display_name
from trialboot.core.update.update import FailureDependency
from trialboot.core.update.update_on_board import BoardUpdate

GOOD = Files(drivers={"ice": ("b", "a")}, installed={"a": "old"}, in_initrd={"a": "old"})
BAD = replace(GOOD, installed={"a": "new"})
FRESH = Trial()
CHANGES = {
    "changed": {"a": "new"},
    "linked": {"a": "-> a2", "a2": "new"},
    "compressed": {"a.zst": "new.zst"},
    "added": {"a": "old", "b": "new"},
    "removed": {},
}


def derive(good, own, trial=FRESH, elsewhere=(), previous=None, obstacle=None):  # noqa: PLR0917  defaults
    """Return what is wanted, the files that it boots, and its update."""

    def apply(plan):
        return own.with_plan(plan, good if plan.source == good.detail.boot_set else previous)

    unpacked = (*good.unpacked, *own.unpacked)
    facts = FirmwareFacts(
        entry="own",
        own=with_copies(own, unpacked),
        good=with_copies(good, unpacked),
        loaded=good.loaded,
        elsewhere=elsewhere,
        read_previous=lambda: previous and with_copies(previous),
        identify=lambda *_: BoardUpdate(parts=(), node_group=""),
        hash_initrds=lambda plan, _: obstacle or apply(plan).detail.boot_set.initrd,
    )
    wanted = derive_wanted_boot(trial, facts)
    files, boots = (
        apply(wanted.plan) if wanted.plan and not obstacle else own,
        (wanted.base, wanted.detail),
    )
    assert files.detail.boot_set == wanted.detail.boot_set
    rows, present = (
        firmware_changes(*boots, good.loaded),
        list_current_dependency_versions(facts.own.detail, (), ()),
    )
    return wanted, files, describe_update(*boots, rows, good.loaded, present)


def failed(good, own, *errors):
    wanted, _, update = derive(good, own)
    tried = BootSetWithEntry(entry="e", boot_set=wanted.detail.boot_set, update=update)
    failure = Failure(
        fingerprint=tried.boot_set.fingerprint,
        release=tried.boot_set.release,
        why="",
        at="",
        kernel_errors=errors,
    )
    failure = replace(failure, blame=assign_blame(failure, update))
    return Trial(stage=StartedStage(Phase.RECOVERED, tried), condemned=(failure,))


def failed_elsewhere(own):
    parts = derive(GOOD, own)[2].parts
    return (FirmwareFailure(parts=parts, is_proven=True, release="", node="b"),)


def rebuilt(files, **changes):
    return replace(files, in_initrd=files.installed, initrd="rebuilt", **changes)


def contents(folder):
    return [read_firmware(folder, name) for name in "ab"]


@pytest.mark.parametrize("installed", CHANGES.values(), ids=CHANGES)
def test_trial_loads_what_is_installed_and_is_not_repeated(installed):
    own = replace(GOOD, installed=installed)
    _, tried, _ = derive(GOOD, own)
    assert contents(tried.in_initrd) == contents(installed)
    assert derive(tried, own)[1].detail == tried.detail
    assert derive(GOOD, rebuilt(own))[0].plan is None


def test_wanted_boot_set_stays_when_the_driver_is_unloaded():
    tried, own = (replace(each, drivers={}) for each in (derive(GOOD, BAD)[1], BAD))
    assert derive(tried, own)[1].detail == tried.detail
    assert derive(replace(GOOD, drivers={}), own)[0].plan is None


@pytest.mark.parametrize("early", [frozenset(), frozenset({"ice"})])
def test_first_file_goes_into_an_initrd_that_has_its_driver(early):
    good = replace(GOOD, installed={}, in_initrd={}, early=early)
    assert bool(derive(good, replace(good, installed={"a": "new"}))[0].plan) is bool(early)


@pytest.mark.parametrize("installed", CHANGES.values(), ids=CHANGES)
def test_known_good_with_a_stale_initrd_supplies_what_it_really_loaded(installed):
    first = replace(GOOD, installed=installed)
    trial, own = failed(first, rebuilt(first)), rebuilt(first, kernel=1)
    _, tried, update = derive(first, own, trial)
    assert contents(tried.in_initrd) == contents(tried.installed) == ["old", ""]
    assert update.parts == ("kernel 6.12.1 #1 SMP",)
    assert derive(tried, own, trial)[1].detail == tried.detail


def test_file_that_only_the_initrds_generator_adds_is_left_alone():
    good = replace(GOOD, installed={})
    assert derive(good, replace(good, kernel=1))[0].plan is None


def test_file_that_the_trial_cannot_load_is_no_part_of_it():
    wanted, _, update = derive(GOOD, BAD, obstacle=Unknown("a unified image"))
    assert (wanted.obstacle, update.parts) == ("a unified image", ())


@pytest.mark.parametrize(
    ("own", "here", "there"),
    [
        (BAD, "new", "new"),
        (replace(BAD, installed={"a": "new", "unused": "1"}), "new", "new"),
        (rebuilt(BAD), "old", "new"),
        (rebuilt(BAD, kernel=1), "old", "old"),
        (replace(BAD, arguments=("quiet",)), "old", "old"),
        (replace(BAD, microcode=1), "old", "old"),
    ],
)
def test_no_trial_is_made_only_to_hold_firmware_back(own, here, there):
    results = derive(GOOD, own, failed(GOOD, BAD)), derive(GOOD, own, FRESH, failed_elsewhere(BAD))
    assert [files.installed["a"] for _, files, _ in results] == [here, there]
    assert [*map(firmware_part_display_name, results[0][0].held)] == ["a"]


def test_firmware_is_not_blamed_for_an_argument_that_came_with_it():
    trial = failed(GOOD, replace(BAD, arguments=("bad",)))
    assert not derive(GOOD, BAD, trial)[0].held


@pytest.mark.parametrize("accepted", [rebuilt(BAD), replace(GOOD, microcode=1)])
def test_next_kernel_does_without_accepted_firmware_that_has_failed_elsewhere(accepted):
    own, failures = replace(accepted, kernel=1), failed_elsewhere(accepted)
    tried = derive(accepted, own, FRESH, failures, GOOD)[1]
    assert (tried.installed, tried.microcode) == (GOOD.installed, 0)
    assert not derive(accepted, accepted, FRESH, failures, GOOD)[0].held
    assert not derive(accepted, own, FRESH, failures, rebuilt(accepted, kernel=9))[0].held


@pytest.mark.parametrize(("asked", "needed"), [("ba", ""), ("bac", "c"), ("b", "b")])
def test_new_file_is_needed_if_it_is_newly_asked_for_or_has_lost_its_fallback(asked, needed):
    own = replace(GOOD, drivers={"ice": tuple(asked)}, installed=dict.fromkeys("abc", "1"))
    assert [*find_firmware_needed_by_new_drivers(GOOD.detail, own.detail, GOOD.loaded)] == [
        *needed
    ]


@pytest.mark.parametrize("asked", ["a.bin", "*.bin"])
def test_file_behind_an_unchanged_link_is_known_by_the_links_name(asked):
    good, own = (
        Files(drivers={"ice": (asked,)}, installed={"a.bin": "-> a2", "a2": x}, in_initrd={})
        for x in "12"
    )
    update = derive(good, own)[2]
    assert {each.name: each.parts for each in update.requests}["a.bin"] == update.parts != ()


@pytest.mark.parametrize("field", ["initrd", "modules", "devicetree"])
def test_file_that_each_host_builds_is_a_part_by_its_hash(field):
    after = replace(GOOD.detail, boot_set=replace(GOOD.detail.boot_set, **{field: "1"}))
    assert [part.split()[0] for part in list_changed_parts(GOOD.detail, after, ())] == [field]


def test_image_is_known_by_its_digest():
    images = ("a:1@sha256:1", "b/a@sha256:1", "a:2")
    one, same, other = (
        next(list_current_dependency_versions(GOOD.detail, (), [("x", x)])) for x in images
    )
    assert one == same != other


@pytest.mark.parametrize("installed", [CHANGES["changed"], CHANGES["compressed"]])
def test_recalled_file_is_held_back_although_no_node_has_named_it(installed):
    recall = FirmwareFailure(parts=(), recall="firmware a", is_proven=True, release="", node="b")
    own = rebuilt(replace(GOOD, installed=installed), kernel=1)
    assert derive(GOOD, own, FRESH, (recall,))[1].installed == GOOD.installed
    accepted = replace(own, kernel=0)
    assert derive(accepted, own, FRESH, (recall,), GOOD)[1].installed == GOOD.installed
    assert not derive(GOOD, own, FRESH, (replace(recall, recall="firmware b"),))[0].held


def test_failed_file_stays_held_back_behind_a_new_link():
    moved = replace(GOOD, installed=CHANGES["linked"])
    for known in ((failed(GOOD, BAD),), (FRESH, failed_elsewhere(BAD))):
        assert derive(GOOD, moved, *known)[1].installed == GOOD.installed


def test_link_comes_back_with_its_target_that_the_failed_node_never_had():
    good = rebuilt(replace(GOOD, installed={"a": "-> a1", "a1": "older"}))
    tried = derive(good, rebuilt(BAD, kernel=1), FRESH, failed_elsewhere(BAD))[1]
    assert tried.installed == good.installed


def test_file_that_came_back_after_the_new_kernels_initrd_was_built_is_loaded():
    own = replace(BAD, kernel=1, in_initrd={}, early=frozenset({"ice"}))
    assert derive(GOOD, own)[1].in_initrd == BAD.installed


def test_link_in_the_initrd_does_not_lose_its_target():
    good = rebuilt(replace(GOOD, installed={"a": "-> a2", "a2": "old"}))
    own = replace(BAD, in_initrd=CHANGES["linked"])
    tried = derive(good, own)[1]
    assert contents(tried.in_initrd) == ["new", ""]
    assert derive(tried, own)[1].detail == tried.detail


PACKINGS = ("changed", "linked", "compressed")
SAME_BYTES = replace(GOOD, installed={"a.zst": "old.zst"})


def is_stopped(trial, own):
    wanted, _, update = derive(GOOD, own)
    target = BootSetWithEntry(entry="e", boot_set=wanted.detail.boot_set, update=update)
    return does_failure_stop_boot_set(trial.condemned[0], target)


@pytest.mark.parametrize("packings", [*permutations(PACKINGS, 2)], ids="-".join)
def test_failed_file_is_recognised_however_it_is_packed(packings):
    first, second = (replace(GOOD, installed=CHANGES[each]) for each in packings)
    trial = failed(GOOD, first)
    assert derive(GOOD, second, trial)[1].installed == GOOD.installed
    assert is_stopped(trial, second)
    fixed = replace(GOOD, installed={"a.zst": "fixed.zst"})
    assert derive(GOOD, fixed, trial)[1].installed == fixed.installed
    assert not is_stopped(trial, fixed)


def test_file_that_was_only_repacked_is_suspect_if_it_fails_alone_or_is_named():
    def suspects(own, *errors):
        return {x.split()[0] for x in list_suspects(failed(GOOD, own, *errors).condemned[0])}

    both = rebuilt(SAME_BYTES, kernel=1)
    assert suspects(both) == {"kernel"}
    assert suspects(SAME_BYTES) == suspects(both, "ice: cannot unpack a") == {"firmware"}


def test_failed_packing_does_not_stop_another_one():
    linked = replace(GOOD, installed={"a": "-> a2", "a2": "old"})
    assert not is_stopped(failed(GOOD, SAME_BYTES), linked)


def test_repacking_gives_a_driver_no_other_firmware():
    updates = (derive(GOOD, own)[2] for own in (GOOD, SAME_BYTES, BAD))
    one, same, other = (FailureDependency.DRIVER.select(each.dependencies) for each in updates)
    assert one == same != other


def test_links_that_leave_the_tree_are_not_taken_for_the_same_file():
    good, own = (replace(GOOD, installed={"a": f"-> /etc/{x}"}, in_initrd={}) for x in "12")
    update = derive(good, own)[2]
    assert (len(update.parts), update.repacked, update.plain_names) == (1, (), ())


def test_repacked_file_is_recognised_without_the_file_that_came_with_it():
    trial = failed(GOOD, replace(GOOD, installed={"a": "new", "b.zst": "1.zst"}), "ice: a is bad")
    assert is_stopped(trial, replace(GOOD, installed=CHANGES["compressed"]))


@pytest.mark.parametrize("others", [{}, {"b": "1"}])
def test_moved_file_is_recognised_from_a_report_that_has_only_its_stored_hash(others):
    failures = failed_elsewhere(replace(GOOD, installed=CHANGES["compressed"] | others))
    moved = replace(GOOD, installed={"a.zst": "-> a2.zst", "a2.zst": "new.zst"})
    assert derive(GOOD, moved, FRESH, failures)[1].installed == GOOD.installed
