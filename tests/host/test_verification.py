"""A whole verification on this kernel, in a network namespace and with a simulated clock."""

import json
import os
import socket
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from datetime import datetime, timezone
from itertools import cycle
from pathlib import Path
from typing import Final, TypeVar

import pytest

from tests.host.conftest import run_inside, sh
from tests.unit.core.trial.flat import flat_trial
from trialboot.config import PATH, Config, NodeConfig
from trialboot.core.baseline.baseline import Baseline
from trialboot.core.basic_host_facts import ApiServerContact, BootId, Unknown
from trialboot.core.errors import ConfigError
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.verdict import Verdict
from trialboot.features.load_test import load_test, stored_load_test
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptBpfObject,
    KeptObjectsManifest,
    LoadTestResults,
    ObjectLoadResult,
    RefusedProgram,
)
from trialboot.features.load_test.verdict import verify_with_load_test
from trialboot.host import record_repair, records
from trialboot.host.host import Host
from trialboot.host.run_programs import ProgramResult
from trialboot.records import node_object_records, trial_records, verdict_records
from trialboot.verification import baseline_store as learning
from trialboot.verification.judge_samples import SampleWithoutVerdict
from trialboot.workers import verify

pytestmark = pytest.mark.host

T = TypeVar("T")
BASELINES: Final = "var/lib/trialboot/contracts.json"
WISH: Final = DesiredNodeState(
    cordoned=False, reason="", message="", condition="", boot="", at="", notices=()
)


@dataclass
class Watched:
    """A host whose /proc is real and whose clock goes on only in sleep.

    Its wall clock jumps by years, back and forth: a deadline that went by it would not be kept.
    """

    root: Path
    clock: float = 1000.0
    said: list[SampleWithoutVerdict] = field(default_factory=list)
    years: Iterator[int] = field(default_factory=lambda: cycle((2026, 1970, 2099, 2001)))
    while_asleep: Callable[[], None] = lambda: None

    @property
    def host(self) -> Host:
        if not (self.root / "sys").exists():
            (self.root / "sys").symlink_to("/sys")
            (self.root / "proc").mkdir()
            # Without others' processes: agents of this machine's own cluster are none of it.
            for entry in Path("/proc").iterdir():
                if not entry.name.isdecimal() or entry.name == str(os.getpid()):
                    (self.root / "proc" / entry.name).symlink_to(entry)
        return Host(
            root=self.root,
            run=lambda *_, **__: "",
            sleep=self._sleep,
            monotonic=lambda: self.clock,
            now=lambda: datetime(next(self.years), 1, 1, tzinfo=timezone.utc),
        )

    def _sleep(self, seconds: float) -> None:
        self.clock += seconds
        self.while_asleep()

    def verify(self, config: Config | None = None) -> tuple[Judgement, NodeSample]:
        found = verify_with_load_test(self.host, config or Config(), self.said.append)
        assert not isinstance(found[1].network.attachments, Unknown), found[1].network.attachments
        return found

    def judge(self, config: Config | None = None) -> Judgement:
        return self.verify(config)[0]

    def learn(self) -> None:
        """Learn the baseline of a network that is sound."""
        assert isinstance(learning.learn_and_store_baseline(self.host, *self.verify()), Baseline)


def worked(host: Host) -> Verdict:
    """Do the work of the verify worker, and give the verdict that it has stored."""
    verify.work(host)
    judged = records.load(host, verdict_records.JUDGEMENT, Judgement)
    assert isinstance(judged, Judgement)
    return judged.verdict


NO_WAY_OUT: Final = "there is no default route through a link with carrier to learn from"
HEALTHY: Final = """
ip link add eth0 type veth peer name eth1
ip addr add 10.1.0.2/24 dev eth0
ip link set eth0 up
ip link set eth1 up
ip route add default via 10.1.0.1 proto static
for link in eth0 eth1; do
  until ip -oneline link show $link | grep -q "state UP"; do sleep 0.05; done
done
"""
WITH_ROUTE: Final = f"{HEALTHY}\nip route add 10.9.0.0/16 via 10.1.0.1 proto static"
POD: Final = """
ip link add cali0123456789a type veth peer name testTcxb
ip link set testTcxb up
ip link set cali0123456789a up
until ip -oneline link show cali0123456789a | grep -q "state UP"; do sleep 0.05; done
ip route add 10.9.0.5 dev cali0123456789a
"""


def watching(root: Path, flow: Callable[[Watched], T], commands: str = HEALTHY) -> T:
    """Run a function on a watched host, in a network of its own that is made by these commands."""

    def run() -> T:
        sh(commands)
        return flow(Watched(root))

    found: T = run_inside(run)
    return found


def test_healthy_node_is_sound_after_settling_time(tmp_path: Path) -> None:
    def flow(watched: Watched) -> tuple[Judgement, float, list[str]]:
        return watched.judge(), watched.clock, [*map(str, watched.said)]

    found, clock, said = watching(tmp_path, flow)
    assert found.verdict.outcome is Outcome.SOUND
    assert found.verdict.reasons == (
        "1 check passed, none failed",
        "6 had nothing to look at: agents, units, processes, load, operator, proof",
    )
    assert found.boot == Host().boot_id()
    # What the machine has been up already counts for the minimum.
    assert clock == 1020.0
    assert said == [f"{at} s of 600 s: passing, settling" for at in (40, 45, 50, 55)]


def test_slow_operator_check_does_not_delay_verdict(tmp_path: Path) -> None:
    def flow(watched: Watched) -> float:
        def take_long(*_: object, **__: object) -> ProgramResult:
            watched.clock += 12.0
            return ProgramResult(code=0, output=b"", seconds=12.0)

        folder = tmp_path / "etc/trialboot/checks.d/required.d"
        folder.mkdir(parents=True)
        (folder / "10-slow").touch(mode=0o755)
        host = replace(watched.host, run_check=take_long)
        found, _ = verify_with_load_test(host, Config(), watched.said.append)
        assert found.verdict.outcome is Outcome.SOUND
        return watched.clock

    assert watching(tmp_path, flow) < 1000 + 20 + 5


def test_network_that_comes_up_late_still_gets_sound_verdict(tmp_path: Path) -> None:
    def flow(watched: Watched) -> tuple[Judgement, float, list[str]]:
        def grow() -> None:
            if watched.clock == 1200.0:
                sh(HEALTHY)

        watched.while_asleep = grow
        return watched.judge(), watched.clock, [*map(str, watched.said)]

    found, clock, said = watching(tmp_path, flow, "")
    assert found.verdict.outcome is Outcome.SOUND
    assert clock == 1220.0
    assert said[0] == f"40 s of 600 s: waiting for healthy: {NO_WAY_OUT}"


def test_new_node_without_default_route_gets_unsure_verdict_at_deadline(tmp_path: Path) -> None:
    found, clock = watching(tmp_path, lambda watched: (watched.judge(), watched.clock), "")
    assert found.verdict.outcome is Outcome.UNSURE
    assert found.verdict.reasons == (NO_WAY_OUT,)
    assert clock == 1560.0


def test_verdict_is_reached_even_if_records_cannot_be_written(tmp_path: Path) -> None:
    def flow(watched: Watched) -> Verdict:
        for name in ("contracts", "reached", "network", "ebpf"):
            (tmp_path / f"var/lib/trialboot/.{name}.json.draft").mkdir(parents=True)
        return worked(watched.host)

    assert watching(tmp_path, flow).outcome is Outcome.SOUND


def test_losing_learned_default_route_gives_worse_verdict_after_two_minutes(
    tmp_path: Path,
) -> None:
    def flow(watched: Watched) -> tuple[Judgement, Judgement, float]:
        watched.learn()
        again = watched.judge()
        sh("ip route del default")
        watched.clock = 0.0
        return again, watched.judge(), watched.clock

    again, worse, clock = watching(tmp_path, flow)
    assert again.verdict.outcome is Outcome.SOUND
    assert worse.verdict.outcome is Outcome.WORSE
    assert worse.verdict.reasons == ("route default via 10.1.0.1 dev eth0 table 254 is gone",)
    assert clock == 120.0, "this boot has been sound, so nothing is still starting"


@pytest.mark.parametrize(
    ("phase", "pinned", "outcome"),
    [
        (Phase.STEADY, "", Outcome.SOUND),
        (Phase.STEADY, "route: 10.9.0.0/16*", Outcome.WORSE),
        (Phase.TRIAL, "", Outcome.WORSE),
    ],
)
def test_route_lost_by_cni_change_is_tolerated_unless_pinned_or_during_a_trial(
    tmp_path: Path, phase: Phase, pinned: str, outcome: Outcome
) -> None:
    configuration = tmp_path / "etc/cni/net.d/10-a.conflist"
    configuration.parent.mkdir(parents=True)

    def flow(watched: Watched) -> tuple[Outcome, tuple[str, ...]]:
        host = watched.host
        configuration.write_text('{"plugins": [{"type": "calico"}]}')
        worked(host)
        sh("ip route del 10.9.0.0/16")
        configuration.write_text('{"plugins": [{"type": "flannel"}]}')
        if pinned:
            (tmp_path / "etc/trialboot").mkdir()
            (tmp_path / "etc/trialboot/contract.toml").write_text(f'pin = ["{pinned}"]')
        trial_records.save_decision(host, Decision(trial=flat_trial(phase=phase)))
        verdict, learned = worked(host), learning.load_newest_baseline(host)
        assert isinstance(learned, Baseline)
        return verdict.outcome, learned.cni.plugins

    found, plugins = watching(tmp_path, flow, WITH_ROUTE)
    assert found is outcome
    assert plugins == (("flannel",) if outcome is Outcome.SOUND else ("calico",))


def test_verdict_can_be_worse_but_never_sound_with_invalid_config(tmp_path: Path) -> None:
    def flow(watched: Watched) -> Verdict:
        worked(watched.host)
        configuration = tmp_path / PATH.lstrip("/")
        configuration.parent.mkdir(parents=True)
        configuration.write_text("verify.unit = ['frr']")
        with pytest.raises(ConfigError, match=r"unknown key: verify\.unit; write units"):
            verify.work(watched.host)
        sh("ip route del 10.9.0.0/16")
        return worked(watched.host)

    assert watching(tmp_path, flow, WITH_ROUTE).outcome is Outcome.WORSE


def test_broken_network_is_never_sound_even_if_baseline_is_lost(tmp_path: Path) -> None:
    files = tmp_path / BASELINES, tmp_path / "var/lib/trialboot/copies/contracts.json"

    def flow(watched: Watched) -> list[tuple[Verdict, tuple[str, ...], bool]]:
        host = watched.host
        worked(host)
        learned = learning.load_baselines(host)
        sh("ip route del 10.9.0.0/16")
        found = []
        for damaged in ((), files[:1], files):
            for file in damaged:
                file.write_text("")
            verdict = worked(host)
            found.append(
                (
                    verdict,
                    record_repair.read_notes_about_lost_records(host),
                    learning.load_baselines(host) == learned,
                )
            )
        return found

    whole, damaged, lost = watching(tmp_path, flow, WITH_ROUTE)
    gone = ("route 10.9.0.0/16 via 10.1.0.1 dev eth0 table 254 is gone",)
    assert (whole[0].outcome, whole[0].reasons, whole[1:]) == (Outcome.WORSE, gone, ((), True))
    assert (damaged[0].outcome, damaged[0].reasons, damaged[2]) == (Outcome.WORSE, gone, True)
    assert ["its copy took its place" in text for text in damaged[1]] == [True]
    assert (lost[0].outcome, lost[2]) == (Outcome.UNSURE, False)
    assert "«trialboot contract --forget»" in lost[1][0]
    assert [file.read_text() for file in files] == ["", ""], "nothing was learned"


def test_deleting_broken_pod_makes_verdict_unsure_until_a_new_pod_passes(
    tmp_path: Path,
) -> None:
    def flow(watched: Watched) -> list[Verdict]:
        watched.learn()
        found = []
        for change in ("ip route del 10.9.0.5", "ip link del testTcxb", POD):
            sh(change)
            watched.clock = 0.0
            judged = watched.judge()
            trial = Trial(boot=judged.boot, judged=judged.verdict)
            trial_records.save_decision(watched.host, Decision(trial=trial))
            found.append(judged.verdict)
        return found

    worse, unsure, sound = watching(tmp_path, flow, f"{HEALTHY}\n{POD}")
    assert (worse.outcome, worse.reasons) == (
        Outcome.WORSE,
        ("a route of IPv4 is on 0 of 1 pod interfaces cali*, was on 1 of 1",),
    )
    earlier = "failed earlier in this boot, and nothing of it is left to look at"
    assert (unsure.outcome, unsure.reasons) == (
        Outcome.UNSURE,
        ("no pod interface cali* now, 1 before", f"{earlier}: pod routes: cali* IPv4"),
    )
    assert sound.outcome is Outcome.SOUND


def test_gateway_that_stops_answering_gives_worse_verdict(tmp_path: Path) -> None:
    def flow(watched: Watched) -> Judgement:
        sh("ip neigh replace 10.1.0.1 lladdr 02:00:00:00:00:01 dev eth0 nud stale")
        watched.learn()
        sh("ip neigh del 10.1.0.1 dev eth0")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as somebody:
            somebody.sendto(b"", ("10.1.0.1", 9))
        return watched.judge()

    verdict = watching(tmp_path, flow).verdict
    assert verdict.outcome is Outcome.WORSE
    assert verdict.reasons == ("gateway 10.1.0.1 does not answer on eth0, it did before",)


@pytest.mark.parametrize(
    ("phase", "answers_at", "node", "outcome"),
    [
        (Phase.TRIAL, 0, NodeConfig(), Outcome.UNSURE),
        (Phase.TRIAL, 1200, NodeConfig(), Outcome.SOUND),
        (Phase.TRIAL, 0, NodeConfig(enabled=False), Outcome.SOUND),
        (Phase.CONDEMNED, 0, NodeConfig(), Outcome.SOUND),
        (Phase.STEADY, 0, NodeConfig(), Outcome.SOUND),
    ],
)
def test_candidate_is_sound_only_after_api_server_has_answered(
    tmp_path: Path, phase: Phase, answers_at: int, node: NodeConfig, outcome: Outcome
) -> None:
    def flow(watched: Watched) -> tuple[Judgement, float]:
        host = watched.host
        trial_records.save_decision(host, Decision(trial=flat_trial(phase=phase)))
        node_object_records.save_delivered_state(
            host,
            node_object_records.DeliveredNodeState(desired=WISH, cordoned=False, foreign=False),
        )
        silent = ApiServerContact(address="https://10.1.0.9:6443", answered=False)
        records.save(host, node_object_records.API_SERVER, silent)

        def answer() -> None:
            if answers_at and watched.clock >= answers_at:
                records.save(host, node_object_records.API_SERVER, replace(silent, answered=True))

        watched.while_asleep = answer
        return watched.judge(Config(node=node)), watched.clock

    found, clock = watching(tmp_path, flow)
    assert found.verdict.outcome is outcome
    if answers_at:
        assert clock == answers_at + 20, "it settles once the API server has answered"
    elif outcome is Outcome.UNSURE:
        assert found.verdict.reasons == (
            "the API server https://10.1.0.9:6443 has not answered in this boot",
        )


@pytest.mark.parametrize(
    ("compiled_on", "outcome", "refused"),
    [("6.1", Outcome.WORSE, "these programs"), ("99.0", Outcome.SOUND, "")],
)
def test_worse_verdict_identifies_bpf_programs_refused_by_kernel(
    tmp_path: Path, compiled_on: str, outcome: Outcome, refused: str
) -> None:
    def flow(watched: Watched) -> Verdict:
        host = watched.host
        no = RefusedProgram(program="from_netdev", error="E2BIG", log=("program is too large",))
        kept = KeptBpfObject(name="bpf.o", digest="d", size=1, shipped=False, control=Accepted())
        manifest = KeptObjectsManifest(
            boot=BootId("before"), release=compiled_on, version="", seen="these programs",
            objects=(kept,),
        )  # fmt: skip
        tried = ObjectLoadResult(name="bpf.o", digest="d", result=no)
        found = LoadTestResults(boot=host.boot_id(), release="6.12", objects=(tried,))
        records.save(host, load_test.MANIFEST, manifest)
        records.save(host, stored_load_test.RESULT, found)
        return watched.judge().verdict

    verdict = watching(tmp_path, flow)
    assert (verdict.outcome, verdict.refused_programs) == (outcome, refused)


@pytest.mark.parametrize("phase", [Phase.TRIAL, Phase.CONDEMNED, Phase.STEADY])
def test_unreadable_baseline_gives_unsure_verdict_in_any_phase(
    tmp_path: Path, phase: Phase
) -> None:
    def flow(watched: Watched) -> Judgement:
        trial_records.save_decision(watched.host, Decision(trial=flat_trial(phase=phase)))
        newer = {"format": 1, "value": [{"format": 9, "new": 1}]}
        (tmp_path / BASELINES).write_text(json.dumps(newer))
        return watched.judge()

    verdict = watching(tmp_path, flow).verdict
    assert verdict.outcome is Outcome.UNSURE
    assert verdict.reasons[0].startswith("this node's baseline cannot be read: ")


def test_corrupt_decision_and_baseline_files_give_unsure_verdict(
    tmp_path: Path,
) -> None:
    decision = tmp_path / "var/lib/trialboot/decision.json"
    decision.parent.mkdir(parents=True)
    decision.write_text("{")
    (tmp_path / BASELINES).write_text("{")
    assert watching(tmp_path, Watched.judge).verdict.outcome is Outcome.UNSURE
    assert decision.read_text() == "{"
