"""The records that a verification's services share with others."""

from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.host.records import Record

CLUSTER_REFUSAL: Final = Record(f"{RUN}/cluster-refusal.json", str)
"""An error of the API server that waiting does not cure. A poll that succeeds deletes it."""
REACHED: Final = Record(f"{STATE}/reached.json", tuple[str, ...])
"""The targets that pods have reached on the last sound boot."""
ANSWERED: Final = Record(f"{RUN}/answered.json", tuple[str, ...])
"""Those of them that have answered at a sound verdict since the boot and its last package run."""
_VIEW_OR_WHY_NOT: Final[Any] = ClusterView | Unknown
VIEW: Final[Record[ClusterView | Unknown]] = Record(f"{RUN}/cluster.json", _VIEW_OR_WHY_NOT)
CLUSTER_SERVICES: Final = Record(f"{RUN}/cluster-services.json", ClusterView)
"""The Services as this boot has last seen them; it saves requests."""
MORE_POLLS: Final = Record(f"{RUN}/cluster-polls.json", bool)
"""Exists while a verification will ask again."""
