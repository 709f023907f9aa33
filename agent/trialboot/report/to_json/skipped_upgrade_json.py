"""Gives a skipped upgrade its form in the state."""

from trialboot.package_rollout.stops.skipped_upgrade import SkippedUpgrade
from trialboot.report.state.state_json_types import SkippedUpgradeJson


def skipped_upgrade_to_json(skipped: SkippedUpgrade | None) -> SkippedUpgradeJson | None:
    """Return when and why the last automatic upgrade was skipped."""
    return {"at": skipped.at, "why": skipped.why} if skipped else None
