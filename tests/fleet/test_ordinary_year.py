"""The ordinary year: its rates, and what a few weeks of it count."""

from dataclasses import replace
from statistics import fmean

import pytest

from tests.fleet import causes, figures, reboot_count
from tests.fleet.agenda import DAY
from tests.fleet.apt import LIBC
from tests.fleet.bad_packages import BadPackage
from tests.fleet.changes import CARD_LEAVES
from tests.fleet.drawing import Change
from tests.fleet.mixed_world import play_mixed_layout
from tests.fleet.ordinary_year import BREAKS, OrdinaryYear, draw_year
from tests.fleet.runs import Variant

QUIET = replace(
    draw_year(1),
    nights=(("curl",), (), (), (), (), (LIBC,)),
    kernels=(DAY,),
    bad=BadPackage(fault=None),
    bad_kernel=0,
    changes=(),
    events=(),
)


def play(**changes):
    return play_mixed_layout(replace(QUIET, **changes), kind=OrdinaryYear)[0]


def test_years_have_the_rates_that_the_manual_states():
    years = [*map(draw_year, range(200))]
    means = [
        fmean(len(one.kernels) for one in years),
        fmean(sum(map(bool, one.nights)) for one in years),
        fmean(sum(LIBC in night for night in one.nights) for one in years),
        fmean(len(one.changes) for one in years),
        fmean(sum(name == BREAKS for _, name in one.events) for one in years),
    ]
    assert means == pytest.approx([21, 104, 4, 1, 4], rel=0.15)


def test_quiet_week_has_one_reboot_of_each_server_for_the_kernel_and_one_for_libc():
    result = play()
    reboots = [
        result.answers[f"{figures.REBOOTS.name}{part}"]
        for part in ("", f": {reboot_count.KERNEL}", f": {reboot_count.NEW_LIBC}")
    ]
    assert (reboots, result.persons, result.laws) == ([[6], [3], [3]], [], [])
    assert result.answers[f"{figures.YEARS_TYPED.name}: without a real fault"] == [False]


def test_update_that_stands_still_calls_a_person_whose_reason_is_named():
    result = play(nights=((),), changes=(Change(DAY, CARD_LEAVES, is_at_once=False),))
    assert set(result.persons) == {f"for a real fault: kernels stand still after {causes.CARD}"}
    assert result.answers[f"{figures.YEARS_TYPED.name}: for a real fault"] == [True]


@pytest.mark.deep
@pytest.mark.long
@pytest.mark.parametrize("rebooter", ["kured", "fridays"])
def test_all_updates_of_a_whole_year_arrive(rebooter):
    result, _ = Variant(is_year=True, rebooter=rebooter).play_with_trace(4100001)
    assert [one for one in result.laws if one.startswith("progress")] == []
