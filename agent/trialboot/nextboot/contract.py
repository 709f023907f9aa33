"""Reads whether a change has to wait, because there is no contract to judge its trial by."""

from trialboot.config import read_config_ignoring_errors
from trialboot.core.verify.learning import why_trial_awaits_contract
from trialboot.host.door import Host
from trialboot.host.shared_records import CLUSTER_REFUSAL
from trialboot.readers.cni.configuration import read_cni_configuration
from trialboot.writers.contracts import CONTRACTS
from trialboot.writers.store import verdict_records


def why_trial_must_wait_for_contract(host: Host) -> str:
    """Return why a trial would have no contract, or could not check it; empty if it could."""
    contracts, refusal = CONTRACTS.load(host), CLUSTER_REFUSAL.load(host)
    needs_view = isinstance(contracts, tuple) and any(one.node_ready for one in contracts[:1])
    if needs_view and isinstance(refusal, str) and read_config_ignoring_errors(host).node.enabled:
        return f"a trial would get no verdict, because this node's pods cannot be read: {refusal}"
    unlearned = verdict_records.UNLEARNED.load(host)
    return why_trial_awaits_contract(contracts, read_cni_configuration(host), unlearned)


def read_cni_images(host: Host) -> tuple[tuple[str, str], ...]:
    """Return the CNI's agents with the images that last worked; none if they are not known."""
    contracts = CONTRACTS.load(host)
    return contracts[0].cni.images if isinstance(contracts, tuple) and contracts else ()
