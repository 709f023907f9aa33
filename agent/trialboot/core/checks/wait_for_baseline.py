"""Decides whether a change has to wait for the baseline that its trial would be judged by.

Without a baseline a trial proves nothing: a kernel that leaves all pods without a network would be
blessed.
"""

from datetime import datetime, timedelta
from typing import Final, NamedTuple

from trialboot.core.baseline.baseline import STABLE_SECONDS, Baseline
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.running_agents import RESTARTS_THAT_PROVE
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.sample.cni_profiles import KUBELETS, SERVICE_PROXIES
from trialboot.core.sample.network_facts import Cni, CniConfiguration
from trialboot.core.status_enums import WAITS_FOR_BASELINE

_FORGET: Final = "«trialboot contract --forget» has the next sound verdict learn it again"


def has_pod_network(cni: Cni) -> bool:
    """Return whether a host has a pod network to learn, or is about to get one."""
    return cni.configuration is not None or bool(empty_if_unknown(cni.agents))


def explain_why_no_baseline_learned(why: str, cni: Cni, now: datetime) -> NoBaselineReason:
    """Return why nothing was learned from a sample, and when the next one is worth taking."""
    young = [agent for agent in empty_if_unknown(cni.agents) if agent.age < STABLE_SECONDS]
    if not young:
        return NoBaselineReason(why=why)
    seconds = STABLE_SECONDS - min(agent.age for agent in young)
    if any((agent.restarts or 0) >= RESTARTS_THAT_PROVE for agent in young):
        return NoBaselineReason(why=f"{why}, and is restarted again and again", seconds=seconds)
    minute = now + timedelta(seconds=seconds + 60)  # rounds up: the seconds are cut off
    return NoBaselineReason(why=why, seconds=seconds, until=minute.strftime("%H:%M UTC"))


class WhyUpdateAwaitsBaseline(NamedTuple):
    """Why no update can be tried before a baseline is learned. `why` is empty if one can."""

    why: str = ""
    ends_by_itself: bool = False
    until: str = ""
    """The earliest time of that, if it is known."""


def why_update_awaits_baseline(
    baselines: tuple[Baseline, ...] | Unknown | None,
    configuration: CniConfiguration | Unknown | None,
    unlearned: NoBaselineReason | Unknown | None,
) -> WhyUpdateAwaitsBaseline:
    """Return whether a change must wait until a baseline is learned.

    `baselines` are sorted newest first. A host without a pod network does not wait.
    """
    if isinstance(baselines, Unknown):
        return WhyUpdateAwaitsBaseline(
            f"this node's baseline is lost ({baselines.why}): {_FORGET}"
        )
    if baselines:
        if not _is_baseline_for_different_cni(baselines[0], configuration):
            return WhyUpdateAwaitsBaseline()
        lack = "the last one is older than its CNI"
    elif configuration is None and unlearned is None:
        return WhyUpdateAwaitsBaseline()
    else:
        lack = "there is none yet"
    if unlearned is None:
        why = f"{WAITS_FOR_BASELINE}: {lack}, and the next sound verdict learns one"
        return WhyUpdateAwaitsBaseline(why, ends_by_itself=True)
    if isinstance(unlearned, NoBaselineReason) and unlearned.until:
        why = f"{WAITS_FOR_BASELINE} until {unlearned.until} at least: {lack}, for {unlearned.why}"
        return WhyUpdateAwaitsBaseline(why, ends_by_itself=True, until=unlearned.until)
    return WhyUpdateAwaitsBaseline(
        f"a trial needs a baseline of this node, and {lack}: {unlearned.why}"
    )


def is_cni_replaced(baseline: Baseline, cni: Cni) -> bool:
    """Return whether another CNI has taken the place of the one that was learned.

    It has not while agents of the learned CNI still run: the new configuration may be a mistake.
    """
    own = {*baseline.cni.agents} - {*SERVICE_PROXIES, *KUBELETS}
    if isinstance(cni.agents, Unknown) or not _is_baseline_for_different_cni(
        baseline, cni.configuration
    ):
        return False
    return own.isdisjoint(agent.name for agent in cni.agents)


def _is_baseline_for_different_cni(
    baseline: Baseline, now: CniConfiguration | Unknown | None
) -> bool:
    """Return whether the configured CNI differs from the baseline's, or the baseline has none.

    A baseline with a kubelet and connected pods has one, even if its folder was not found then.
    """
    has_pods = bool(baseline.pod_ports or baseline.pod_routes or baseline.pod_roles)
    if not baseline.cni.plugins and has_pods and not set(KUBELETS).isdisjoint(baseline.cni.agents):
        return False
    return isinstance(now, CniConfiguration) and now.plugins[:1] != baseline.cni.plugins[:1]
