"""Opens the metrics socket to the cluster or to everybody, and closes it again.

Two filters keep it to the cluster. systemd drops what comes from neither a private network nor
the cluster, but it lets everything pass if the kernel refuses its eBPF program. So the server
itself admits only the cluster's exact networks. These change more often, and need no restart.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.kubernetes.address_lists import list_public_networks
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.features.doctor.read_host_settings import read_metrics_socket_status
from trialboot.features.doctor.rules.cluster import METRICS_SOCKET
from trialboot.features.doctor.rules.facts_and_rows import MetricsSocket
from trialboot.host.host import Host
from trialboot.host.systemd import is_booted_with_systemd
from trialboot.readers.boot_time_settings import list_files_that_choose_metrics_clients
from trialboot.records.cluster_network_records import load_cluster_networks
from trialboot.writers.doctor_setting_files import (
    DROP_INS,
    drop_in_exists,
    remove_drop_in,
    write_drop_in,
)

_EVERYBODY: Final = DoctorSetting.METRICS
_CLUSTER: Final = DoctorSetting.CLUSTER_METRICS


def find_other_choice_of_clients(host: Host, *, but: DoctorSetting = _CLUSTER) -> str:
    """Return a file that says who can reach the socket; empty if none does. Raises `HostError`.

    systemd adds up the lists of all drop-ins, so ours would widen or narrow such a file.
    """
    ours = {DROP_INS[_CLUSTER].path, DROP_INS[but].path}
    return next((x for x in list_files_that_choose_metrics_clients(host) if x not in ours), "")


def serve_cluster(host: Host) -> bool:
    """Serve only the cluster; return whether a file has changed. Raises `HostError`."""
    if other := find_other_choice_of_clients(host, but=_EVERYBODY):
        raise HostError(f"{other} says who can read the metrics: it is left alone")
    with _undone_on_error(host):
        is_changed = _write(host, _CLUSTER) | remove_drop_in(host, _EVERYBODY)
        if is_changed:
            _restart(host, if_stopped=False)
    return is_changed


def serve_everybody(host: Host) -> bool:
    """Serve all addresses; return False if our file does that already. Raises `HostError`."""
    with _undone_on_error(host):
        is_changed = _write(host, _EVERYBODY) | remove_drop_in(host, _CLUSTER)
        is_needed = is_changed or _is_stopped(host)
        if is_needed:
            _restart(host, if_stopped=True)
    return is_needed


def stop_serving(host: Host, setting: DoctorSetting) -> None:
    """Remove one of the two settings. Raises `HostError`; then it stays."""
    with _undone_on_error(host):
        remove_drop_in(host, setting)
        _restart(host, if_stopped=setting is _EVERYBODY)


def renew_cluster_setting(host: Host) -> None:
    """Renew the cluster's addresses in our drop-in, if it is there. Raises `HostError`.

    The drop-in is removed once the operator has chosen the clients in another one.
    """
    if not drop_in_exists(host, _CLUSTER):
        return
    if find_other_choice_of_clients(host):
        remove_drop_in(host, _CLUSTER)
        _restart(host, if_stopped=False)
    else:
        serve_cluster(host)


def _write(host: Host, setting: DoctorSetting) -> bool:
    public = list_public_networks(load_cluster_networks(host)) if setting is _CLUSTER else ()
    return write_drop_in(host, setting, "".join(f"IPAddressAllow={x}\n" for x in public))


@contextmanager
def _undone_on_error(host: Host) -> Iterator[None]:
    before = {x: drop_in_exists(host, x) for x in (_CLUSTER, _EVERYBODY)}
    was_stopped = _is_stopped(host)
    try:
        yield
    except HostError:
        with suppress(HostError):  # the first error is the one to report
            changed = [x for x, was_set in before.items() if was_set != drop_in_exists(host, x)]
            for setting in changed:
                (_write if before[setting] else remove_drop_in)(host, setting)
            if changed:
                _restart(host, if_stopped=not was_stopped)
        raise


def _is_stopped(host: Host) -> bool:
    socket = read_metrics_socket_status(host)
    return socket is None or (isinstance(socket, MetricsSocket) and not socket.is_active)


def _restart(host: Host, *, if_stopped: bool) -> None:
    """Bring the files into force. Without `if_stopped`, a stopped or masked socket stays so."""
    if not is_booted_with_systemd(host):
        return
    starts = if_stopped or not _is_stopped(host)
    host.run(("systemctl", "daemon-reload"))
    if starts:
        # A socket does not start while its service runs, which requires it and so stops with it.
        # A stop of the service itself would fail if a scrape started it again in that moment.
        host.run(("systemctl", "stop", METRICS_SOCKET))
        host.run(("systemctl", "start", METRICS_SOCKET))
