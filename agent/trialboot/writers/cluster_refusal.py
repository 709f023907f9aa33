"""Declares the record of why the API server's view of this node cannot be read."""

from typing import Final

from trialboot.core.places import RUN
from trialboot.host.records import Record

CLUSTER_REFUSAL: Final = Record(f"{RUN}/cluster-refusal.json", str)
"""An error that waiting does not cure. The next poll that succeeds deletes it."""
