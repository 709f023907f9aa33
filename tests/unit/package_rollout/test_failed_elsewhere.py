"""Tests which versions that have failed on other nodes concern this node."""

from dataclasses import replace

import pytest

from trialboot.core.basic_host_facts import Package
from trialboot.core.board_news import FailedVersions
from trialboot.core.status_enums import Exposure
from trialboot.core.timestamp import add_seconds
from trialboot.package_rollout.stops.failed_elsewhere import (
    GUESS_LASTS,
    OwnVersions,
    find_exposures,
    parse_arriving_packages,
)

AT = "2026-01-01T00:00:00Z"
FAILED = "glibc@1:2.36-10"
FAILURE = FailedVersions(node="w1", at=AT, why="no DNS", versions=(FAILED,))


def having(version: str, **more: object) -> OwnVersions:
    libc = Package(name="libc6", architecture="amd64", version=version, source="glibc")
    return OwnVersions(installed=(libc,), **more)


@pytest.mark.parametrize(
    ("own", "exposure"),
    [
        (having("1:2.36-10", unbooted=(FAILED,)), "unbooted"),
        (having("1:2.36-9", arriving=(("libc6", "1:2.36-10+b1"),)), "unbooted"),
        (OwnVersions(arriving=(("glibc", "1:2.36-10"),)), "unbooted"),
        (having("1:2.36-10", unbooted=(FAILED,), arriving=(("libc6", "1:2.36-9"),)), None),
        (having("1:2.36-10"), "booted"),
        (having("1:2.36-9", plan=(FAILED,), lists_at=AT), "planned"),
        (OwnVersions(plan=(FAILED,)), "planned"),
        (having("1:2.36-9"), "possible"),
        (having("1:2.36-9", lists_at=add_seconds(AT, -1)), "possible"),
        (having("1:2.36-9", lists_at=AT), None),
        (having("1:2.36-11"), None),
        (OwnVersions(), None),
    ],
)
def test_version_concerns_a_node_that_has_it_or_may_get_it(own, exposure) -> None:
    expected = ((exposure, FAILURE),) if exposure else ()
    assert find_exposures([FAILURE], own, AT) == expected


def test_inconclusive_failure_concerns_a_node_only_until_it_has_booted_the_version() -> None:
    doubt = replace(FAILURE, in_doubt=True)
    assert find_exposures([doubt], having("1:2.36-10", unbooted=(FAILED,)), AT)
    assert find_exposures([doubt], having("1:2.36-10"), AT) == ()


def test_guess_ends_after_a_week() -> None:
    assert find_exposures([FAILURE], having("1"), add_seconds(AT, GUESS_LASTS)) == ()


def test_each_version_is_named_once_and_the_most_urgent_first() -> None:
    own = having("1:2.36-10", unbooted=("runc@2",))
    doubt = replace(FAILURE, node="w0", in_doubt=True)
    both = replace(FAILURE, node="w2", versions=(FAILED, "runc@2"))
    assert find_exposures([doubt, FAILURE, both, replace(FAILURE, node="w3")], own, AT) == (
        (Exposure.UNBOOTED, replace(both, versions=("runc@2",))),
        (Exposure.BOOTED, FAILURE),
    )


def test_steps_of_apt_and_dnf_name_what_arrives() -> None:
    steps = (
        "libc6 2.36-9 amd64 same < 2.36-10 amd64 same /var/cache/apt/archives/libc6.deb",
        "new - - none < 1:1 all none /home/my files/new.deb",
        "earlier 1 all none < 2 all none **CONFIGURE**",
        "gone 1 all none > - - none **REMOVE**",
        "runc upgrade 2:1.3.2-1.fc43.x86_64",
        "runc replaced 2:1.3.0-1.fc43.x86_64",
        "vim remove 0:9-1.fc43.noarch",
    )
    assert dict(parse_arriving_packages(steps)) == {
        "libc6": "2.36-10",
        "new": "1:1",
        "runc": "2:1.3.2-1.fc43",
    }


@pytest.mark.parametrize(
    ("running", "exposure"),
    [
        ("k3s v1.36.3+k3s1", "possible"),
        ("k3s v1.36.3+k3s2", "booted"),
        ("k3s v1.36.10+k3s1", None),
        ("kubelet v1.30.0", None),
    ],
)
def test_failed_k3s_concerns_an_older_node_whatever_apt_plans(running, exposure) -> None:
    name, version = running.split()
    own = OwnVersions(running=(Package(name=name, architecture="", version=version),), lists_at=AT)
    failure = replace(FAILURE, versions=("k3s@v1.36.3+k3s2",))
    found = find_exposures([failure], own, add_seconds(AT, GUESS_LASTS))
    assert found == (((exposure, failure),) if exposure else ())
