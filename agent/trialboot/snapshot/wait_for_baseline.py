"""Reads whether a change has to wait, because there is no baseline to judge its trial by."""

from trialboot.config import read_config_ignoring_errors
from trialboot.core.checks.wait_for_baseline import (
    WhyUpdateAwaitsBaseline,
    why_update_awaits_baseline,
)
from trialboot.host.host import Host
from trialboot.readers.cni.configuration import read_cni_configuration
from trialboot.records import verdict_records
from trialboot.records.baseline_records import BASELINES
from trialboot.records.cluster_view_records import CLUSTER_REFUSAL


def read_why_update_awaits_baseline(host: Host) -> WhyUpdateAwaitsBaseline:
    """Return why a trial would have no baseline, or could not check it."""
    baselines, refusal = BASELINES.load(host), CLUSTER_REFUSAL.load(host)
    needs_view = isinstance(baselines, tuple) and any(one.node_ready for one in baselines[:1])
    if needs_view and isinstance(refusal, str) and read_config_ignoring_errors(host).node.enabled:
        why = f"a trial would get no verdict, because this node's pods cannot be read: {refusal}"
        return WhyUpdateAwaitsBaseline(why)
    unlearned = verdict_records.UNLEARNED.load(host)
    return why_update_awaits_baseline(baselines, read_cni_configuration(host), unlearned)


def read_cni_images(host: Host) -> tuple[tuple[str, str], ...]:
    """Return the CNI's agents with the images that last worked; none if they are not known."""
    baselines = BASELINES.load(host)
    return baselines[0].cni.images if isinstance(baselines, tuple) and baselines else ()


def describe_temporary_wait_for_baseline(host: Host) -> str:
    """Return why a change waits for a baseline, if that ends by itself; otherwise empty."""
    wait = read_why_update_awaits_baseline(host)
    return wait.why if wait.ends_by_itself else ""
