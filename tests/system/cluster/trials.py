"""Trials on several nodes side by side, each followed to its end."""

import time
from collections.abc import Callable, Container, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import Any, Final

from tests.system.cluster import faults
from tests.system.cluster.bundles import replay_kept_verdicts, replay_last_failure
from tests.system.cluster.faults import Fault
from tests.system.cluster.running import Cluster, is_ready

_SHORT_DEADLINE: Final = "[verify]\ndeadline_seconds = 110\n"
_PODS_SECONDS: Final = 45.0
"""How long after its boot a node's pods are first asked what is broken."""
_AGAIN_SECONDS: Final = 15.0
_TIMEOUT_SECONDS: Final = 1500.0
"""Enough for two boots that each last until the default deadline."""


@dataclass
class Trial:
    """One node's trial of a kernel, and what was seen of it."""

    name: str
    release: str
    known_good: str
    """The release from which the node started."""
    fault: Fault
    broken: set[str] | None = None
    """What its pods found broken under the candidate; None if they were not asked."""
    booted: list[str] = field(default_factory=list)
    state: dict[str, Any] = field(default_factory=dict)
    """The state file at the end; empty until then."""
    why: str = ""
    on_board: str = ""
    is_cordoned: bool = False
    pods: list[dict[str, Any]] = field(default_factory=list)

    @property
    def reasons(self) -> list[str]:
        """The reasons for which the candidate has failed; none if it has not."""
        failed = (one for one in self.state["condemned"] if one["release"] == self.release)
        return [reason for one in failed for reason in one["reasons"]]

    @property
    def control(self) -> str | None:
        """What the known-good has shown about the failure; None if the candidate is to blame."""
        control: str | None = self.state["condemned"][-1]["control"]
        return control

    @property
    def is_blessed(self) -> bool:
        return bool(self.state["known_good"]["release"] == self.release)

    @property
    def seconds_from_last_ready_pod(self) -> float:
        """How long the blessing came after the last pod that was ready before it."""
        blessed = next(
            one["at"] for one in self.state["story"] if "and is the known" in one["text"]
        )
        times = (_ready_since(pod) for pod in self.pods if is_ready(pod))
        last = max(at for at in times if at <= blessed)
        return (_parse(blessed) - _parse(last)).total_seconds()


def arm(
    cluster: Cluster, played: Mapping[str, Fault], hastened: Container[str] = ()
) -> list[Trial]:
    """Give each node a new kernel with a fault, and let all try theirs at once.

    The ``hastened`` nodes get a short deadline; the others keep the default settings.
    """
    cluster.set_board(gate="open")
    trials = []
    for name, fault in played.items():
        known_good = cluster.nodes[name].state()["known_good"]["release"]
        trials.append(Trial(name, cluster.new_release(), known_good, fault))

    def prepare(trial: Trial) -> None:
        cluster.configure(trial.name, _SHORT_DEADLINE if trial.name in hastened else "")
        cluster.install(trial.name, faults.kernel_with(trial.fault, trial.release))

    with ThreadPoolExecutor() as threads:
        list(threads.map(prepare, trials))
    for trial in trials:
        cluster.wait(
            f"{trial.name} is armed", partial(cluster.is_armed, trial.name, trial.release)
        )
        cluster.booted[trial.name].clear()
    return trials


def follow(
    cluster: Cluster,
    trials: list[Trial],
    meanwhile: Callable[[], object] = lambda: None,
    cut_off: Container[str] = (),
) -> None:
    """Reboot armed nodes, do something once they are up, and record how each trial ends.

    The nodes that stay ``cut_off`` are not expected to tell their cluster.
    """
    said_before = {trial.name: cluster.said(trial.name) for trial in trials}
    cluster.reboot(*(trial.name for trial in trials))
    ask_at = {trial.name: time.monotonic() + _PODS_SECONDS for trial in trials}
    meanwhile()

    def have_ended() -> bool:
        for trial in (trial for trial in trials if not trial.state):
            state = cluster.nodes[trial.name].state()
            has_told = trial.name in cut_off or _has_told(cluster, trial.name, said_before)
            if _has_ended(state, has_told=has_told):
                _record_end(cluster, trial)
            elif time.monotonic() > ask_at[trial.name] and _is_fault_unseen(cluster, trial):
                trial.broken = cluster.broken_for_pods(trial.name)
                ask_at[trial.name] = time.monotonic() + _AGAIN_SECONDS
        return all(trial.state for trial in trials)

    cluster.wait("the trials have ended", have_ended, timeout=_TIMEOUT_SECONDS)
    cluster.pass_time()  # for the notes of the last second


def _is_fault_unseen(cluster: Cluster, trial: Trial) -> bool:
    """Tell whether a faulty candidate is on trial, and its pods have yet to show the fault."""
    return (
        trial.fault != faults.NONE
        and trial.broken != trial.fault.breaks
        and cluster.booted[trial.name] == [trial.release]
        and cluster.nodes[trial.name].state().get("phase") == "trial"
    )


def _has_ended(state: Mapping[str, Any], *, has_told: bool) -> bool:
    """Tell whether a node has a verdict after which it stays up; an unsure one tells nobody."""
    outcome = (state.get("verdict") or {}).get("outcome")
    stays_up = bool(outcome) and state["phase"] in {"steady", "recovered", "stranded"}
    return (outcome == "unsure" and state["phase"] != "condemned") or (stays_up and has_told)


def _has_told(cluster: Cluster, name: str, said_before: Mapping[str, object]) -> bool:
    """Tell whether the board has a new result of a node, and its Node object is up to date."""
    said = cluster.said(name)
    has_result = said != said_before[name] and said.get("is") not in {"trying", "next"}
    # With the gate open, a fault that lies elsewhere leaves the board as it was.
    failures = cluster.nodes[name].state().get("condemned") or [{}]
    is_excused = cluster.outcome(name) == "worse" and failures[-1].get("control") == "elsewhere"
    return (has_result or is_excused) and cluster.has_told_the_cluster(name)


def _record_end(cluster: Cluster, trial: Trial) -> None:
    node = cluster.nodes[trial.name]
    trial.booted = list(cluster.booted[trial.name])
    trial.state = node.state()
    trial.why = node.ask("why")[1]
    trial.on_board = cluster.said(trial.name).get("is", "")
    trial.is_cordoned = cluster.is_cordoned(trial.name)
    trial.pods = cluster.pods(trial.name)
    cluster.note(f"{trial.name}: broken for pods: {trial.broken}; why:\n{trial.why}")
    if trial.reasons:
        cluster.note(f"{trial.name}: {replay_last_failure(node, trial.release)}")
    replay_kept_verdicts(node)


def _ready_since(pod: dict[str, Any]) -> str:
    """Return since when a pod is ready. A quick reboot may leave its condition as it was."""
    status = pod["status"]
    changed = (one["lastTransitionTime"] for one in status["conditions"] if one["type"] == "Ready")
    started = (one["state"].get("running", {}) for one in status["containerStatuses"])
    return str(max((*changed, *(one.get("startedAt", "") for one in started))))


def _parse(timestamp: str) -> datetime:
    return datetime.strptime(timestamp, "%Y-%m-%dT%H:%M:%S%z")
