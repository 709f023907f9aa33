"""Reads systemd-networkd's version, files and process, and the routes of its links."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats.environment_file import parse_environment_file
from trialboot.core.formats.networkd_files import (
    FOREIGN_ROUTES,
    NetworkFile,
    find_enabled_cleanup,
    parse_cleanup_settings,
    parse_network_file,
)
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.features.doctor.rules.facts_and_rows import (
    NetworkdFacts,
    NetworkdNetwork,
    RunningNetworkd,
)
from trialboot.features.doctor.rules.networkd import parse_systemd_version
from trialboot.host.host import Host
from trialboot.host.network import netlink, rtnetlink
from trialboot.host.systemd import is_booted_with_systemd, read_unit_property
from trialboot.readers.boot_time_settings import read_network_files, read_networkd_conf
from trialboot.readers.cni.configuration import read_cni_configuration
from trialboot.readers.links_and_routes.routes import (
    dump_routes,
    dump_rules,
    parse_route,
    parse_rule,
)
from trialboot.writers.doctor_setting_files import DROP_INS

_UNIT: Final = "systemd-networkd.service"
_LINKS: Final = "/run/systemd/netif/links"
"""networkd keeps a file for each link here, by ifindex. networkctl reads them, too."""


def read_networkd_if_used(host: Host) -> NetworkdFacts | Unknown | None:
    """Read networkd; None if it neither runs nor starts at the next boot."""
    if not is_booted_with_systemd(host):
        return None
    read = partial(read_unit_property, host, _UNIT, "Unit")
    try:
        is_used = read("ActiveState") == "active" or read("UnitFileState") == "enabled"
        return read_networkd(host) if is_used else None
    except HostError as error:
        return Unknown(str(error))


def read_networkd(host: Host) -> NetworkdFacts:
    """Read networkd, whether or not it runs. Raises `HostError` if a file is unreadable."""
    conf = read_networkd_conf(host)
    files = tuple(parse_network_file(*each) for each in read_network_files(host).items())
    settings = parse_cleanup_settings(conf)
    sources = {path for path, key, is_on in settings if key == FOREIGN_ROUTES and not is_on}
    ours = DROP_INS[DoctorSetting.NETWORKD].path
    return NetworkdFacts(
        version=_read_version(host),
        cleanup=tuple(find_enabled_cleanup(conf)),
        is_set_by_us=ours in sources,
        set_by_others=tuple(sorted(sources - {ours})),
        files=files,
        has_cni=read_cni_configuration(host) is not None,
        network=_read_managed_network(host, files),
        running=_read_running(host, conf),
    )


def _read_version(host: Host) -> tuple[int, int] | Unknown:
    # Not networkd itself: an old one would ignore the option, and start.
    try:
        return parse_systemd_version(host.run(("systemctl", "--version")))
    except HostError as error:
        return Unknown(str(error))


def _read_running(host: Host, conf: Mapping[str, str]) -> RunningNetworkd | Unknown:
    if not is_booted_with_systemd(host):
        return Unknown("systemd does not run")
    read = partial(read_unit_property, host, _UNIT, "Service")
    try:
        if not (pid := int(read("MainPID"))):
            return Unknown(f"{_UNIT} does not run")
        # By its age, because the clock may have been wrong when it started.
        age = host.monotonic() - int(read("ExecMainStartTimestampMonotonic")) / 1e6
        started = host.now().timestamp() - age
        older = {x: text for x, text in conf.items() if host.path(x).stat().st_mtime <= started}
        program = host.path(f"/proc/{pid}/exe").readlink()
    except HostError as error:
        return Unknown(str(error))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")
    return RunningNetworkd(
        cleanup=tuple(find_enabled_cleanup(older)), is_replaced=program.name.endswith(" (deleted)")
    )


def _read_managed_network(host: Host, files: Iterable[NetworkFile]) -> NetworkdNetwork | Unknown:
    try:
        if not (used := _read_files_in_use(host)):
            return NetworkdNetwork(links={})
        ask = (netlink.send_and_receive, host.sleep)
        names = {link.number: link.name for link in rtnetlink.read_links(*ask)}
        routes = tuple(x for body in dump_routes(*ask) for x in parse_route(body, names))
        rules = tuple(x for body in dump_rules(*ask) for x in parse_rule(body, names))
    except OSError as error:
        return Unknown(f"{error.filename or 'netlink'}: {error.strerror or error}")
    # By name: a file in another folder may have taken its place since.
    by_name = {file.name: file for file in files}
    links = {
        names[index]: by_name.get(file.name, file)
        for index, file in used.items()
        if index in names
    }
    return NetworkdNetwork(links=links, routes=routes, rules=rules)


def _read_files_in_use(host: Host) -> dict[int, NetworkFile]:
    """Return the file of each link that networkd manages, by ifindex, without its content."""
    used = {}
    for path in sorted(host.path(_LINKS).glob("[0-9]*")):
        with suppress(FileNotFoundError):  # a pod's link has gone meanwhile
            state = parse_environment_file(path.read_text(errors="replace"))
            if path.name.isdecimal() and "NETWORK_FILE" in state:
                used[int(path.name)] = NetworkFile(path=state["NETWORK_FILE"])
    return used
