"""Runs the user's kubectl, and reads the clock: all that the plugin needs of its machine.

Unlike a node's programs, kubectl gets the user's environment and terminal, because a credential
plugin may ask for a login.
"""

import json
import subprocess  # noqa: TID251  the plugin has no `Host`
from collections.abc import Sequence
from datetime import datetime, timezone
from typing import Any

from trialboot.core.errors import ClusterError
from trialboot.core.timestamp import Timestamp, to_timestamp


class Kubectl:
    """The kubectl on the user's PATH, with options that select the cluster."""

    def __init__(self, options: Sequence[str] = ()) -> None:
        self._options = options

    def timestamp(self) -> Timestamp:
        """Return the time of this machine."""
        return to_timestamp(datetime.now(timezone.utc))  # noqa: TID251  as above

    def run(self, *words: str) -> dict[str, Any]:
        """Run a command, and return its JSON; empty without output. Raises `ClusterError`.

        kubectl prints its own errors and warnings.
        """
        argv = ["kubectl", *self._options, *words, "--output=json"]
        try:
            done = subprocess.run(argv, stdout=subprocess.PIPE, check=False)
            found = json.loads(done.stdout.strip() or "{}") if done.returncode == 0 else None
        except OSError as error:
            raise ClusterError(f"kubectl cannot be started: {error.strerror}") from error
        except ValueError:
            found = None
        if not isinstance(found, dict):
            raise ClusterError(f"«kubectl {' '.join(words[:2])}» has failed")
        return found
