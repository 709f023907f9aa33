"""Makes apt's automatic upgrade leave out the stopped versions, and stores what that costs."""

from trialboot.cli.upgrade_question import Plan, is_plan_outdated, make_plan
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import APT_CONFIG
from trialboot.host.host import Host
from trialboot.package_rollout.stops.upgrade_stops import (
    UpgradeStops,
    select_versions_to_leave_out,
)
from trialboot.package_rollout.stops.waiting_packages import (
    WaitingPackages,
    list_newer_versions,
    list_waiting_packages,
)
from trialboot.records.package_result_records import STOPS
from trialboot.records.waiting_package_records import LEFT_OUT, load_part, save_part
from trialboot.writers.upgrade_blacklist import write_upgrade_blacklist


class LeftOutVersions:
    """What one upgrade does not get. Nothing is left out before the first `follow_poll`."""

    def __init__(self, host: Host, *, uses_blacklist: bool) -> None:
        self._host, self._uses_blacklist = host, uses_blacklist
        self._stops = UpgradeStops()
        self._rest: Plan | None = None
        self._made_for: object = None

    def follow_poll(self) -> None:
        """Take over the stopped versions that the last poll has stored."""
        stops = STOPS.load(self._host)
        self._stops = stops if isinstance(stops, UpgradeStops) else UpgradeStops()

    def plan_rest(self, plan: Plan) -> Plan:
        """Write the blacklist for a plan, and return what apt would then install.

        Only that second plan may get a turn: apt's other settings can erase the list.
        Raises `OSError`.
        """
        if not self._uses_blacklist:
            return plan
        versions = select_versions_to_leave_out(self._stops, plan.packages)
        names = {name for version in versions for name in plan.packages[version]}
        rest = self._rest
        if rest is None or self._made_for != (plan, names) or is_plan_outdated(self._host, rest):
            self._rest = None
            write_upgrade_blacklist(self._host, names)
            rest = make_plan(self._host, automatic=True, apt_config=APT_CONFIG) if names else plan
            self._rest, self._made_for = rest, (plan, names)
        return rest

    def store(self, plan: Plan, rest: Plan, *, is_yes: bool) -> bool:
        """Store what waits after an answer, and return whether that is new. Raises `StoreError`.

        After a no, all that has waited before goes on waiting.
        """
        if isinstance(plan.versions, Unknown) or isinstance(rest.versions, Unknown):
            return False
        before, stopped = load_part(self._host, LEFT_OUT), self._stops.versions
        refused = () if is_yes else (*stopped, *(each.version for each in before.packages))
        versions = (x for x in plan.versions if x in refused or x not in rest.versions)
        now = self._host.timestamp()
        waiting = WaitingPackages(
            at=now,
            packages=list_waiting_packages(before, "upgrade", versions, stopped, now),
            newer=list_newer_versions(before, plan.versions, stopped),
        )
        return save_part(self._host, LEFT_OUT, waiting)
