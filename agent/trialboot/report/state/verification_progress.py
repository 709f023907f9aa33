"""Shares the progress of this boot's verification, from its worker to `trialboot status`."""

import json
from collections.abc import Mapping
from typing import Final, NamedTuple

from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import HostError
from trialboot.core.text.safe_text import to_printable_json
from trialboot.core.timestamp import seconds_between
from trialboot.host.files import write_durably
from trialboot.host.host import Host
from trialboot.report.state.state_json_types import StateJson

FILE: Final = f"{RUN}/verifying"
_STARTING_SECONDS: Final = 120.0


class VerifyProgress(NamedTuple):
    """The latest sample of a verification that has no verdict yet."""

    seconds: float
    deadline: float
    checks: Mapping[str, tuple[str, str]]
    """The answer and the first reason of each check that has something to examine."""

    @property
    def seconds_left(self) -> float:
        """The seconds until the deadline."""
        return max(0.0, self.deadline - self.seconds)

    @property
    def is_in_grace_period(self) -> bool:
        """Whether a failing check means little, because on any boot the CNI needs time."""
        return self.seconds < _STARTING_SECONDS


def write_verification_progress(host: Host, progress: VerifyProgress) -> None:
    """Write the progress. All users may read it."""
    text = to_printable_json({"at": host.timestamp(), **progress._asdict()})
    write_durably(host.path(FILE), f"{text}\n".encode(), mode=0o644)


def delete_verification_progress(host: Host) -> None:
    """Delete the progress, so that the next verification does not begin with it."""
    host.path(FILE).unlink(missing_ok=True)


def read_verification_progress(host: Host, state: StateJson) -> VerifyProgress | None:
    """Return the progress, with the time as of now; None if no verification has reported any."""
    return _read_progress(host) if state["verifying"] else None


def read_failures_so_far(host: Host) -> dict[str, str]:
    """Return the reason of each failing check, by its name; none while the boot is young."""
    progress = _read_progress(host)
    checks = progress.checks if progress and host.uptime() >= _STARTING_SECONDS else {}
    return {name: why for name, (said, why) in checks.items() if said == "fail"}


def _read_progress(host: Host) -> VerifyProgress | None:
    try:
        found = json.loads(host.read_text(FILE))
    except (HostError, ValueError):  # an older version wrote a sentence
        return None
    age = max(0.0, seconds_between(found["at"], host.timestamp()))
    return VerifyProgress(found["seconds"] + age, found["deadline"], found["checks"])
