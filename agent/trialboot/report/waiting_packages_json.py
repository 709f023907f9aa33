"""Gives the packages that wait for a stopped version their form in the state."""

from trialboot.core.rollout.package_results import get_source
from trialboot.core.waiting_packages import WaitingPackages
from trialboot.report.state_json_types import WaitingPackagesJson


def waiting_packages_to_json(waiting: WaitingPackages) -> WaitingPackagesJson | None:
    """Return what waits, and what the operator can do; None if nothing waits."""
    if not waiting.packages:
        return None
    return {
        "packages": [
            {
                "what": each.what,
                "package": get_source(each.version),
                "version": each.version,
                "since": each.since,
                "cause": str(each.cause),
            }
            for each in waiting.packages
        ],
        "steps": [{"text": step.text, "command": step.command} for step in waiting.steps],
    }
