"""Tells the metrics server which networks are the cluster's, and has the socket follow them."""

from typing import Final

from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import HostError
from trialboot.core.kubernetes.address_lists import list_public_networks
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.daemon import journal_logging
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host
from trialboot.readers.boot_time_settings import list_files_that_choose_metrics_clients
from trialboot.records.cluster_network_records import load_cluster_networks
from trialboot.records.fleet_records import has_seen_board
from trialboot.writers.doctor_setting_files import DROP_INS, drop_in_exists

CLIENTS: Final = f"{RUN}/metrics-clients"
METRICS_SOCKET: Final = "trialboot-metrics.socket"
_OWN_DROP_IN: Final = DROP_INS[DoctorSetting.CLUSTER_METRICS].path


class MetricsClients:
    """Remembers what was passed on last, so that nothing is done while the cluster stays."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._published: tuple[str, ...] = ()
        self._socket_facts: object = None

    @property
    def may_be_served(self) -> bool:
        """Whether the socket may be opened to the cluster, or is, on a node that only observes."""
        host = self._host
        return has_seen_board(host) or drop_in_exists(host, DoctorSetting.CLUSTER_METRICS)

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
                {*list_files_that_choose_metrics_clients(host)} - {_OWN_DROP_IN},
            )
        except HostError as error:
            journal_logging.log(f"who may read the metrics is looked at again later: {error}")
        return self._socket_facts != before
