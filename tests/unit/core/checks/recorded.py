"""Opens the samples of real nodes in `recordings`, each with a line that says what it shows.

They are as the verify worker stores a sample, without what no check asks for: link-local addresses
and their routes, and the settings of links that nobody has changed.
"""

import json
from pathlib import Path

from trialboot.core.record_codec import parse_record
from trialboot.core.sample.network_facts import Cni, Network

FOLDER = Path(__file__).parent / "recordings"


def recorded(name: str) -> tuple[Network, Cni]:
    """Return the network of a recorded sample, and the CNI that made it."""
    sample = json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))
    return parse_record(Network, sample["network"]), parse_record(Cni, sample["cni"])
