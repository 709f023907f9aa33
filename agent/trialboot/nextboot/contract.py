"""Reads whether a change has to wait, because there is no contract to judge its trial by."""

from trialboot.core.verify.learning import why_no_trial
from trialboot.host.door import Host
from trialboot.readers.cni.configuration import read_configuration
from trialboot.writers import store
from trialboot.writers.contracts import CONTRACTS


def read_why_no_trial(host: Host) -> str:
    """Return why no change can be tried before a contract is learned; empty if one can."""
    contracts = CONTRACTS.load(host)
    unlearned = store.UNLEARNED.load(host)
    return why_no_trial(contracts, read_configuration(host), unlearned)
