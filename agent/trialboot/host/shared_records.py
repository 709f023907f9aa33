"""The records that a verification's services share with others."""

from typing import Final

from trialboot.core.places import RUN, STATE
from trialboot.host.records import Record

CLUSTER_REFUSAL: Final = Record(f"{RUN}/cluster-refusal.json", str)
"""An error of the API server that waiting does not cure. A poll that succeeds deletes it."""
REACHED: Final = Record(f"{STATE}/reached.json", tuple[str, ...])
"""The targets that pods have reached on the last sound boot."""
