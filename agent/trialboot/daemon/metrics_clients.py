"""Tells the metrics server which networks are the cluster's, and has the socket follow them."""

from typing import Final

from trialboot.core.daemon_paths import CLUSTER_METRICS_SETTING, RUN
from trialboot.core.errors import HostError
from trialboot.core.kubernetes.address_lists import list_public_networks
from trialboot.daemon import journal_logging
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host
from trialboot.records.cluster_network_records import load_cluster_networks
from trialboot.records.fleet_records import has_seen_board

CLIENTS: Final = f"{RUN}/metrics-clients"
METRICS_SOCKET: Final = "trialboot-metrics.socket"


class MetricsClients:
    """Remembers what was passed on last, so that nothing is done while the cluster stays."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._published: tuple[str, ...] = ()
        self._socket_facts: object = None

    @property
    def may_be_served(self) -> bool:
        """Whether the socket may be opened to the cluster, or is, on a node that only observes."""
        return has_seen_board(self._host) or self._host.exists(CLUSTER_METRICS_SETTING)

    def publish(self) -> bool:
        """Write the server's list; return whether the socket's drop-in may have to change."""
        host, before = self._host, self._socket_facts
        networks = load_cluster_networks(host)
        try:
            if networks != self._published:
                with reraise_oserror_as(HostError, CLIENTS):
                    lines = "".join(f"{network}\n" for network in networks)
                    write_durably(host.path(CLIENTS), lines.encode(errors="replace"), mode=0o644)
                self._published = networks
            self._socket_facts = (
                list_public_networks(networks),
                bool(networks),  # a host can join a cluster after it was armed
                has_seen_board(host),
                _date_other_socket_files(host),
            )
        except HostError as error:
            journal_logging.log(f"who may read the metrics is looked at again later: {error}")
        return self._socket_facts != before


def _date_other_socket_files(host: Host) -> dict[str, int]:
    """Return when each of the socket's files in /etc was written. Raises `HostError`.

    Ours is left out, or a drop-in that fails and is taken back would be written again and again.
    """
    folder, own = host.path("/etc/systemd"), host.path(CLUSTER_METRICS_SETTING)
    with reraise_oserror_as(HostError):
        files = (x for end in ("", ".d/*") for x in folder.glob(f"system*/{METRICS_SOCKET}{end}"))
        return {str(x): x.lstat().st_mtime_ns for x in files if x != own}
