"""The plugin's work grows no faster than the cluster."""

from dataclasses import replace
from functools import partial

import pytest

from tests.unit.call_counts import assert_work_grows_linearly
from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules.clusters import (
    ARMED,
    BLESSED,
    LEAVES_OUT,
    LONG_AGO,
    PACKAGE_FAILURE,
    STEADY,
    data,
    node,
    report,
    soaking,
    upgrading,
)
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.timestamp import add_seconds


def soaks(number):
    entry = soaking(f"a{number}", 35)
    return node(entry.node, BLESSED), replace(entry, at=add_seconds(entry.at, number))


def follows_late(number):
    return node(f"b{number}", replace(ARMED, late=7200, since=add_seconds(at(5), number))), None


def requests_reboot(number):
    return node(f"b{number}", ARMED), report(f"b{number}", BoardReportKind.NEXT, 55)


def upgrades(number):
    return node(f"a{number}", STEADY), upgrading(f"a{number}")


def had_a_bad_package(number):
    return node(f"b{number}", LEAVES_OUT), replace(PACKAGE_FAILURE, node=f"b{number}", at=LONG_AGO)


@pytest.mark.parametrize(
    "kinds",
    [
        (soaks, follows_late),
        (soaks, requests_reboot),
        (upgrades, had_a_bad_package),
    ],
    ids=lambda kinds: kinds[-1].__name__,
)
def test_status_of_four_times_the_nodes(kinds):
    def prepare(count):
        laptop, made = Laptop("steady"), [kind(n) for kind in kinds for n in range(count)]
        laptop.nodes = [each for each, _ in made]
        laptop.board = data(*(entry for _, entry in made if entry), budget="2")
        return partial(laptop.type, "status")

    assert prepare(2)() == 0
    assert_work_grows_linearly(prepare, 32)
