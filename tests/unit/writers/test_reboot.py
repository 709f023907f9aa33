"""What a reboot asks of systemd and logind, so that the boot loader chooses what boots."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.writers.reboot import request_reboot_from_logind

MASKED = [
    ("MaskUnitFiles", ["kexec-load.service", "kexec.service"], True, True),
    ("Reload",),
]


@dataclass
class Manager:
    """systemd and logind; what they refuse raises their own words."""

    root: Path
    refuses: str = ""
    asked: list[tuple[Any, ...]] = field(default_factory=list)

    @property
    def host(self) -> Host:
        return folder_host(self.root, call=self._call)

    def _call(self, _name: str, _path: str, _interface: str, *words: Any, **_: Any) -> None:
        self.asked.append(words)
        if words[0] == self.refuses:
            raise HostError(f"{words[0]}: Access denied")


@pytest.fixture
def manager(tmp_path: Path) -> Manager:
    """The manager of a host with kexec-tools."""
    (tmp_path / "etc/init.d").mkdir(parents=True)
    for name in ("kexec", "kexec-load", "cron"):
        (tmp_path / "etc/init.d" / name).touch()
    return Manager(tmp_path)


def test_kexec_tools_units_are_masked_before_reboot(manager: Manager) -> None:
    request_reboot_from_logind(manager.host)
    assert manager.asked == [*MASKED, ("RebootWithFlags", 1)]


def test_no_unit_is_masked_without_kexec_tools(tmp_path: Path) -> None:
    manager = Manager(tmp_path)
    request_reboot_from_logind(manager.host, past_locks=True)
    assert manager.asked == [("RebootWithFlags", 16)]


def test_systemd_reboots_past_a_lock_that_logind_will_not_skip(manager: Manager) -> None:
    manager.refuses = "RebootWithFlags"
    request_reboot_from_logind(manager.host, past_locks=True)
    assert manager.asked == [
        *MASKED,
        ("RebootWithFlags", 16),
        ("RebootWithFlags", 0),
        ("StartUnit", "reboot.target", "replace-irreversibly"),
    ]


@pytest.mark.parametrize("refused", ["MaskUnitFiles", "Reload"])
def test_reboot_is_aborted_if_masking_kexec_units_fails(manager: Manager, refused: str) -> None:
    manager.refuses = refused
    with pytest.raises(HostError, match=f"{refused}: Access denied"):
        request_reboot_from_logind(manager.host)
    assert "RebootWithFlags" not in [words[0] for words in manager.asked]


def test_refused_reboot_is_not_retried_with_inhibitors_disabled(manager: Manager) -> None:
    manager.refuses = "RebootWithFlags"
    with pytest.raises(HostError, match="RebootWithFlags: Access denied"):
        request_reboot_from_logind(manager.host)
    assert manager.asked == [*MASKED, ("RebootWithFlags", 1)]
