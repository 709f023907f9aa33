"""Which default settings a host gets."""

from dataclasses import replace

import pytest

from tests.unit.features.doctor.rules.hosts import HOSTS, WHY
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS
from trialboot.features.doctor.rules.default_settings import (
    DefaultSettingFacts,
    list_missing_default_settings,
)

PANIC, WATCHDOG, EARLY, UPGRADES, METRICS = DEFAULT_SETTINGS
NEW_SERVER = DefaultSettingFacts(
    written=frozenset(),
    opted_out=frozenset(),
    wanted=replace(HOSTS, arguments="ro softlockup_panic=1"),
    watchdogs=("iTCO_wdt",),
    watchdog_seconds=0.0,
    watchdog_claim="",
    is_node=True,
)


@pytest.mark.parametrize(
    ("other", "left_out"),
    [
        ({}, ()),
        ({"wanted": replace(HOSTS, arguments="panic=0")}, (PANIC,)),
        ({"wanted": replace(HOSTS, image=object())}, (PANIC,)),
        ({"wanted": WHY}, (PANIC,)),
        ({"written": {PANIC}}, ()),
        ({"written": {UPGRADES, EARLY}}, (UPGRADES, EARLY)),
        ({"written": {WATCHDOG}}, (WATCHDOG, EARLY)),
        ({"opted_out": {*DEFAULT_SETTINGS}}, DEFAULT_SETTINGS),
        ({"opted_out": {WATCHDOG}, "watchdog_seconds": 30.0}, (WATCHDOG, EARLY)),
        ({"watchdogs": ("Software Watchdog", "iTCO_wdt")}, (WATCHDOG, EARLY)),
        ({"watchdogs": WHY}, (WATCHDOG, EARLY)),
        ({"watchdog_seconds": WHY}, (WATCHDOG, EARLY)),
        ({"watchdog_seconds": 30.0}, (WATCHDOG,)),
        ({"watchdog_seconds": 30.0, "watchdogs": ()}, (WATCHDOG, EARLY)),
        ({"watchdog_claim": "sbd needs it"}, (WATCHDOG, EARLY)),
        ({"is_node": False}, (METRICS,)),
        ({"written": {METRICS}}, (METRICS,)),
        ({"metrics_claim": "allow.conf"}, (METRICS,)),
    ],
)
def test_host_gets_what_it_lacks_and_nobody_else_has_decided(other, left_out) -> None:
    missing = list_missing_default_settings(replace(NEW_SERVER, **other))
    assert {*missing} == {*DEFAULT_SETTINGS} - {*left_out}
