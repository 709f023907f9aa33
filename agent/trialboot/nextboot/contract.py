"""Reads whether a change has to wait, because there is no contract to judge its trial by."""

from trialboot.config import read_config_ignoring_errors
from trialboot.core.verify.learning import BaselineWait, find_baseline_wait
from trialboot.host.door import Host
from trialboot.readers.cni.configuration import read_cni_configuration
from trialboot.records import verdict_records
from trialboot.records.contracts import CONTRACTS
from trialboot.records.shared_records import CLUSTER_REFUSAL


def read_baseline_wait(host: Host) -> BaselineWait:
    """Return why a trial would have no contract, or could not check it."""
    contracts, refusal = CONTRACTS.load(host), CLUSTER_REFUSAL.load(host)
    needs_view = isinstance(contracts, tuple) and any(one.node_ready for one in contracts[:1])
    if needs_view and isinstance(refusal, str) and read_config_ignoring_errors(host).node.enabled:
        why = f"a trial would get no verdict, because this node's pods cannot be read: {refusal}"
        return BaselineWait(why)
    unlearned = verdict_records.UNLEARNED.load(host)
    return find_baseline_wait(contracts, read_cni_configuration(host), unlearned)


def read_cni_images(host: Host) -> tuple[tuple[str, str], ...]:
    """Return the CNI's agents with the images that last worked; none if they are not known."""
    contracts = CONTRACTS.load(host)
    return contracts[0].cni.images if isinstance(contracts, tuple) and contracts else ()


def describe_passing_baseline_wait(host: Host) -> str:
    """Return why a change waits for a contract, if that ends by itself; otherwise empty."""
    wait = read_baseline_wait(host)
    return wait.why if wait.ends_by_itself else ""
