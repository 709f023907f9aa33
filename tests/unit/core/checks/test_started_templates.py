"""What a node remembers of pods that have started, as the control for those that are stuck."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import pod, pulling, unready, view
from trialboot.core.checks.application_health import update_known_workloads
from trialboot.core.checks.started_templates import with_earlier_starts
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.sample.cluster_view import ClusterView, JobPods
from trialboot.core.sample.job_history import MAX_APPLICATIONS, add_to_job_history

NOW = "2026-01-01T06:00:00Z"
SHOP = replace(pod("shop", ""), template="shop-1", sandbox_settings="sysctls", bound_at=NOW)
STUCK = replace(pulling(SHOP), uid="new", may_break_its_sandbox=True)


def remember(*views: ClusterView | None) -> tuple[str, ...]:
    known = KnownWorkloads()
    for seen in views:
        known = update_known_workloads(known, seen, "kernel", (), NOW)
    return known.started_settings


def test_starts_outlast_a_drain_and_a_trial() -> None:
    drained = replace(view(), is_cordoned=True)
    assert remember(view(SHOP), drained, None, view()) == ("shop-1", "sysctls")


def test_start_counts_under_a_cordon_and_in_a_job() -> None:
    seen = replace(view(SHOP), is_cordoned=True, jobs=JobPods(started_settings=("backup",)))
    assert remember(seen) == ("backup", "shop-1", "sysctls")


def test_pod_that_is_not_ready_or_has_no_digest_is_no_control() -> None:
    assert remember(view(unready(SHOP), pod("plain"))) == ()


def test_many_short_lived_templates_push_out_only_what_has_left() -> None:
    many = (
        view(SHOP, *(replace(SHOP, template=f"{x}-{y}") for y in range(100))) for x in range(6)
    )
    kept = remember(view(replace(SHOP, template="gone")), *many)
    assert (len(kept), "shop-1" in kept, "gone" in kept) == (512, True, False)


@pytest.mark.parametrize(
    ("remembered", "others", "marks"),
    [
        ((), (), (False, True)),
        (("shop-0",), (unready(SHOP),), (False, True)),
        (("shop-0", "sysctls"), (), (False, False)),
        (("shop-1", "sysctls"), (), (True, False)),
        ((), (SHOP,), (True, False)),
    ],
)
def test_pod_is_marked_by_the_record_or_by_a_replica_that_is_ready(remembered, others, marks):
    seen = replace(view(STUCK, *others), jobs=JobPods(waiting=(STUCK,), failed=(STUCK,)))
    marked = with_earlier_starts(seen, remembered)
    for one in (marked.pods[0], *marked.jobs.waiting, *marked.jobs.failed):
        assert (one.has_template_started, one.may_break_its_sandbox) == marks


def test_ordinary_pod_needs_no_control_for_its_sandbox() -> None:
    seen = view(pod("plain"))
    assert with_earlier_starts(seen, ()) == seen


def test_settings_of_the_latest_jobs_outlast_their_pods() -> None:
    old = JobPods(started_settings=tuple(map(str, range(MAX_APPLICATIONS))))
    found = add_to_job_history(old, [JobPods(started_settings=("new", "new", "0"))])
    assert found.started_settings == ("new", *old.started_settings[:-1])
