"""The daemon is found in whichever slice a drop-in has put it."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from trialboot.report.daemon_down import is_daemon_down


@pytest.mark.parametrize("hierarchy", ["", "systemd"])
@pytest.mark.parametrize(
    ("place", "is_down"),
    [
        ("system.slice", False),
        ("", False),
        ("node.slice/node-agents.slice", False),
        ("machine.slice/container.scope/system.slice", True),
    ],
)
def test_daemon_counts_in_any_slice_but_not_in_a_container(
    tmp_path: Path, hierarchy: str, place: str, *, is_down: bool
) -> None:
    top = tmp_path / "sys/fs/cgroup" / hierarchy
    (top / "system.slice").mkdir(parents=True)
    (top / place / "trialbootd.service").mkdir(parents=True)
    assert is_daemon_down(folder_host(tmp_path)) is is_down
