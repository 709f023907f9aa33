"""Reads whether a change has to wait, because there is no baseline to judge its trial by."""

from typing import NamedTuple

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


class BaselineFacts(NamedTuple):
    """What the next boot takes from the baseline, which is slow to load on a large node."""

    wait: WhyUpdateAwaitsBaseline
    """Why a trial would have no baseline, or could not check it."""
    cni_images: tuple[tuple[str, str], ...]
    """The CNI's agents with the images that last worked; none if they are not known."""


def read_baseline_facts(host: Host) -> BaselineFacts:
    """Load the baselines once, and return what the next boot takes from them."""
    baselines, refusal = BASELINES.load(host), CLUSTER_REFUSAL.load(host)
    newest = baselines[0] if isinstance(baselines, tuple) and baselines else None
    needs_view = newest is not None and newest.node_ready
    if needs_view and isinstance(refusal, str) and read_config_ignoring_errors(host).node.enabled:
        why = f"a trial would get no verdict, because this node's pods cannot be read: {refusal}"
        wait = WhyUpdateAwaitsBaseline(why)
    else:
        unlearned = verdict_records.UNLEARNED.load(host)
        wait = why_update_awaits_baseline(baselines, read_cni_configuration(host), unlearned)
    return BaselineFacts(wait, newest.cni.images if newest else ())
