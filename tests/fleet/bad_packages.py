"""A version of a package that breaks nodes or pods, the operator's repair, and the fix."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from functools import partial
from math import inf
from typing import Any, Final

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.apt import FIXED, KERNEL, NEW, OLD, AptSite, Versions
from tests.fleet.faults import OF_APPLICATIONS, Fault
from tests.fleet.hosts import Host
from tests.fleet.upgrading import UpgradingMember

_ANY_TIME: Final = (Fault.NO_FORWARDING, Fault.NO_UPLINK, Fault.KUBELET, Fault.GPU)
AT_BOOT: Final = (Fault.NO_POD_NETWORK, Fault.RUNTIME, Fault.MOUNT, *_ANY_TIME)
AT_ONCE: Final = (Fault.NO_ROUTES, *_ANY_TIME)
"""The routes are lost when the network service restarts, and are back after the next boot."""


class Repair(str, Enum):
    """What the operator does on a broken node."""

    NONE = "waits for the fix"
    DOWNGRADE = "downgrades the package, which comes back the next night"
    HOLD = "downgrades the package, and holds it until the fix is out"
    UNDO = "downgrades all packages of that night"
    RESTART = "restarts the CNI, and keeps the package"
    SETTING = "writes a setting that outlasts a reboot, and keeps the package"


@dataclass(frozen=True, slots=True, kw_only=True)
class BadPackage:
    """What is wrong with version `NEW` of a package. Without a fault, nothing."""

    fault: Fault | None
    culprit: str = "systemd"
    acts_at_once: bool = False
    spares: float = 0.0
    """The share of the hosts on which the fault does not show."""
    repair: Repair = Repair.NONE
    person_comes: float = 4 * HOUR
    fixed_after: float = 3 * DAY
    fix_needs_reboot: bool = False
    """So does a downgrade."""


class BadPackageSite(AptSite):
    """The course of one bad version. The operator repairs only the nodes that it breaks."""

    def __init__(self, *arguments: Any, bad: BadPackage, **site: Any) -> None:
        self.bad, self.culprit = bad, bad.culprit
        self.broken_in_all: set[Host] = set()
        """The hosts that have had the fault; one of applications, only if it has hit a pod."""
        self._exposed: set[Host] = set()
        self._held: set[Host] = set()
        """The hosts on which the operator holds the culprit."""
        self._before: dict[Host, Versions] = {}
        """What the run that brought the culprit has replaced."""
        self._noticed: set[Host] = set()
        super().__init__(*arguments, **site)

    def make_node(
        self, host: Host, node_group: str, go_back: Callable[[], None]
    ) -> UpgradingMember:
        if self.random.random() >= self.bad.spares:
            self._exposed.add(host)
        return super().make_node(host, node_group, go_back)

    def publish_fix(self) -> None:
        self.note("cluster", "the fix comes out")
        self.archive[self.culprit] = FIXED
        self._held.clear()
        for host in (one for one in self.hosts if self.bad.fault in one.faults):
            self.agenda.after(self.bad.person_comes, partial(self._carry_fix_to, host))

    def list_upgradable(self, host: Host) -> Versions:
        versions = super().list_upgradable(host)
        if host in self._held:
            versions.pop(self.culprit, None)
        return versions

    def _install(self, host: Host, versions: Versions) -> None:
        bad, culprit = self.bad, versions.get(self.culprit)
        if culprit == NEW:
            self._before[host] = {x: self.installed[host][x] for x in versions if x != KERNEL}
        super()._install(host, versions)
        if culprit == FIXED and bad.fix_needs_reboot:
            host.node.is_reboot_requested = True
        if culprit == NEW and bad.acts_at_once and host in self._exposed:
            self._break(host)
        elif culprit in {OLD, FIXED} and bad.fault in host.faults:
            if bad.fix_needs_reboot or bad.fault is Fault.NO_ROUTES:
                pause = bad.person_comes if culprit == FIXED else 5 * MINUTE
                self.in_this_boot(host, pause, partial(self._reboot_by_hand, host))
            else:
                self._cure(host)
        self.changed(host)

    # --- the fault ------------------------------------------------------------------------------

    def _begin_boot(self, host: Host) -> None:
        fault = self.bad.fault
        is_bad = fault and host in self._exposed and self.installed[host][self.culprit] == NEW
        if is_bad and fault is not Fault.NO_ROUTES:
            if fault is Fault.NO_NEW_PODS:  # now all containers are new
                host.faults[Fault.RUNTIME] = inf
            self._break(host)
        elif fault in host.faults:
            self._cure(host)
        super()._begin_boot(host)

    def _break(self, host: Host) -> None:
        self.note(host.name, "meets the fault")
        host.faults[self.bad.fault], host.faulty_since = inf, self.agenda.seconds
        if self.bad.fault not in OF_APPLICATIONS or Fault.RUNTIME in host.faults:
            self._count_as_broken(host)
        self._publish_nodes(host)
        self.scheduler.look_at(host)
        if self.archive[self.culprit] == FIXED:
            self.agenda.after(self.bad.person_comes, partial(self._carry_fix_to, host))

    def on_pods_changed(self, host: Host) -> None:
        super().on_pods_changed(host)
        if any(pod.is_broken_by_package for pod in host.pods):
            self._count_as_broken(host)
        if Fault.NO_NEW_PODS in host.faults and self._verified.get(host) != self.scene(host):
            self._stir(host)

    def on_repair_failed(self, host: Host) -> None:
        super().on_repair_failed(host)
        if any(pod.is_broken_by_package for pod in host.pods):
            self._count_as_broken(host)

    def _count_as_broken(self, host: Host) -> None:
        self.broken_in_all.add(host)
        if host not in self._noticed and self.bad.repair is not Repair.NONE:
            self._noticed.add(host)
            self.call_operator(host, partial(self._repair, host))

    def _cure(self, host: Host) -> None:
        del host.faults[self.bad.fault]
        host.faults.pop(Fault.RUNTIME, None)
        self._noticed.discard(host)
        self._publish_nodes(host)
        self.scheduler.look_at(host)

    # --- the operator ---------------------------------------------------------------------------

    def call_operator(self, _host: Host, repair: Callable[[], None]) -> None:
        self.agenda.after(self.bad.person_comes, repair)

    def _has_bad_version(self, host: Host) -> bool:
        is_faulty = self.bad.fault in host.faults and host in self.hosts
        return is_faulty and self.installed[host][self.culprit] == NEW

    def _repair(self, host: Host) -> None:
        repair = self.bad.repair
        if not self._has_bad_version(host):
            return
        if not host.is_up or host.is_verifying or host.node.is_going_back:
            self.agenda.after(7 * MINUTE, partial(self._repair, host))
            return
        self.note(host.name, f"the operator {repair.value}")
        if repair is Repair.SETTING:
            self._exposed.discard(host)
        if repair in {Repair.RESTART, Repair.SETTING}:
            self._cure(host)
            self._stir(host)
            return
        if repair is Repair.HOLD and self.archive[self.culprit] == NEW:
            self._held.add(host)
        self._install(host, self._before[host] if repair is Repair.UNDO else {self.culprit: OLD})

    def _carry_fix_to(self, host: Host) -> None:
        """Install the fix at the console of a node that cannot download it, or ask for it."""
        if not self._has_bad_version(host):
            return
        if not host.is_up or host.is_verifying or host.node.is_going_back:
            self.agenda.after(7 * MINUTE, partial(self._carry_fix_to, host))
        elif host.is_cut_off or self.api.is_away():
            self.excuses.add("a person installed the fix on a node that could not ask for it")
            self._install(host, {self.culprit: FIXED})

    def _reboot_by_hand(self, host: Host) -> None:
        if self.bad.fault in host.faults and host.is_up:
            self.excuses.add("a person rebooted a broken node, to end its repair")
            self.reboot(host)
