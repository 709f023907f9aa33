"""Reads the configuration, `/etc/trialboot/trialboot.toml` and drop-ins, into one frozen value.

Every key has a default. An unknown key is an error that names it.
"""

import math
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError
from trialboot.core.formats.toml_file import (
    ConfigMistake,
    TomlDocument,
    parse_document,
    raise_first_config_error,
)
from trialboot.core.formats.toml_settings import build_settings_dataclass, read_settings
from trialboot.core.python_compat import TextEnum
from trialboot.core.settings.address_settings import iter_address_setting_errors
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host

PATH: Final = "/etc/trialboot/trialboot.toml"
DROP_INS: Final = "/etc/trialboot/trialboot.d"
DISARMED: Final = f"{DROP_INS}/zz-disarmed.toml"
"""Written by «trialboot disarm» where another file would keep this host armed."""
NO_MODE: Final = Unknown(f"{PATH} has no mode")
_MAX_VERIFY_SECONDS: Final = 900.0
"""The upper limit of the verification's times, in seconds.

systemd stops trialboot-verify.service after 30 minutes, and then there is no verdict. In addition
to the deadline, the service needs `OVERTIME` and a last round of the operator's checks and of the
active proof.
"""
_MIN_INTERVAL_SECONDS: Final = 1.0
"""In seconds. Each sample reads netlink, systemd and the journal, so more only load the node."""
_DAY: Final = 86400.0
_LIMITS: Final[Mapping[str, tuple[float, float]]] = {
    "boot.probation_days": (0.0, 365.0),
    "verify.minimum_settle_seconds": (0.0, _MAX_VERIFY_SECONDS),
    "verify.settle_seconds": (0.0, _MAX_VERIFY_SECONDS),
    "verify.deadline_seconds": (0.0, _MAX_VERIFY_SECONDS),
    "verify.interval_seconds": (_MIN_INTERVAL_SECONDS, _MAX_VERIFY_SECONDS),
    "verify.check_seconds": (1.0, math.inf),
    "prove.seconds": (1.0, 30.0),
}
_NAME_LIST_KEYS: Final = frozenset({"verify.units", "verify.processes"})
_ADDRESS_KEYS: Final = ("prove.targets", "fleet.lock", "fleet.group")
_UNIT_SUFFIXES: Final = tuple(
    f".{kind}"
    for kind in (
        *("service", "socket", "device", "mount", "automount", "swap", "target", "path"),
        *("timer", "slice", "scope"),
    )
)


class Mode(TextEnum):
    """Whether trialboot may act."""

    OBSERVE = "observe"
    ARMED = "armed"


class UnsureAction(TextEnum):
    """What happens to a trial whose verdict at the deadline is unsure."""

    AUTO = "auto"
    """Roll back if an inconclusive failure gets a second trial; otherwise stay."""
    STAY = "stay"
    ROLL_BACK = "roll-back"


class MinimumProtection(TextEnum):
    """The least protection that an armed host must have: each `ProtectionLevel` except `none`."""

    FULL = "full"
    PANIC_ONLY = "panic-only"
    USERSPACE_ONLY = "userspace-only"

    @property
    def level(self) -> ProtectionLevel:
        """The same value as a `ProtectionLevel`."""
        return ProtectionLevel(str(self))


@dataclass(frozen=True, slots=True, kw_only=True)
class BootConfig:
    """The section `boot`: what this host needs to try a boot set."""

    least_protection: MinimumProtection = MinimumProtection.USERSPACE_ONLY
    by_kexec: bool = False
    """If this host has no one-shot, the reboot starts the candidate by kexec."""
    probation_days: float = 7.0
    """For how long after its blessing crashes bring the previous known-good back."""
    second_trial: bool = True
    """A trial that fails without proof is repeated once."""
    second_trial_pause_seconds: float = 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifyConfig:
    """The section `verify`: how a boot is verified. All times are in seconds."""

    minimum_settle_seconds: float = 40.0
    settle_seconds: float = 20.0
    deadline_seconds: float = 600.0
    interval_seconds: float = 5.0
    repeat_seconds: float = 600.0
    unsure: UnsureAction = UnsureAction.AUTO
    cordon_after_boot: bool = True
    """Cordon an armed node that comes up with a fault of its own."""
    cordon_at_rest: bool = False
    """Also cordon one that breaks while it runs."""
    units: tuple[str, ...] = ()
    """systemd services that the network needs, and that must be active."""
    processes: tuple[str, ...] = ()
    """Names of processes that must run, for agents in containers."""
    check_seconds: float = 30.0
    """The time limit of each of the operator's own checks."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProveConfig:
    """The section `prove`: which packets are sent to prove a boot's network."""

    pings: bool = True
    """The node pings its own pods, other nodes, the cluster's Services and its gateway."""
    enabled: bool = False
    """The targets are tried from inside pods."""
    targets: tuple[str, ...] = ("gateway", "service")
    """In the syntax of `core.settings.probe_targets.parse_target`."""
    seconds: float = 5.0
    """How long to wait for an answer."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RehearsalConfig:
    """The section `rehearsal`: whether the next kernel is tested in a virtual machine first."""

    enabled: bool = True
    """Takes effect only if QEMU is installed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeConfig:
    """The section `node`: how to find the Node object of this host in the cluster."""

    enabled: bool = True
    kubeconfig: str = ""
    name: str = ""
    leave_load_balancers: bool = True
    """While trialboot has it cordoned, the node gets the label that load balancers skip."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FleetConfig:
    """The section `fleet`: how this node and others take turns in trying a change."""

    like: str = ""
    """Only nodes with the same label rely on one another's successful trials."""
    late_seconds: float = 0.0
    """Another node's success has to be this old before this node follows it."""
    lock: str = ""
    """The base URL of a FleetLock server, as `features.fleet.rules.fleetlock` parses it."""
    group: str = "default"
    """This node's group on that server."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MayRebootConfig:
    """The section `may_reboot`: what the command of that name answers."""

    without_change: bool = False
    """Exit with 0 if the known-good boots because the change is held or failed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """The whole configuration."""

    mode: Mode = Mode.OBSERVE
    boot: BootConfig = field(default_factory=BootConfig)
    verify: VerifyConfig = field(default_factory=VerifyConfig)
    prove: ProveConfig = field(default_factory=ProveConfig)
    rehearsal: RehearsalConfig = field(default_factory=RehearsalConfig)
    node: NodeConfig = field(default_factory=NodeConfig)
    fleet: FleetConfig = field(default_factory=FleetConfig)
    may_reboot: MayRebootConfig = field(default_factory=MayRebootConfig)

    @property
    def policy(self) -> TrialSettings:
        """The part of the configuration that limits the decisions of a trial."""
        unsure = self.verify.unsure
        return TrialSettings(
            armed=self.mode is Mode.ARMED,
            unsure_rolls_back=unsure is UnsureAction.ROLL_BACK
            or (unsure is UnsureAction.AUTO and self.boot.second_trial),
            cordon_after_boot=self.verify.cordon_after_boot,
            cordon_at_rest=self.verify.cordon_at_rest,
            probation_seconds=self.boot.probation_days * _DAY,
            second_trial=self.boot.second_trial,
            pause_seconds=self.boot.second_trial_pause_seconds,
        )


@dataclass(frozen=True, slots=True)
class ConfigWithOrigins:
    """The configuration, and which file has set what."""

    config: Config
    origins: Mapping[str, str]
    """The path of the file for each key that is set, such as `verify.units`."""


def read_config(host: Host) -> Config:
    """Return the configuration; without a file, the defaults. Raises `ConfigError`."""
    return parse_config_files(read_config_files(host)).config


def read_config_ignoring_errors(host: Host) -> Config:
    """Return the configuration with defaults in place of invalid values.

    That is enough to judge a trial and to roll back, but nothing new may be tried with it.
    """
    values: dict[str, Any] = {}
    with suppress(ConfigError):
        for path in _list_config_paths(host):
            with suppress(ConfigError):
                values |= parse_and_validate_settings(parse_document(_read_file(host, path)))[0]
    return build_settings_dataclass(Config, _with_implied_settings(values))


def read_mode(host: Host) -> Mode | Unknown:
    """Return the mode from the last file that sets one, ignoring errors in earlier files.

    The result is Unknown if a later file cannot be read, or has an error and no mode, because that
    file may have been meant to set the mode.
    """
    try:
        for path in reversed(_list_config_paths(host)):
            found, mistakes = parse_and_validate_settings(parse_document(_read_file(host, path)))
            if "mode" in found:
                mode: Mode = found["mode"]
                return mode
            raise_first_config_error(path, mistakes)
    except ConfigError as error:
        return Unknown(str(error))
    return NO_MODE


def is_armed(host: Host) -> bool | Unknown:
    """Return whether the mode is armed; Unknown as in `read_mode`."""
    mode = read_mode(host)
    return mode if isinstance(mode, Unknown) else mode is Mode.ARMED


def read_config_files(host: Host) -> dict[str, bytes]:
    """Return the main file and the drop-ins, in order of increasing priority.

    Raises `ConfigError` that names the file which cannot be read.
    """
    return {path: _read_file(host, path) for path in _list_config_paths(host)}


def _list_config_paths(host: Host) -> list[str]:
    found = list_drop_in_files(host)  # first, so that a permission error names their folder
    with reraise_oserror_as(ConfigError, PATH):
        return [PATH, *found] if host.exists(PATH) else found


def _read_file(host: Host, path: str) -> bytes:
    with reraise_oserror_as(ConfigError, path):
        return host.path(path).read_bytes()


def list_drop_in_files(host: Host) -> list[str]:
    """Return the paths of the drop-ins by name, and `DISARMED` last. Raises `ConfigError`."""
    folder = host.path(DROP_INS)
    with reraise_oserror_as(ConfigError, DROP_INS):
        names = [path.name for path in folder.iterdir()] if folder.exists() else []
    # Editors and tools keep their drafts in hidden files.
    paths = [f"{DROP_INS}/{name}" for name in names if name.endswith(".toml") and name[0] != "."]
    return sorted(paths, key=lambda path: (path == DISARMED, path))


def parse_config_files(files: Mapping[str, bytes]) -> ConfigWithOrigins:
    """Parse files in order. Each overrides the earlier ones, key by key.

    Raises `ConfigError` that names file, line, key and possible values of the first mistake.
    """
    values: dict[str, Any] = {}
    origins: dict[str, str] = {}
    for path, raw in files.items():
        found, mistakes = parse_and_validate_settings(parse_document(raw))
        raise_first_config_error(path, mistakes)
        values |= found
        origins |= dict.fromkeys(found, path)
    config = build_settings_dataclass(Config, _with_implied_settings(values))
    return ConfigWithOrigins(config=config, origins=_with_implied_settings(origins))


def _with_implied_settings(by_key: dict[str, Any]) -> dict[str, Any]:
    """Default `cordon_after_boot` to `cordon_at_rest`, so that it can switch both off."""
    if "verify.cordon_at_rest" not in by_key:
        return by_key
    return {"verify.cordon_after_boot": by_key["verify.cordon_at_rest"], **by_key}


def parse_config(text: str) -> Config:
    """Parse the text of one file, as if it were the main one. Raises `ConfigError`."""
    return parse_config_files({PATH: text.encode("utf-8", "surrogateescape")}).config


def parse_and_validate_settings(
    document: TomlDocument,
) -> tuple[dict[str, Any], list[ConfigMistake]]:
    """Return what one file sets, such as `{"verify.units": (...)}`, and its mistakes.

    Invalid values are left out.
    """
    values, mistakes = read_settings(Config, document)
    for key, value in tuple(values.items()):
        place = tuple(key.split("."))
        for item, why in _iter_value_errors(key, value):
            mistakes.append(ConfigMistake(document.find_line_number(place, item), why))
            values.pop(key, None)
    for key in _NAME_LIST_KEYS & values.keys():
        values[key] = tuple(filter(None, values[key]))  # ignore empty names
    if units := values.get("verify.units"):  # as in systemctl, a service needs no suffix
        values["verify.units"] = tuple(
            name if name.endswith(_UNIT_SUFFIXES) else f"{name}.service" for name in units
        )
    return values, sorted([*document.mistakes, *mistakes])


def _iter_value_errors(key: str, value: Any) -> Iterator[tuple[str | None, str]]:
    """Yield each error in a value of the right type, with the offending list item or None."""
    least, most = _LIMITS.get(key, (0.0, math.inf))
    if isinstance(value, float) and not least <= value <= most:
        limits = f"{least:.0f} or more" if most == math.inf else f"from {least:.0f} to {most:.0f}"
        yield None, f"{key} must be {limits}"
    if key in _ADDRESS_KEYS:
        yield from iter_address_setting_errors(key, value)
