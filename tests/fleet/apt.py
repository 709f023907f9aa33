"""A simulated cluster whose nodes get their packages and kernels from apt's daily timer."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final, TypeAlias

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.ansible_play import DrainingPlay
from tests.fleet.hosts import Host
from tests.fleet.rebooters import NIGHT
from tests.fleet.site import REPEAT
from tests.fleet.true_node import TrueScene
from tests.fleet.true_site import PEERS, TrueSite
from tests.fleet.upgrading import UpgradingMember

Versions: TypeAlias = dict[str, int]
"""A version for each source package."""
LIBC, KERNEL = "glibc", "linux-image-amd64"
VITAL: Final = frozenset(
    {"netplan.io", "nfs-utils", "lvm2", "systemd", "runc", "containerd", LIBC}
)
"""The sources that new pods depend on, decided apart from the product."""
DRAINING_PLAY: Final = "a play that drains"
"""This rebooter also installs the packages, in place of apt's timer."""
OLD, NEW, FIXED = 1, 2, 3
APT_TIMER: Final = NIGHT + 4 * HOUR
"""The first 06:00. apt-daily-upgrade.timer adds up to an hour, and makes up for a missed day."""
WAITS: Final = 11.5 * HOUR
"""For how long apt's service waits for its turn."""


class AptSite(TrueSite):
    """An archive, and what each host has installed from it."""

    node_class = UpgradingMember
    takes_turns = True
    """The daily upgrade asks «may-upgrade»."""
    leaves_out = True
    """It installs the rest of a plan that has stopped versions. dnf skips the whole upgrade."""
    play_run: DrainingPlay | None = None

    def __init__(self, *arguments: Any, sources: tuple[str, ...], **site: Any) -> None:
        self.archive: Versions = dict.fromkeys((*sources, LIBC, KERNEL), OLD)
        self.installed: dict[Host, Versions] = {}
        self._verified: dict[Host, TrueScene] = {}
        """What each host's last verification has begun with."""
        self._missed_timer: set[Host] = set()
        self._last_upgrade_at = 0.0
        self._surroundings: object = None
        super().__init__(*arguments, **site)
        self.on_boot = self._begin_boot
        self.on_change.append(self._watch_surroundings)
        self.agenda.every(DAY, APT_TIMER, lambda: [*map(self._start_timer, self.hosts)])

    def make_node(
        self, host: Host, node_group: str, go_back: Callable[[], None]
    ) -> UpgradingMember:
        node = super().make_node(host, node_group, go_back)
        node.verify_after = partial(self._verify_after, host)
        self.installed[host] = dict.fromkeys(self.archive, OLD)
        return node

    def start_rebooter(self, rebooter: str, *, has_prometheus: bool = False) -> None:
        if rebooter == DRAINING_PLAY:
            self.play_run, self.leaves_out = DrainingPlay(self, APT_TIMER), False
        else:
            super().start_rebooter(rebooter, has_prometheus=has_prometheus)

    def _begin_boot(self, host: Host) -> None:
        if host in self._missed_timer:
            self._missed_timer.remove(host)
            self._start_timer(host)

    # --- verifications --------------------------------------------------------------------------

    def scene(self, host: Host) -> TrueScene:
        return replace(super().scene(host), follows_package_run=host.node.follows_package_run)

    def _verify(self, host: Host) -> None:
        if not host.is_verifying:
            self._verified[host] = self.scene(host)
        super()._verify(host)

    def _verify_after(self, host: Host, seconds: float) -> None:
        def begin() -> None:
            if host.is_verifying:
                self._verify_after(host, MINUTE)
            self._verify(host)

        self.in_this_boot(host, seconds, begin)

    def _watch_surroundings(self, _: Host | None) -> None:
        """Play each node's next routine verification, if its peers may have changed its pings."""
        now = [(one.is_up, *one.faults) for one in self.hosts[: PEERS + 1]]
        if now != self._surroundings:
            self._surroundings = now
            for host in (one for one in self.hosts if one.is_up):
                pause = self.random.uniform(0, REPEAT)
                self.in_this_boot(host, pause, partial(self._verify_if_peers_differ, host))

    def _verify_if_peers_differ(self, host: Host) -> None:
        def reach(scene: TrueScene) -> tuple[bool, bool]:
            reached = [peer for peer in scene.peers if peer.is_reachable]
            return bool(reached), scene.has_dns_pod or any(peer.has_dns_pod for peer in reached)

        if host in self._verified and reach(self._verified[host]) != reach(self.scene(host)):
            self._verify(host)

    # --- apt ------------------------------------------------------------------------------------

    def list_upgradable(self, host: Host) -> Versions:
        has = self.installed[host]
        return {x: version for x, version in self.archive.items() if version > has.get(x, version)}

    def _start_timer(self, host: Host) -> None:
        if self.list_upgradable(host) and not self.play_run:
            self.soon(0, HOUR, partial(self._run_daily_upgrade, host))

    def _run_daily_upgrade(self, host: Host) -> None:
        if not host.is_up or host.node.is_going_back:
            self._missed_timer.add(host)
        elif not self.takes_turns:
            self._upgrade(host, self.list_upgradable(host))
        else:
            self._wait_for_turn(host, self.list_upgradable(host), self.agenda.seconds + WAITS)

    def _wait_for_turn(self, host: Host, plan: Versions, until: float, last: object = ()) -> None:
        """Ask until the answer is yes. A question is skipped if it would get the last answer."""
        node, now, api = host.node, self.agenda.seconds, self.api
        if not plan or now > until or node.is_going_back:
            return
        nodes = sum(api.ready.values()), api.is_away(), host.is_cut_off
        known = api.board.entries, nodes, api.volumes_seen, node.trial, now // (2 * HOUR)
        if known != last and node.ask_for_upgrade(plan):
            self.on_turn(host, plan)
            download = self.random.uniform(30, 3 * MINUTE)
            self.in_this_boot(host, download, partial(self._upgrade, host, plan))
        elif known != last and self.leaves_out and (out := node.list_sources_to_leave_out(plan)):
            self.note(host.name, f"leaves out {', '.join(sorted(out))}")
            self._wait_for_turn(host, {x: plan[x] for x in plan if x not in out}, until)
        else:
            again = partial(self._wait_for_turn, host, plan, until, known)
            self.in_this_boot(host, node.upgrade_pause, again)

    def on_turn(self, host: Host, plan: Versions) -> None:
        """Called when the daily upgrade has got its yes."""

    def _upgrade(self, host: Host, plan: Versions) -> None:
        versions = {x: plan[x] for x in plan if plan[x] > self.installed[host][x]}
        if host.is_verifying:  # the daemon would repeat that verification
            self.in_this_boot(host, MINUTE, partial(self._upgrade, host, plan))
        elif versions and not (host.is_cut_off or host.node.is_going_back):
            self._last_upgrade_at = self.agenda.seconds
            self._install(host, versions)
            self.on_upgraded(host, versions)

    def on_upgraded(self, host: Host, versions: Versions) -> None:
        """Called after a run of the daily upgrade."""

    def _install(self, host: Host, versions: Versions) -> None:
        """Play a package run, automatic or typed, and the routine verification after its own."""
        self.note(host.name, f"installs {versions}")
        host.node.runs_packages(self.installed[host], versions)
        self.installed[host] |= versions
        if KERNEL in versions:  # a kernel's bug may show on one host, and not on another
            self._unpack(host, replace(self.updates[versions[KERNEL] - OLD]))
        host.node.is_reboot_requested |= LIBC in versions
        self._verify_after(host, 30)
        self.in_this_boot(host, REPEAT + MINUTE, partial(self._verify_if_still_strict, host))
        self.changed(host)

    def _verify_if_still_strict(self, host: Host) -> None:
        if host.node.follows_package_run:
            self._verify(host)
