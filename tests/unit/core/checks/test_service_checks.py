"""Which services can fail a boot or a package run, and which are only named."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.nodes import FLANNEL
from tests.unit.core.checks.samples import baseline as learn_network
from tests.unit.core.checks.samples import observation
from trialboot.core.baseline.baseline import (
    NO_AMENDMENTS,
    Baseline,
    BaselineAmendments,
    baseline_lines_with_subjects,
    find_unmatched_patterns,
    renew_baseline,
    with_non_network_items,
)
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.failed_work import list_failed_work
from trialboot.core.checks.known_losses import is_mere_loss, keep_known_losses, with_known_losses
from trialboot.core.checks.network.baseline_comparison import (
    build_comparison_context,
    rename_links_in_baseline,
)
from trialboot.core.checks.network.gateway_and_api_server import (
    excuse_control_plane_outage,
    list_faults_local_to_node,
)
from trialboot.core.checks.optional_baseline_items import list_essential_baseline_items
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.sample.cni_profiles import KUBELET_UNITS
from trialboot.core.sample.network_facts import SystemdServices
from trialboot.core.verdict import Check, CheckAnswer, list_known_losses

SSH, UFW, PROXY = "ssh.service", "ufw.service", "haproxy.service"
WAIT, K3S, OWN = "systemd-networkd-wait-online.service", "k3s.service", "trialbootd.service"
ALL = (PROXY, K3S, SSH, WAIT, OWN, UFW)


def sample(*, gone=(), **down):
    """Return a sample in which all services run, but for those in the given states."""
    missing = {*gone}.union(*down.values())
    active = tuple(name for name in ALL if name not in missing)
    services = SystemdServices(active=active, exited=(UFW, WAIT), **{"stopped": (), **down})
    return replace(observation(FLANNEL.network, cni=FLANNEL.cni), services=services)


def learn(seen, old=None):
    return with_non_network_items(learn_network(FLANNEL.network), seen, old)


GOOD = learn(sample())


def check(seen, baseline=GOOD, amendments=NO_AMENDMENTS, failures=(), **when):
    when = when or {"on_trial": True}
    checks, _ = compare_with_baseline(baseline, seen, amendments, failures, **when)
    return next(one for one in checks if one.name == "services")


def judge(show, baseline=GOOD, *others):
    """Return the time and the verdict of a boot that shows a sample each five seconds."""
    samples, verdict = [], None
    while verdict is None:
        at = 5 * len(samples)
        samples.append(SampledChecks(at=at, checks=(check(show(at), baseline), *others)))
        verdict = judge_samples(samples, VerdictTimeLimits())
    return at, verdict


def named(texts):
    return [text.split()[0] for text in texts]


def test_daemons_and_firewalls_are_lines_of_the_baseline() -> None:
    lines = [line for _, line in baseline_lines_with_subjects(GOOD) if line.startswith("service")]
    assert lines == [f"service: {name}" for name in (PROXY, SSH, UFW)]
    assert list_essential_baseline_items(GOOD).intersection(lines) == {*lines[1:]}


@pytest.mark.parametrize("state", ["failed", "starting"])
@pytest.mark.parametrize("name", [SSH, UFW, PROXY])
def test_service_that_stays_down_fails_a_trial_inconclusively_at_the_deadline(name, state) -> None:
    at, verdict = judge(lambda _: sample(**{state: (name,)}))
    assert (at, verdict.outcome, verdict.in_doubt) == (600, "worse", True)
    assert verdict.checks[0].broken == (f"service: {name}",)
    assert not list_failed_work(verdict.checks[0]), "it cordons no node"


def test_service_that_a_restart_heals_passes() -> None:
    assert judge(lambda at: sample(failed=(SSH,) * (at < 500)))[1].outcome == "sound"


@pytest.mark.parametrize("phase", [0, 5, 10])
def test_service_that_crashes_after_each_restart_is_a_loss(phase) -> None:
    _, verdict = judge(lambda at: sample(failed=(SSH,) * (at % 15 == phase)))
    assert (verdict.outcome, verdict.checks[0].broken) == ("worse", (f"service: {SSH}",))


def test_crashing_service_decides_no_verdict_that_is_unsure_without_it() -> None:
    blind = Check(name="links", answer=CheckAnswer.NO_VERDICT, reasons=("not read",))
    _, verdict = judge(lambda at: sample(failed=(SSH,) * (at % 15 == 0)), GOOD, blind)
    assert verdict.outcome == "unsure"


def test_job_that_exits_and_the_kubelet_are_only_named() -> None:
    found = check(sample(failed=(WAIT, K3S, OWN)))
    assert (found.broken, named(found.untried)) == ((), [K3S, WAIT])


def test_service_that_no_boot_would_start_counts_only_if_it_is_vital() -> None:
    found = check(sample(failed=(PROXY, SSH), unwanted=(PROXY, SSH)))
    assert (found.broken, named(found.untried)) == ((f"service: {SSH}",), [PROXY])


def test_package_run_is_as_strict_as_a_boot() -> None:
    assert check(sample(failed=(PROXY,)), on_trial=False, follows_package_run=True).broken


def test_service_that_fails_at_rest_is_named_and_fails_no_later_trial() -> None:
    broken = sample(failed=(SSH,))
    at_rest = check(broken, on_trial=False)
    later = learn(broken, learn(broken, GOOD))
    for found in (at_rest, check(broken, later)):
        assert (found.broken, named(found.untried)) == ((), [SSH])
    assert check(broken, learn(sample(), later)).broken, "it counts once it has run again"


def test_stopped_service_counts_only_if_it_is_vital_and_still_enabled() -> None:
    found = check(sample(stopped=(UFW, PROXY), gone=(SSH,)))
    assert (found.broken, named(found.untried)) == ((f"service: {UFW}",), [PROXY])
    assert not found.notes


def test_stopped_service_keeps_its_note() -> None:
    stopped = sample(stopped=(UFW,))
    for found in (check(stopped, on_trial=False), check(stopped, learn(stopped, GOOD))):
        assert (found.broken, found.untried, named(found.notes)) == ((), (), [UFW])


def test_reset_failed_repairs_nothing_but_disabling_says_that_it_is_intended() -> None:
    _, failures = compare_with_baseline(
        GOOD, sample(failed=(PROXY,)), NO_AMENDMENTS, on_trial=True
    )
    assert check(sample(stopped=(PROXY,)), failures=failures).broken
    assert not check(sample(gone=(PROXY,)), failures=failures).broken


def test_baseline_of_0_11_0_lets_no_service_count() -> None:
    stored = to_json_value(replace(GOOD, services=(), named_services=())) | {"services": [SSH]}
    found = check(sample(failed=(SSH,)), parse_record(Baseline, stored))
    assert (found.broken, named(found.untried)) == ((), [SSH])
    assert parse_record(Baseline, to_json_value(GOOD)) == GOOD


def test_unread_services_fail_nothing_and_stay_in_the_baseline() -> None:
    unread = replace(sample(), services=Unknown("no bus"))
    assert (check(unread).idle, learn(unread, GOOD)) == ("no bus", GOOD)


def test_ignored_service_is_neither_judged_nor_named() -> None:
    ignore = BaselineAmendments(ignore=(f"service: {SSH}", "service: *-wait-online*"))
    found = check(sample(failed=(SSH, WAIT)), amendments=ignore)
    assert (found.broken, found.untried, find_unmatched_patterns(GOOD, ignore)) == ((), (), [])


def test_pinned_service_counts_at_any_time_and_stays_in_the_baseline() -> None:
    pin, gone = BaselineAmendments(pin=(f"service: {PROXY}",)), sample(gone=(PROXY,))
    known = replace(GOOD, known_losses=pin.pin)
    assert check(gone, known, pin, on_trial=False).broken == pin.pin
    assert PROXY in renew_baseline(GOOD, learn(gone, GOOD), pin.pin).services
    _, verdict = judge(lambda _: sample(failed=(PROXY,)))
    assert not is_mere_loss(
        replace(verdict, is_bearable=True), build_comparison_context(GOOD, FLANNEL.network, pin)
    )


@pytest.mark.parametrize("state", ["failed", "stopped"])
def test_known_loss_passes_and_stays_known_until_the_service_runs(state) -> None:
    lost, broken = (f"service: {PROXY}",), sample(**{state: (PROXY,)})
    _, worse = judge(lambda _: sample(failed=(PROXY,)))
    assert is_mere_loss(
        replace(worse, is_bearable=True), build_comparison_context(GOOD, FLANNEL.network)
    )
    known = with_known_losses(GOOD, lost, FLANNEL.network)
    _, verdict = judge(lambda _: broken, known)
    known = keep_known_losses(learn(broken, known), known, verdict, FLANNEL.network)
    assert (verdict.outcome, check(broken, known, on_trial=False).known_losses) == ("sound", lost)
    assert not list_known_losses(judge(lambda _: sample(), known)[1])


def test_service_does_not_make_an_outage_the_fault_of_the_node() -> None:
    seen, away = sample(failed=(PROXY,)), ApiServerContact(address="api", answered=False)
    own, cut_off = check(seen), Check(name="cluster", answer=CheckAnswer.FAIL)
    assert list_faults_local_to_node([own], None, GOOD, seen) == {f"service: {PROXY}"}
    assert not list_faults_local_to_node([own, cut_off], away, GOOD, seen)
    assert (
        excuse_control_plane_outage(judge(lambda _: seen)[1], away, GOOD, seen).outcome == "unsure"
    )


def test_daemons_and_firewalls_count_and_other_jobs_are_named() -> None:
    learned = learn(sample())
    assert (learned.services, learned.named_services) == ((PROXY, SSH, UFW), (K3S, WAIT))


def learn_only(name):
    return learn(replace(sample(), services=SystemdServices(active=(f"{name}.service",))))


@pytest.mark.parametrize(
    "name",
    [
        *("systemd-timedated", "systemd-hostnamed", "systemd-localed", "packagekit"),
        *("user@1000", "user-runtime-dir@1000", "ssh@0-a", "sshd@0-a", "run-u7", "trialbootd"),
    ],
)
def test_daemon_that_a_command_has_started_for_a_while_is_not_learned(name) -> None:
    assert (learn_only(name).services, learn_only(name).named_services) == ((), ())


@pytest.mark.parametrize("name", [x for units in KUBELET_UNITS.values() for x in units])
def test_kubelet_is_left_to_its_own_check(name) -> None:
    assert learn_only(name).named_services == (f"{name}.service",)


@pytest.mark.parametrize(
    ("state", "words"),
    [
        ("failed", "has failed"),
        ("starting", "has not finished starting"),
        ("stopped", "is stopped"),
    ],
)
def test_reason_says_what_has_become_of_the_service(state, words) -> None:
    found = check(sample(**{state: (SSH,)}), learn_only("ssh"))
    assert found.reasons == (f"{SSH} {words}, it ran before",)


def test_service_that_is_still_starting_or_may_be_stopped_keeps_a_note_at_rest() -> None:
    gone = sample(gone=(PROXY,))
    unread = replace(gone, services=replace(gone.services, stopped=Unknown("an old sample")))
    for seen in (sample(starting=(PROXY,)), unread):
        assert named(check(seen, on_trial=False).notes) == [PROXY]


def test_many_named_services_are_counted() -> None:
    names = tuple(f"job-{number}.service" for number in range(40))
    seen = replace(sample(), services=SystemdServices(active=(), failed=names))
    assert "the services" in check(seen, replace(GOOD, named_services=names)).untried[-1]


def test_known_loss_of_a_service_outlasts_the_renaming_of_a_card() -> None:
    lost = f"service: {PROXY}"
    known = replace(GOOD, known_losses=(lost, "link: gone"))
    assert rename_links_in_baseline(known, {"eth0": "eno1"}).known_losses == (lost,)


def test_pattern_for_a_service_that_is_only_named_pins_nothing() -> None:
    amendments = BaselineAmendments(pin=(f"service: {WAIT}",), ignore=("service: none",))
    assert find_unmatched_patterns(GOOD, amendments) == [
        ("ignore", "service: none"),
        ("pin", f"service: {WAIT}"),
    ]
