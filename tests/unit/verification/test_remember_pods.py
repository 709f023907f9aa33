"""What a node remembers of its pods from one boot set to the next, and how its soak uses that."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.unit.core.checks.cluster_views import pod, unready, view
from tests.unit.core.checks.nodes import FLANNEL
from tests.unit.core.checks.stories import learned_from as item
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.samples import condemned, target
from tests.unit.features.fleet.rules.applications import FALL, apps, broken
from tests.unit.features.fleet.rules.nodes import BLESSED, this_node
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Decision
from trialboot.core.verdict import Verdict
from trialboot.features.fleet.rules.application_comparison import compare_with_nodes_without_update
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.soak import judge_soak
from trialboot.host.host import Host
from trialboot.records import trial_records
from trialboot.records.baseline_records import BASELINES
from trialboot.records.workload_records import load_known_workloads
from trialboot.verification.remember_pods import remember_workloads


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return folder_host(tmp_path)


def verify(host: Host, kernel: str, seen: ClusterView, **changes: object) -> None:
    trial = flat_trial(boot="b", running=target(kernel), known_good=target("old").boot_set)
    trial_records.save_decision(host, Decision(trial=flat_replace(trial, **changes)))
    verdict = Verdict(outcome=Outcome.SOUND, reasons=())
    remember_workloads(host, Judgement(boot="b", at=at(50), verdict=verdict), seen)


def soak(host: Host, kernel: str, seen: ClusterView) -> SoakObservation:
    found = judge_soak(host, seen, target(kernel).boot_set.fingerprint, soak=1800, now=at(50))
    return compare_with_nodes_without_update(
        board(), this_node(BLESSED), NEW, replace(found, working=())
    )


def test_soak_compares_with_the_work_before_the_drain(host: Host) -> None:
    usual, failing = view(*apps("ab", has_volumes=True)), view(*broken("ab"))
    verify(host, "old", usual)
    verify(host, "old", replace(failing, is_cordoned=True))
    verify(host, "old", replace(failing, unready="it shuts down"))
    for _ in range(3):  # what the new kernel shows never becomes its own past
        assert soak(host, "new", failing).trouble == f"{FALL}a, b"
        assert soak(host, "new", view(*apps("xy"))) == SoakObservation(
            missing_work="no application with a volume runs here"
        )
        verify(host, "new", failing)
    assert soak(host, "new", usual) == SoakObservation(loaded_since=at(20))


@pytest.mark.parametrize(("has_soaked", "names"), [(False, "a, b"), (True, "b")])
def test_application_has_passed_once_it_works_after_the_soak(host, has_soaked, names):
    verify(host, "old", view(*apps("ab")))
    new = target("new").boot_set.fingerprint
    judge_soak(host, view(*apps("a")), new, soak=1800, now=at(50), has_soaked=has_soaked)
    assert soak(host, "new", view(*broken("ab"))).trouble == f"{FALL}{names}"


def test_second_trial_forgets_the_applications_that_passed_in_the_first(host):
    verify(host, "old", view(*apps("a")))
    new = target("new").boot_set.fingerprint
    judge_soak(host, view(*apps("a")), new, soak=1800, now=at(50), has_soaked=True)
    judge_soak(host, view(), new, soak=1800, now=at(50), is_new=True)
    assert soak(host, "new", view(*broken("a"))).trouble == f"{FALL}a"


def test_soak_does_not_use_the_baseline_of_an_earlier_change(host: Host) -> None:
    for kernel, gpus in (("new", 1), ("newer", 2)):
        BASELINES.save(host, (item(replace(FLANNEL, cluster=view(gpus=gpus))),))
        lost = f"0 of nvidia.com/gpu are allocatable, {gpus} before"
        assert soak(host, kernel, view()).trouble == lost


def test_only_the_known_good_shows_what_the_cordon_causes(host: Host) -> None:
    waiting = view(unready(pod("logs")))
    verify(host, "new", waiting, phase=Phase.TRIAL)
    verify(host, "new", waiting, phase=Phase.CONDEMNED)
    verify(host, "old", waiting, phase=Phase.CONDEMNED, boot="an earlier one")
    assert load_known_workloads(host) == KnownWorkloads()
    verify(host, "old", waiting, phase=Phase.CONDEMNED)
    assert load_known_workloads(host) == KnownWorkloads(left_to_soak=("daemonset ns/logs",))


@pytest.mark.parametrize("between", ["new", "old"])
def test_failures_under_a_withdrawn_kernel_excuse_none_under_the_next(host, between):
    failing = view(*broken("ab"))
    verify(host, "old", view(*apps("ab")))
    verify(host, "new", failing)
    withdrawn = (replace(condemned(target("new")), recalled=True),)
    verify(host, between, failing if between == "new" else view(), condemned=withdrawn)
    assert soak(host, "newer", failing).trouble == f"{FALL}a, b"


def test_node_remembers_what_has_ever_worked_and_when_a_container_last_started(host: Host) -> None:
    verify(host, "old", view(*apps("a", bound_at=at(20))))
    worked = load_known_workloads(host).worked
    verify(host, "old", view(*broken("a", bound_at=at(10))))
    known = load_known_workloads(host)
    assert (len(worked), known.worked, known.last_start) == (1, worked, at(20))
