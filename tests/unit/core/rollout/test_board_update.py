"""What a node knows of its own update beyond the names on the board."""

from dataclasses import replace

from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.updates import GPU, KERNEL, NIC, update
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.rollout.armed_update import wanted_update_as_named_on_board
from trialboot.core.update.update_on_board import BoardUpdate

MERGED = "firmware x2 ab"


def named(*parts):
    next_boot = replace(NEXT_BOOT, wanted=update(KERNEL, NIC, GPU))
    return wanted_update_as_named_on_board(replace(next_boot, parts=parts))


def test_candidate_knows_the_files_behind_a_merged_part():
    assert named(MERGED, KERNEL).all_parts == (MERGED, KERNEL, GPU, NIC)
    assert named(KERNEL).all_parts == (KERNEL,)
    assert named() is None


def test_only_a_candidate_with_firmware_says_that_it_loads_it():
    assert [named(part).loads_firmware for part in (NIC, MERGED, KERNEL)] == [True, True, False]


def test_record_keeps_those_files_unless_there_are_thousands():
    few = named(MERGED, KERNEL)
    stored = parse_record(BoardUpdate, to_json_value(few))
    assert (stored.unmerged, stored.loads_firmware) == (few.unmerged, True)
    assert to_json_value(replace(few, unmerged=(NIC,) * 1001))["unmerged"] == []
