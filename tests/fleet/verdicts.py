"""Runs the product's verification and learning on a folder, once for each distinct input.

Nodes, boots and kernels differ in names and dates that no verdict depends on. These are replaced
by fixed ones, so that a year needs a few hundred verifications: what runs is always `NEW`, and
what ran before it is `GOOD`.
"""

import json
import os
import re
import sys
from dataclasses import dataclass, replace
from functools import cache, lru_cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, TypeAlias

from tests.fakes.folder import Clock, folder_host, write
from tests.fleet import faults, true_node
from tests.fleet.agenda import DAY
from tests.fleet.faults import LONG_AGO, Fault, Scene
from tests.fleet.true_node import TrueScene
from tests.unit.core.trial.flat import flat_trial
from tests.unit.core.trial.samples import GOOD, NEW, OTHER
from trialboot.config import Config, VerifyConfig
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import ApiServerContact, BootId, Unknown
from trialboot.core.checks.network.active_proof import ProofResult
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.execution.reboot_cordon import desired_state_before_trial
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import AT_REST, Failure
from trialboot.core.verdict import Verdict
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.soak import judge_soak
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import node_object_records, trial_records
from trialboot.records.baseline_records import BASELINES
from trialboot.records.cluster_view_records import VIEW
from trialboot.records.package_records import JOURNAL
from trialboot.records.ping_records import PING_ORDER, PROOF
from trialboot.verification import baseline_store, proof, verification

Learned: TypeAlias = tuple[tuple[str, str], ...]
"""The name and the text of each record that verifications have left on a node."""

MEMORY: Final = "/dev/shm" if Path("/dev/shm").is_dir() else None
_CONFIG: Final = Config(verify=VerifyConfig(interval_seconds=30))
"""The default limits, with fewer samples."""
_COARSE: Final = Config(verify=VerifyConfig(interval_seconds=60))
"""Fewer still, for nodes that differ too much to share many verifications."""
_REMEMBERED: Final = 40_000
_BOOT, _EARLIER = BootId("this-boot"), BootId("earlier-boot")
_PACKAGE_RUN: Final = Transaction(
    key="1",
    manager="apt",
    boot=_BOOT,
    opened_at=0.0,
    state=PackageRunState.CLOSED,
    changes=(PackageChange(name="any", architecture="all", before="1", after="2"),),
    settled=True,
)
_BEFORE_BASELINE: Final = Timestamp("2026-01-01T11:00:00Z")
_LEARNED_AT: Final = 3000.0
"""The uptime of each baseline. Like its date it is fixed, so that nodes share verifications."""
_TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT[\d:]{8}Z")
_GIVEN: Final = frozenset({"decision.json", "delivered.json", "transactions.json"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Course:
    """What a node shows during one verification."""

    scene: Scene
    ends: frozenset[tuple[Fault, float]]
    """The faults that end meanwhile, each with its seconds."""
    uptime: float
    given_up: tuple[bool, bool] = (False, False)
    """Whether the node has withdrawn the kernel that ran before, and the one that runs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Verified:
    verdict: Verdict
    seconds: float
    learned: Learned


def verify(learned: Learned, trial: Trial, course: Course) -> Verified:
    """Return what a verification finds, how long it takes, and what the node knows afterwards."""
    if trial.phase in AT_REST:
        return _verify(learned, Phase.STEADY, (trial.judged, trial.passed), (), course)
    failed = tuple(
        replace(one, fingerprint=GOOD.boot_set.fingerprint, release="", why="", at=LONG_AGO)
        for one in trial.condemned[-1:]
        if trial.phase is not Phase.TRIAL
    )
    return _verify(learned, trial.phase, (trial.judged, trial.passed), failed, course)


@cache
def after_reboot(learned: Learned, *, is_same: bool, is_previous: bool) -> Learned:
    """Return the records for a boot of the same kernel, of the one before it, or of a new one."""
    this, previous, older = (one.boot_set.fingerprint for one in (NEW, GOOD, OTHER))
    names: dict[str, str] = {_BOOT: _EARLIER}
    if not is_same:
        names |= {this: previous, previous: this if is_previous else older}
    return tuple(
        (name, sys.intern(re.sub("|".join(names), lambda found: names[found[0]], text)))
        for name, text in learned
    )


@lru_cache(_REMEMBERED)
def _verify(
    learned: Learned,
    phase: Phase,
    this_boot: tuple[Verdict | None, tuple[str, ...]],
    failed: tuple[Failure, ...],
    course: Course,
) -> Verified:
    recalled = (
        Failure(
            fingerprint=one.boot_set.fingerprint, release="", why="", at=LONG_AGO, recalled=True
        )
        for one, is_given_up in zip((GOOD, NEW), course.given_up, strict=True)
        if is_given_up
    )
    trial = flat_trial(
        phase=phase,
        known_good=(GOOD if phase is Phase.TRIAL else NEW).boot_set,
        pinned=True,
        boot=_BOOT,
        candidate={Phase.STEADY: None, Phase.TRIAL: NEW}.get(phase, GOOD),
        running=NEW,
        judged=this_boot[0],
        passed=this_boot[1],
        condemned=(*recalled, *failed),
    )
    with TemporaryDirectory(dir=MEMORY) as folder:
        return _Verification(Path(folder), course).run(learned, trial)


class _Verification:
    """One verification. It plays /proc, and the services that the worker starts."""

    def __init__(self, root: Path, course: Course) -> None:
        self._course = course
        self._clock = clock = Clock()
        self._host = folder_host(
            root, now=clock.now, monotonic=clock.monotonic, sleep=clock.sleep, call=self._systemd
        )
        self._scene = course.scene
        self._pods: tuple[NodePod, ...] = ()
        for path, text in {
            "/proc/version": "Linux version 6.1.0 (a@b) (gcc) #1 SMP",
            "/proc/cmdline": "ro",
            "/proc/stat": "btime 1",
            "/proc/uptime": f"{course.uptime:.2f} 0.00",
            "/proc/sys/kernel/tainted": "0",
            "/proc/sys/kernel/random/boot_id": _BOOT,
        }.items():
            write(root, path, f"{text}\n")
        self._host.path("/run/systemd/system").mkdir(parents=True)
        if isinstance(course.scene, TrueScene):  # the CNI is read before the first sample too
            plugin = true_node.observe(course.scene).cni.configuration.plugins[0]
            write(root, "/etc/cni/net.d/10-pods.conf", json.dumps({"name": "n", "type": plugin}))
            write(root, "/proc/1/stat", f"1 (systemd) S{' 0' * 50}\n")

    def run(self, learned: Learned, trial: Trial) -> Verified:
        host = self._host
        for name, text in learned:
            write(host.root, f"{daemon_paths.STATE}/{name}", text)
        trial_records.save_decision(host, Decision(trial=trial))
        if isinstance(self._scene, TrueScene) and self._scene.follows_package_run:
            run = replace(_PACKAGE_RUN, time=host.timestamp(), opened_at=_LEARNED_AT)
            JOURNAL.save(host, (run,))
        elif isinstance(self._scene, TrueScene) and self._scene.stuck_pods:
            JOURNAL.save(host, (replace(_PACKAGE_RUN, time=_BEFORE_BASELINE),))
        ahead = desired_state_before_trial(trial, NEW, LONG_AGO)
        node_object_records.DELIVERED.save(
            host,
            node_object_records.DeliveredNodeState(desired=ahead, cordoned=True, foreign=False),
        )
        config = _COARSE if isinstance(self._scene, TrueScene) else _CONFIG
        judgement, seen = verification.verify_this_boot(host, config, lambda _: None, self._look)
        baseline = baseline_store.learn_and_store_baseline(host, judgement, seen)
        baseline_store.store_reached_targets_if_sound(host, judgement)
        if not isinstance(baseline, Unknown):
            # Older ones only serve to repair it.
            BASELINES.save(host, (replace(baseline, uptime=_LEARNED_AT),))
        files = sorted(host.path(daemon_paths.STATE).glob("*.json"))
        return Verified(
            verdict=judgement.verdict,
            seconds=self._clock.seconds,
            learned=tuple(
                (file.name, sys.intern(_TIME.sub("2026-01-01T11:50:00Z", file.read_text())))
                for file in files
                if file.name not in _GIVEN
            ),
        )

    def _look(self, host: Host) -> NodeSample:
        course, seconds = self._course, self._clock.seconds
        over = {fault for fault, end in course.ends if end <= seconds}
        self._scene = replace(course.scene, faults=course.scene.faults - over)
        write(host.root, "/proc/uptime", f"{course.uptime + seconds:.2f} 0.00\n")
        if Fault.API_AWAY in course.scene.faults:
            scene = self._scene  # k3s leads its agents to the server through a local process
            is_own = isinstance(scene, TrueScene) and (scene.is_server or scene.setup.is_k3s)
            server = ApiServerContact(
                address="api", answered=Fault.API_AWAY in over, is_own=is_own
            )
            node_object_records.API_SERVER.save(host, server)
        pods = _view_of(self._scene).pods
        for pid, pod in enumerate(pods, 100):
            if pod not in self._pods or not pod.is_ready:
                self._start_container(pid, pod)
        self._pods = pods
        if not isinstance(self._scene, TrueScene):
            return faults.observe(self._scene)
        seen = true_node.observe(self._scene)
        return replace(seen, host=replace(seen.host, is_up_for_a_day=course.uptime >= DAY))

    def _ping(self) -> ProofResult:
        scene, host = self._scene, self._host
        if not isinstance(scene, TrueScene):
            return ProofResult(pods=(), pings=faults.ping(scene))
        before = proof.load_reached_targets(host) or ()
        return ProofResult(
            pods=(), pings=true_node.send_pings(scene, PING_ORDER.load(host), before)
        )

    def _start_container(self, pid: int, pod: NodePod) -> None:
        root, (container,) = self._host.root, pod.containers
        if isinstance(self._scene, TrueScene) and not true_node.has_sandbox(self._scene, pod):
            return
        if container.trouble not in {"ContainerCreating", "ImagePullBackOff"}:
            log = write(root, f"/var/log/pods/ns_pod_{pod.uid}/{container.name}/0.log")
            os.utime(log, (self._clock.now().timestamp(),) * 2)
        ticks = int(self._clock.seconds * os.sysconf("SC_CLK_TCK"))
        used = ticks if Fault.BUILD in self._scene.faults else 0
        stat = f"{pid} (main) S {'0 ' * 10}{used} {'0 ' * 7}{ticks if pod.is_ready else 0}"
        write(root, f"/proc/{pid}/stat", f"{stat}{' 0' * 30}\n")
        sandbox = pod.uid * 2
        write(root, f"/proc/{pid}/cgroup", f"0::/pod{pod.uid}/{container.identity or sandbox}\n")

    def _systemd(self, *words: Any, **_: Any) -> Any:
        match words[3:]:
            case ("StartUnit", "trialboot-prove.service", _):
                PROOF.save(self._host, self._ping())
            case ("StartUnit", "trialboot-view-cluster.service", _):
                is_away = Fault.API_AWAY in self._scene.faults
                view = Unknown("no answer") if is_away else _view_of(self._scene)
                records.save(self._host, VIEW, view, is_large=True)
            case ("Get", _, "Job"):
                return (0, "/")
            case ("Get", _, "NRestarts"):
                return int(self._clock.seconds / 10) if Fault.KUBELET in self._scene.faults else 0
            case ("ListUnitsByNames", _):
                return []
        return "success"


def _view_of(scene: Scene) -> ClusterView:
    return (true_node if isinstance(scene, TrueScene) else faults).view_of(scene)


def observe_soak(learned: Learned, scene: Scene, soak: float) -> SoakObservation:
    """Return what the soak's checks say of a node itself, and of its DaemonSets."""
    if isinstance(scene, TrueScene):  # they send no packets
        scene = replace(scene, peers=(), has_dns_pod=True, follows_package_run=False)
    return _observe_soak(learned, scene, soak)


@cache
def _observe_soak(learned: Learned, scene: Scene, soak: float) -> SoakObservation:
    with TemporaryDirectory(dir=MEMORY) as folder:
        host = folder_host(Path(folder))
        for name, text in learned:
            write(host.root, f"{daemon_paths.STATE}/{name}", text)
        now = host.timestamp()
        view = _view_of(scene)
        return judge_soak(host, view, NEW.boot_set.fingerprint, soak=soak, now=now)
