"""What an accepted loss covers, and when its acceptance ends."""

import pytest

from trialboot.core.checks.accepted_losses import (
    AcceptedLoss,
    LastLostItems,
    LostBaselineItems,
    baseline_lines_covered_by_loss,
    has_accepted_loss_expired,
    has_failed_only_by_accepted_losses,
    list_losses_not_accepted,
    without_items_of_lost_links,
)
from trialboot.core.checks.network.pings import without_ping_groups

AT, LATER = "2026-01-01T00:00:00Z", "2026-01-08T00:00:00Z"
LINK, ROUTE = ("link: eth1",) * 2, ("route: 10.7.0.0/24 dev eth1 table 254",) * 2
GPUS, PEERS = ("resource: a/gpu", "resource: a/gpu: 8"), ("tunnels: vx", "tunnels: vx: 3")


def test_link_covers_what_is_on_it_and_nothing_else() -> None:
    its = [ROUTE[0], "gateway: IPv4 on eth1", "rule: from all iif eth1 lookup 7", "tunnels: eth1"]
    others = [one.replace("eth1", "eth10") for one in its]
    assert without_items_of_lost_links([*its, *others, LINK[0]]) == tuple(
        sorted([LINK[0], *others])
    )


def test_subject_is_no_pattern() -> None:
    assert list_losses_not_accepted(["mount: /[a]*", "mount: /ab"], ["mount: /[a]*"]) == [
        "mount: /ab"
    ]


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
    lines = baseline_lines_covered_by_loss(subject, [LINK, ROUTE, GPUS, PEERS])
    accepted = AcceptedLoss(subject=subject, at=AT, lines=lines)
    assert has_accepted_loss_expired(accepted, learned, AT, awaits_trial=False) is has_ended
    assert has_accepted_loss_expired(accepted, learned, LATER, awaits_trial=True) is has_ended
    assert has_accepted_loss_expired(accepted, learned, LATER, awaits_trial=False)


def test_only_a_trial_without_other_faults_is_freed() -> None:
    both = (LINK[0], GPUS[0])
    last = LastLostItems(trial=LostBaselineItems(at=AT, subjects=both))
    assert has_failed_only_by_accepted_losses(last, AT, both)
    assert not has_failed_only_by_accepted_losses(last, AT, both[:1])
    assert not has_failed_only_by_accepted_losses(last, LATER, both)
    assert not has_failed_only_by_accepted_losses(LastLostItems(), AT, both)


def test_one_group_of_pings_is_forgotten() -> None:
    before = ("ping dns IPv4 a", "ping dns IPv6 a", "ping api IPv4 a", "gateway")
    assert without_ping_groups(before, ["reach: cluster DNS over IPv4"]) == before[1:]
