"""A boot is watched until its network has settled, and a sound one is learned from."""

from dataclasses import replace
from pathlib import Path
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.core.checks.samples import NETWORK, baseline, observation
from tests.unit.core.trial.flat import flat_trial
from tests.unit.workers.debian_host import BOOT, OLD, Debian, debian
from trialboot.cli.contract import contract_command
from trialboot.config import Config, VerifyConfig
from trialboot.core.baseline.baseline import Baseline, BaselineAmendments
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.checks.verdict_from_samples import VerdictTimeLimits
from trialboot.core.errors import HostError
from trialboot.core.sample.network_facts import Cni, CniAgent, Network, NodeSample, Sysctl
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Decision
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.host import record_repair, records
from trialboot.host.host import Host
from trialboot.records import node_object_records, trial_records, verdict_records
from trialboot.verification import baseline_store as learning
from trialboot.verification import verification
from trialboot.verification.judge_samples import (
    BootExpectations,
    SampleJudge,
    count_deciding_samples,
    verdict_time_limits_from_config,
)
from trialboot.verification.operator_checks_and_proof import OperatorChecksAndProof

AT: Final = "2026-01-01T00:00:00Z"
BASELINES: Final = "var/lib/trialboot/contracts.json"
SEEN: Final = observation()
WISH: Final = DesiredNodeState(
    cordoned=False, reason="", message="", condition="", boot="", at="", notices=()
)


def judgement(outcome: Outcome = Outcome.SOUND, at: str = AT) -> Judgement:
    return Judgement(boot=BootId(BOOT), at=at, verdict=Verdict(outcome=outcome, reasons=("r",)))


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return debian(tmp_path).host


# --- learning -----------------------------------------------------------------------------------


def test_fresh_host_has_no_baseline(host: Host) -> None:
    assert learning.load_newest_baseline(host) is None
    assert learning.load_baselines(host) is None


def test_baseline_is_learned_from_sound_boot(host: Host) -> None:
    learned = learning.learn_and_store_baseline(host, judgement(), SEEN)
    assert isinstance(learned, Baseline)
    assert (learned.kernel, learned.boot) == (OLD, BOOT)
    assert learning.load_newest_baseline(host) == learned


def test_pod_under_creation_is_excluded_from_baseline(host: Host) -> None:
    links = NETWORK.links
    assert not isinstance(links, Unknown)
    making = links[-1].name
    half = replace(
        NETWORK,
        attachments=tuple(a for a in NETWORK.attachments if a.place != f"dev:{making}"),  # type: ignore[union-attr]
        sysctls=tuple(
            Sysctl(name=f"net.ipv4.conf.{x.name}.rp_filter", value=str(2 * (x.name == making)))
            for x in links
        ),
    )
    seen = replace(observation(half), young=frozenset({making}))
    learned = learning.learn_and_store_baseline(host, judgement(), seen)
    assert isinstance(learned, Baseline)
    assert [role.carried for role in learned.pod_roles] == [4]
    assert learned.pods == (("lxc*", 4),)
    assert {s.values for s in learned.sysctls} == {("0",)}


@pytest.mark.parametrize("outcome", [Outcome.WORSE, Outcome.UNSURE])
def test_no_baseline_is_learned_from_worse_or_unsure_boot(
    tmp_path: Path, host: Host, outcome: Outcome
) -> None:
    learned = learning.learn_and_store_baseline(host, judgement(outcome), SEEN)
    assert learned == Unknown(f"the verdict is {outcome}")
    assert not (tmp_path / BASELINES).exists()


def test_no_baseline_is_learned_if_proc_version_is_missing(tmp_path: Path, host: Host) -> None:
    (tmp_path / "proc/version").unlink()
    learned = learning.learn_and_store_baseline(host, judgement(), SEEN)
    assert learned == Unknown("/proc/version: No such file or directory")


def test_last_three_baselines_are_kept_newest_first(host: Host) -> None:
    times = [f"2026-01-0{day}T00:00:00Z" for day in range(1, 6)]
    for at in times:
        learning.learn_and_store_baseline(host, judgement(at=at), SEEN)
    found = learning.load_baselines(host)
    assert isinstance(found, tuple)
    assert [kept.learned_at for kept in found] == times[:1:-1]


@pytest.mark.parametrize("content", ["", "{", '{"format": 2, "value": []}', "\x00"])
def test_corrupt_baseline_file_is_not_overwritten_by_learning(
    tmp_path: Path, host: Host, content: str
) -> None:
    file = tmp_path / BASELINES
    file.parent.mkdir(parents=True)
    file.write_text(content)
    found = learning.load_newest_baseline(host)
    assert isinstance(found, Unknown)
    assert "/var/lib/trialboot/contracts.json" in found.why
    assert learning.learn_and_store_baseline(host, judgement(), SEEN) == found
    assert [path.name for path in file.parent.iterdir()] == ["contracts.json"]
    assert file.read_text() == content


@pytest.mark.parametrize("content", [None, "", "{", '{"format": 2, "value": []}'])
def test_lost_baseline_is_restored_from_backup_copy(
    tmp_path: Path, host: Host, content: str | None
) -> None:
    learned = learning.learn_and_store_baseline(host, judgement(), SEEN)
    file = tmp_path / BASELINES
    file.unlink() if content is None else file.write_text(content)
    assert learning.load_newest_baseline(host) == learned
    again = learning.learn_and_store_baseline(host, judgement(at="2026-01-02T00:00:00Z"), SEEN)
    assert learning.load_baselines(host) == (again, learned)


def test_forgotten_baseline_is_not_restored_from_backup_copy(host: Host) -> None:
    learning.learn_and_store_baseline(host, judgement(), SEEN)
    assert contract_command(host, as_json=False, forget=True) == 0
    learning.repair_baseline_records(host)
    assert learning.load_newest_baseline(host) is None
    with pytest.raises(HostError, match="nothing was learned yet"):
        contract_command(host, as_json=False, forget=True)
    assert isinstance(learning.learn_and_store_baseline(host, judgement(), SEEN), Baseline)


# --- what is lost -------------------------------------------------------------------------------


def test_unrecoverable_baseline_is_reported_until_operator_runs_forget(
    tmp_path: Path, host: Host
) -> None:
    learning.learn_and_store_baseline(host, judgement(), SEEN)
    for name in ("contracts.json", "copies/contracts.json"):
        (tmp_path / "var/lib/trialboot" / name).write_text("{")
    learning.repair_baseline_records(host)
    (told,) = record_repair.read_notes_about_lost_records(host)
    assert "is lost, and there is no copy (/var/lib/trialboot/contracts.json: " in told
    for command in ("bless REASON", "roll-back REASON", "contract --forget"):
        assert f"«trialboot {command}»" in told
    assert learning.learn_and_store_baseline(
        host, judgement(), SEEN
    ) == learning.load_newest_baseline(host)
    contract_command(host, as_json=False, forget=True)
    assert record_repair.read_notes_about_lost_records(host) == ()


def test_backup_copy_is_used_if_baseline_cannot_be_restored(tmp_path: Path, host: Host) -> None:
    learned = learning.learn_and_store_baseline(host, judgement(), SEEN)
    (tmp_path / BASELINES).unlink()
    (tmp_path / "var/lib/trialboot/.contracts.json.draft").mkdir()
    learning.repair_baseline_records(host)
    assert learning.load_newest_baseline(host) == learned


# --- asking -------------------------------------------------------------------------------------


def run_checks(
    host: Host, config: Config, expectations: BootExpectations, seen: NodeSample
) -> tuple[Check, ...]:
    reading = verification.add_cluster_view_and_units_to_sample(
        host, config, expectations, seen, 0.0
    )
    return SampleJudge(expectations, config.verify, ()).run_checks(reading)[0]


def ask(
    host: Debian, known: Baseline | Unknown | None, network: Network = NETWORK, **verify: object
) -> dict[str, Check]:
    config = Config(verify=VerifyConfig(**verify))  # type: ignore[arg-type]  # a table of any keys
    item = BootExpectations(baseline=known, amendments=BaselineAmendments())
    checks = run_checks(host.host, config, item, observation(network))
    return {check.name: check for check in checks}


def test_every_fast_check_runs_in_at_least_one_case_with_or_without_baseline(
    tmp_path: Path,
) -> None:
    host = debian(tmp_path)
    compared, first = ask(host, baseline()), ask(host, None)
    if_expected = {CheckName.CLUSTER, CheckName.POLICY, CheckName.SERVICES}
    slow, features = {CheckName.OPERATOR, CheckName.PROOF}, {CheckName.LOAD}
    assert {*compared, *first} == {*CheckName} - {
        CheckName.CONTRACT
    } - if_expected - slow - features
    assert {check.answer for check in compared.values()} == {CheckAnswer.PASS}


def test_unreadable_baseline_gives_no_verdict(tmp_path: Path) -> None:
    checks = ask(debian(tmp_path), Unknown("not JSON"))
    assert checks["contract"].answer is CheckAnswer.NO_VERDICT
    why = "this node's baseline cannot be read: not JSON"
    assert checks["contract"].reasons == (why,)


def test_cluster_check_has_no_verdict_before_first_api_request(host: Host) -> None:
    item = BootExpectations(
        baseline=baseline(), amendments=BaselineAmendments(), asks_cluster=True
    )
    checks = run_checks(host, Config(), item, SEEN)
    cluster = next(check for check in checks if check.name == "cluster")
    assert cluster.answer is CheckAnswer.NO_VERDICT
    assert cluster.reasons[0].endswith("nobody has asked it yet")


def test_inactive_configured_unit_fails_units_check(tmp_path: Path) -> None:
    host = debian(tmp_path)
    host.unit_states = {"kubelet.service": "active"}
    units = ("kubelet.service", "containerd.service")
    check = ask(host, baseline(), units=units)["units"]
    assert check.answer is CheckAnswer.FAIL
    assert check.reasons == ("containerd.service is inactive",)


def test_missing_configured_process_fails_processes_check(tmp_path: Path) -> None:
    host = debian(tmp_path)
    (tmp_path / "proc").rename(tmp_path / "old-proc")
    (tmp_path / "proc").symlink_to("/proc")
    check = ask(host, baseline(), processes=("no-such-agent",))["processes"]
    assert (check.answer, check.reasons) == (CheckAnswer.FAIL, ("no process no-such-agent runs",))


PASSES: Final = Check(name="roles", answer=CheckAnswer.PASS)
WAITS: Final = Check(name="pods", answer=CheckAnswer.NO_VERDICT, waits=True)


@pytest.mark.parametrize(
    ("others", "asked"),
    [
        ((PASSES,), True),
        ((PASSES, WAITS), True),  # a node on trial is drained: no pod may come
        ((replace(WAITS, waits=False),), False),
        ((replace(WAITS, waits=False, may_recover=True),), True),  # an agent has just started
        ((Check(name="agents", answer=CheckAnswer.FAIL, may_recover=True),), False),
        ((PASSES, Check(name="links", answer=CheckAnswer.FAIL)), False),
    ],
)
def test_operators_checks_run_only_if_all_other_checks_pass_or_are_waiting(
    host: Host, others: tuple[Check, ...], *, asked: bool
) -> None:
    slow_checks = OperatorChecksAndProof(host, Config())
    starting = [check.name for check in slow_checks.run_if_due(others, is_starting=True)]
    later = [check.name for check in slow_checks.run_if_due(others)]
    assert (starting, later) == ((["operator", "proof"],) * 2 if asked else ([], ["proof"]))


def test_settle_times_and_deadline_come_from_configuration() -> None:
    short = VerifyConfig(minimum_settle_seconds=1.0, settle_seconds=2.5, deadline_seconds=3.0)
    expected = VerdictTimeLimits(minimum_settle=1.0, settle=2.5, deadline=3.0)
    assert verdict_time_limits_from_config(short) == expected
    assert verdict_time_limits_from_config(VerifyConfig()) == VerdictTimeLimits()


@given(st.floats(0.1, 1000), st.floats(0, 3600))
def test_enough_samples_are_remembered_to_span_the_settling_time(
    interval: float, settle: float
) -> None:
    config = Config(verify=VerifyConfig(interval_seconds=interval, settle_seconds=settle))
    assert (count_deciding_samples(config.verify) - 2) * interval >= settle


# --- the Node, and single samples ----------------------------------------------------------------


@pytest.mark.parametrize(("ready", "learns"), [(True, True), (None, True), (False, False)])
def test_no_baseline_is_learned_while_node_is_not_ready(
    host: Host, *, ready: bool | None, learns: bool
) -> None:
    told = node_object_records.DeliveredNodeState(
        desired=WISH, cordoned=False, foreign=False, ready=ready
    )
    node_object_records.save_delivered_state(host, told)
    learned = learning.learn_and_store_baseline(host, judgement(), SEEN)
    assert isinstance(learned, Baseline) is learns
    if not learns:
        assert learned == Unknown("the cluster says that this node is not Ready")


def test_no_baseline_is_learned_if_node_readiness_record_is_corrupt(
    tmp_path: Path, host: Host
) -> None:
    file = tmp_path / "var/lib/trialboot/delivered.json"
    file.parent.mkdir(parents=True)
    file.write_text("{")
    learned = learning.learn_and_store_baseline(host, judgement(), SEEN)
    assert isinstance(learned, Unknown)
    assert learned.why.startswith("it is not known whether this node is Ready: ")


def test_trial_includes_cluster_check_if_record_of_last_api_update_is_corrupt(
    tmp_path: Path, host: Host
) -> None:
    trial_records.save_decision(host, Decision(trial=flat_trial(phase=Phase.TRIAL)))
    assert not verification.read_boot_expectations(host, Config()).asks_cluster
    (tmp_path / "var/lib/trialboot/delivered.json").write_text("{")
    assert verification.read_boot_expectations(host, Config()).asks_cluster


@pytest.mark.parametrize(("age", "learns"), [(299.0, False), (300.0, True)])
def test_no_baseline_is_learned_until_cni_agent_has_run_five_minutes(
    host: Host, age: float, *, learns: bool
) -> None:
    agent = CniAgent(name="cilium-agent", age=age, restarts=0, image="cilium:v1")
    seen = observation(cni=Cni(configuration=None, agents=(agent,)))
    learned = learning.learn_and_store_baseline(host, judgement(), seen)
    assert isinstance(learned, Baseline) is learns
    assert isinstance(learning.load_newest_baseline(host), Baseline) is learns


def test_reason_for_missing_baseline_is_stored_until_baseline_is_learned(host: Host) -> None:
    agent = CniAgent(name="cilium-agent", age=60.0, restarts=0, image="")
    seen = observation(cni=Cni(configuration=None, agents=(agent,)))
    why = "cilium-agent has run for less than 5 minutes"
    learning.store_why_no_baseline_was_learned(host, Unknown(why), seen)
    kept = records.load(host, verdict_records.UNLEARNED, NoBaselineReason)
    assert isinstance(kept, NoBaselineReason)
    assert (kept.why, kept.seconds) == (why, 240.0)
    learning.store_why_no_baseline_was_learned(host, baseline(), seen)
    assert records.load(host, verdict_records.UNLEARNED, NoBaselineReason) is None


def test_missing_baseline_reason_is_not_stored_without_pod_network(host: Host) -> None:
    learning.store_why_no_baseline_was_learned(host, Unknown("modules: EPERM"), SEEN)
    assert records.load(host, verdict_records.UNLEARNED, NoBaselineReason) is None


@pytest.mark.parametrize(("phase", "judged"), [(Phase.TRIAL, False), (Phase.CONDEMNED, True)])
def test_missing_baseline_prevents_verdict_only_for_a_candidate(
    host: Host, phase: Phase, *, judged: bool
) -> None:
    item = BootExpectations(
        baseline=None, amendments=BaselineAmendments(), is_candidate=phase is Phase.TRIAL
    )
    agent = CniAgent(name="kubelet", age=60.0, restarts=0, image="")
    seen = observation(cni=Cni(configuration=None, agents=(agent,)))
    (first, *_) = run_checks(host, Config(), item, seen)
    assert (first.name == "healthy") is judged
    if not judged:
        assert first.answer is CheckAnswer.NO_VERDICT
        assert first.reasons[0].startswith("no baseline was learned before this trial")
    without_pods = run_checks(host, Config(), item, SEEN)
    assert without_pods[0].name == "healthy"
