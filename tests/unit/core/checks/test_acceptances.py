"""What an accepted loss covers, and when its acceptance ends."""

import pytest

from trialboot.core.checks.accepted_losses import (
    Acceptance,
    LastLosses,
    Losses,
    covered_lines,
    frees_failed_trial,
    has_acceptance_ended,
    uncovered_subjects,
    without_subjects_of_lost_links,
)
from trialboot.core.checks.network.pings import without_ping_groups

AT, LATER = "2026-01-01T00:00:00Z", "2026-01-08T00:00:00Z"
LINK, ROUTE = ("link: eth1",) * 2, ("route: 10.7.0.0/24 dev eth1 table 254",) * 2
GPUS, PEERS = ("resource: a/gpu", "resource: a/gpu: 8"), ("tunnels: vx", "tunnels: vx: 3")


def test_link_covers_what_is_on_it_and_nothing_else() -> None:
    its = [ROUTE[0], "gateway: IPv4 on eth1", "rule: from all iif eth1 lookup 7", "tunnels: eth1"]
    others = [one.replace("eth1", "eth10") for one in its]
    assert without_subjects_of_lost_links([*its, *others, LINK[0]]) == tuple(
        sorted([LINK[0], *others])
    )


def test_subject_is_no_pattern() -> None:
    assert uncovered_subjects(["mount: /[a]*", "mount: /ab"], ["mount: /[a]*"]) == ["mount: /ab"]


@pytest.mark.parametrize(
    ("subject", "learned", "has_ended"),
    [
        (LINK[0], [GPUS], True),
        (LINK[0], [ROUTE], False),
        (GPUS[0], [GPUS], False),
        (GPUS[0], [(GPUS[0], "resource: a/gpu: 7")], True),
        (PEERS[0], [(PEERS[0], "tunnels: vx: 2")], False),
        ("link: renamed", [], False),
    ],
)
def test_acceptance_ends_once_its_loss_is_learned(subject, learned, has_ended) -> None:
    lines = covered_lines(subject, [LINK, ROUTE, GPUS, PEERS])
    accepted = Acceptance(subject=subject, at=AT, lines=lines)
    assert has_acceptance_ended(accepted, learned, AT, awaits_trial=False) is has_ended
    assert has_acceptance_ended(accepted, learned, LATER, awaits_trial=True) is has_ended
    assert has_acceptance_ended(accepted, learned, LATER, awaits_trial=False)


def test_only_a_trial_without_other_faults_is_freed() -> None:
    both = (LINK[0], GPUS[0])
    last = LastLosses(trial=Losses(at=AT, subjects=both))
    assert frees_failed_trial(last, AT, both)
    assert not frees_failed_trial(last, AT, both[:1])
    assert not frees_failed_trial(last, LATER, both)
    assert not frees_failed_trial(LastLosses(), AT, both)


def test_one_group_of_pings_is_forgotten() -> None:
    before = ("ping dns IPv4 a", "ping dns IPv6 a", "ping api IPv4 a", "gateway")
    assert without_ping_groups(before, ["reach: cluster DNS over IPv4"]) == before[1:]
