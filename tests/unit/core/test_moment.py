"""A duration comes from the uptime, whatever the date does."""

import pytest

from trialboot.core.moment import Moment

NOON = Moment(at="2027-01-08T12:00:00Z", boot="first", uptime=1000.0)


@pytest.mark.parametrize(
    "date", ["2027-01-08T12:05:00Z", "2026-01-01T00:00:00Z", "2099-01-01T00:00:00Z"]
)
def test_within_a_boot_the_date_does_not_matter(date):
    assert Moment(at=date, boot="first", uptime=1300.0).seconds_since(NOON) == 300


def test_duration_across_a_reboot_comes_from_the_dates():
    assert Moment(at="2027-01-08T13:00:00Z", boot="next", uptime=60.0).seconds_since(NOON) == 3600


def test_an_earlier_boot_is_older_than_this_one_even_if_the_clock_was_set_back():
    assert Moment(at="2027-01-08T09:00:00Z", boot="next", uptime=60.0).seconds_since(NOON) == 60


def test_moment_of_an_older_release_has_only_its_date():
    older = Moment(at=NOON.at, boot="", uptime=0.0)
    assert Moment(at="2027-01-08T12:01:00Z", boot="first", uptime=900.0).seconds_since(older) == 60


def test_earlier_moment_gets_its_date_by_the_clock_as_it_is_now():
    now = Moment(at="2027-01-08T09:00:00Z", boot="first", uptime=1300.0)
    assert now.redate(NOON) == "2027-01-08T08:55:00Z"
