"""Interprets the settings of automatic upgrades: what they install, and whether they reboot."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.dnf_ini import parse_dnf_ini

_TRUE: Final = ("1", "yes", "true", "on")
_ALLOWED: Final = {
    "apply_updates": f"(?i){'|'.join(_TRUE)}|0|no|false|off",
    "upgrade_type": "default|security|distro-sync",
    "reboot": "never|when-changed|when-needed",
    "reboot_command": "(?s).*",
}
"""The keys of [commands] that matter here. dnf ignores any other value without an error."""
_CHOOSING: Final = frozenset(
    {"exclude", "excludepkgs", "includepkgs", "disable_excludes", "reposdir", "enabled"}
    | {"best", "skip_broken", "obsoletes", "allow_downgrade", "allow_vendor_change"}
    | {"install_weak_deps", "exclude_from_weak", "exclude_from_weak_autodetect", "multilib_policy"}
    | {"installonlypkgs", "installonly_limit", "protected_packages", "protect_running_kernel"}
)
"""The keys of [base] that choose packages. Others may hold a password, or be unknown to dnf 5."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AutomaticReboot:
    """Automatic upgrades reboot the host without asking trialboot."""

    program: str
    setting: str
    """Its name, as the program spells it."""
    off: str
    """The value of the setting that ends the reboots."""
    file: str = ""
    """The file whose value counts. Empty for apt, which does not tell."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DnfAutomaticSettings:
    """What dnf-automatic makes of its files."""

    applies_updates: bool
    upgrade_type: str
    reboot: AutomaticReboot | None
    overrides: tuple[str, ...]
    """Each «KEY=VALUE» that is laid over dnf.conf and chooses packages, in order."""


def parse_dnf_automatic(files: Mapping[str, str]) -> DnfAutomaticSettings | Unknown:
    """Return the settings from the text of each path. A later file wins, key by key."""
    commands = {"apply_updates": "no", "upgrade_type": "default", "reboot": "never"}
    origins, overrides = {}, []
    for path, text in files.items():
        values = parse_dnf_ini(text)
        if isinstance(values, Unknown):
            return Unknown(f"{path}: {values.why}")
        for (section, key), value in values.items():
            if section == "commands" and key in _ALLOWED and re.fullmatch(_ALLOWED[key], value):
                commands[key], origins[key] = value, path
            elif section == "base" and key in _CHOOSING:
                overrides.append(f"{key}={value}")
    asks = re.search(r"\btrialboot\s+may-reboot\b", commands.get("reboot_command", ""))
    reboot = None
    if commands["reboot"] != "never" and not asks:
        file = origins["reboot"]
        reboot = AutomaticReboot(program="dnf-automatic", setting="reboot", off="never", file=file)
    return DnfAutomaticSettings(
        applies_updates=commands["apply_updates"].lower() in _TRUE,
        upgrade_type=commands["upgrade_type"],
        reboot=reboot,
        overrides=tuple(overrides),
    )
