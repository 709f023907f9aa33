"""The last task of install.yml: print what each node recovers from, and doctor's findings."""

from collections.abc import Mapping
from typing import Any

from ..plugin_utils.node_action import Action, show
from ..plugin_utils.recovery_report import format_recovery


class ActionModule(Action):
    """Reports on all nodes of the play, and ends with the `notes` on their cluster."""

    _VALID_ARGS = frozenset({"notes"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Print the report."""
        show(
            f"{format_recovery(self.list_results('trialboot_diagnosed'), arguments['notes'])}\n\n"
        )
        return {}
