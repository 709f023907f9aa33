"""Reads the variables and tags of upgrade.yml."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, fields, replace
from typing import Any

from .kubectl import Kubectl


@dataclass(frozen=True)
class Settings:
    """The operator's choices. upgrade.yml has their defaults, and explains them."""

    drain: bool
    kubectl: str
    drain_options: str
    drain_timeout: str
    url: str
    turn_minutes: int
    patience: int
    short_pause: float
    long_pause: float
    reboot_command: str
    reboot_request: str
    reboot_note: str
    url_note: str
    faults_note: str
    applications_note: str
    upgrade_log: str

    takes_turn: bool = True
    """This and the next two follow from the tags."""
    installs: bool = True
    reboots: bool = True

    def open_kubectl(self, folder: str) -> Kubectl:
        """Return the operator's kubectl, which runs in a folder."""
        return Kubectl(self.kubectl, folder, patience=self.patience, pause=self.short_pause)


def parse_settings(
    given: Mapping[str, Any], run_tags: Collection[str], skip_tags: Collection[str]
) -> Settings:
    """Return the settings. Older releases of Ansible pass numbers as text."""

    def is_selected(*tags: str) -> bool:
        return not {"all", *tags}.isdisjoint(run_tags) and {*tags}.isdisjoint(skip_tags)

    types: dict[str, Any] = {field.name: field.type for field in fields(Settings)}
    found = Settings(
        **{name: types[name](value) for name, value in given.items()},
        takes_turn=is_selected("packages", "turn"),
        installs=is_selected("packages", "package_manager"),
        reboots=is_selected("untagged"),
    )
    return replace(found, drain=found.drain and (found.installs or found.reboots))
