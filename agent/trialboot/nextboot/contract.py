"""Reads whether a change has to wait, because there is no contract to judge its trial by."""

from trialboot.core.verify.learning import why_trial_awaits_contract
from trialboot.host.door import Host
from trialboot.readers.cni.configuration import read_cni_configuration
from trialboot.writers import store
from trialboot.writers.contracts import CONTRACTS


def why_trial_must_wait_for_contract(host: Host) -> str:
    """Return why no change can be tried before a contract is learned; empty if one can."""
    contracts = CONTRACTS.load(host)
    unlearned = store.UNLEARNED.load(host)
    return why_trial_awaits_contract(contracts, read_cni_configuration(host), unlearned)
