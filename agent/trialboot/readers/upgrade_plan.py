"""Reads what an upgrade would install now, by source package, and whether a timer starts one.

The package manager's own resolver answers. It runs no package hook, and writes only its caches and
logs. apt takes no lock; dnf locks its metadata while it fetches them, and dnf 5.4 shares a lock
with other queries. unattended-upgrades may install less than the plan: nothing outside its days,
and no package that would ask about a conffile. Its removals of old kernels are not listed.
"""

import re
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.packages.package_changes import add_rebuild
from trialboot.host.host import Host, find_executable
from trialboot.host.packages import apt_simulation, dnf_simulation
from trialboot.package_rollout.plan.automatic_upgrades import (
    AutomaticReboot,
    DnfAutomaticSettings,
    parse_dnf_automatic,
)
from trialboot.package_rollout.plan.dnf_plan import (
    DNF5_PACKAGE_FORMAT,
    name_dnf5_sources,
    parse_dnf4_plan,
    parse_dnf5_table,
)

_DPKG: Final = "/var/lib/dpkg/status"
_UNATTENDED: Final = "/usr/bin/unattended-upgrade"
_PERIODIC: Final = ("a", "APT::Periodic::Enable", "b", "APT::Periodic::Unattended-Upgrade")
_APT_REBOOT: Final = AutomaticReboot(
    program="unattended-upgrades", setting="Unattended-Upgrade::Automatic-Reboot", off="false"
)
_DNF_SETTINGS: Final = (
    "/usr/share/dnf5/dnf5-plugins/automatic.conf",
    "/etc/dnf/dnf5-plugins/automatic.conf",
    "/etc/dnf/automatic.conf",
)
"""In the order in which dnf 5 reads them. dnf 4 reads only the last."""
_PYTHON: Final = ("/usr/bin/python3", "-I", "-B")
_MAX_TABLE_BYTES: Final = 1 << 22
_SECONDS: Final = 600.0

PlannedSources: TypeAlias = dict[tuple[str, str], set[str]]
"""Name and version of each source. With apt, each has the packages that would change."""


def read_upgrade_plan(
    host: Host, *, automatic: bool, apt_config: str = ""
) -> PlannedSources | Unknown:
    """Return the sources that an upgrade would change, sorted, and named as in `SourceChange`.

    The version is empty if packages of the source would only be removed, or as unused ones. A
    rebuilt source is there with and without its ending, because its name on a node depends on what
    that node had before. With `automatic`, the upgrade is that of unattended-upgrades or
    dnf-automatic. `apt_config` is a file with further settings.
    """
    try:
        if automatic and not _may_install_automatically(host):
            return {}
        if host.exists(_DPKG):
            plan = _ask_apt(host, apt_config, automatic=automatic)
            return _name_removals_twice(plan) if automatic else _sort_plan(plan)
        ask_dnf = _ask_dnf5 if find_executable(host, "dnf5") else _ask_dnf4
        rows = ask_dnf(host, automatic=automatic)
    except HostError as error:
        return Unknown(str(error))
    return rows if isinstance(rows, Unknown) else _sort_plan({row: set() for row in rows})


def _sort_plan(plan: PlannedSources) -> PlannedSources:
    """Sort a plan, and drop the removals from sources of which something is installed."""
    installed = {name for name, version in plan if version}
    return {x: plan[x] for x in sorted(plan) if x[1] or x[0] not in installed}


def _name_removals_twice(plan: PlannedSources) -> PlannedSources:
    """Sort a plan, and add the removed packages of a source to its new version too.

    A node that has upgraded the rest of the source in the same run blames that version for them.
    """
    return {x: plan[x] | plan.get((x[0], ""), set()) for x in sorted(plan)}


def has_automatic_upgrades(host: Host) -> bool | Unknown:
    """Return whether a timer of apt or dnf-automatic installs upgrades."""
    timers = ("apt-daily-upgrade", "dnf-automatic", "dnf-automatic-install", "dnf5-automatic")
    try:
        return any(_has_timer(host, x) for x in timers) and _may_install_automatically(host)
    except HostError as error:
        return Unknown(str(error))


def read_automatic_reboot(host: Host) -> AutomaticReboot | Unknown | None:
    """Return the setting by which automatic upgrades reboot this host unasked, if they do."""
    is_on = has_automatic_upgrades(host)
    if is_on is not True:
        return is_on or None
    try:
        if not host.exists(_DPKG):
            return _read_dnf_automatic(host).reboot
        as_boolean = f"{_APT_REBOOT.setting}/b"  # apt turns each of its spellings into one
        return (
            _APT_REBOOT if _read_apt_settings(host, "r", as_boolean).get("r") == "true" else None
        )
    except HostError as error:
        return Unknown(str(error))


def _has_timer(host: Host, name: str) -> bool:
    return host.path(f"/etc/systemd/system/timers.target.wants/{name}.timer").is_symlink()


def _may_install_automatically(host: Host) -> bool:
    if not host.exists(_DPKG):
        applies = _read_dnf_automatic(host).applies_updates
        return applies or _has_timer(host, "dnf-automatic-install")
    if not host.exists(_UNATTENDED):
        return False
    values = _read_apt_settings(host, *_PERIODIC)
    return "0" not in {values.get("a", "1"), values.get("b", "0")}


def _read_apt_settings(host: Host, *letters_and_keys: str) -> dict[str, str]:
    said = host.run(("apt-config", "shell", *letters_and_keys))
    return dict(re.findall(r"(?m)^(\w)='(.*)'$", said))


def _read_dnf_automatic(host: Host) -> DnfAutomaticSettings:
    paths = _DNF_SETTINGS if find_executable(host, "dnf5") else _DNF_SETTINGS[-1:]
    settings = parse_dnf_automatic({x: host.read_text(x) for x in paths if host.exists(x)})
    if isinstance(settings, Unknown):
        raise HostError(settings.why)
    return settings


def _ask_apt(host: Host, config: str, *, automatic: bool) -> PlannedSources:
    with_config = ("env", f"APT_CONFIG={config}") if config else ()
    argv = (*with_config, *_PYTHON, apt_simulation.__file__, *[_UNATTENDED] * automatic)
    plan: PlannedSources = {}
    for line in host.run(argv, timeout=_SECONDS).splitlines():
        source, version, package, package_version, *_ = f"{line}   ".split(" ")
        for each in (version, add_rebuild(version, package_version)):
            plan.setdefault((source, each), set()).update(package.split())
    return plan


def _ask_dnf4(host: Host, *, automatic: bool) -> set[tuple[str, str]]:
    argv = (*_PYTHON, dnf_simulation.__file__, *["automatic"] * automatic)
    return parse_dnf4_plan(host.run(argv, timeout=_SECONDS))


def _ask_dnf5(host: Host, *, automatic: bool) -> set[tuple[str, str]] | Unknown:
    """Return the plan that dnf 5 offers. «dnf5 automatic» would send mail and lock out others."""
    settings = _read_dnf_automatic(host) if automatic else None
    # A repository that does not answer now may be back for the upgrade itself.
    options = (*(settings.overrides if settings else ()), "*.skip_if_unavailable=0")
    dnf = ("dnf5", "--quiet", "--assumeno", *(f"--setopt={x}" for x in options))
    commands = {"security": ("upgrade", "--security"), "distro-sync": ("distro-sync",)}
    argv = (
        *dnf,
        "--refresh",
        *commands.get(settings.upgrade_type if settings else "", ["upgrade"]),
    )
    # A declined plan and a failure have the same exit code.
    done = host.run_check(argv, seconds=_SECONDS, most_bytes=_MAX_TABLE_BYTES, environment={})
    if done.code is None:
        return Unknown(f"dnf5 took more than {_SECONDS:.0f} s")
    steps = parse_dnf5_table(done.output.decode(errors="replace"))
    if isinstance(steps, Unknown):
        return steps
    if not steps:
        return set()
    query = ("repoquery", "--available", "--installed", f"--queryformat={DNF5_PACKAGE_FORMAT}")
    return name_dnf5_sources(steps, host.run((*dnf, *query), timeout=_SECONDS))
