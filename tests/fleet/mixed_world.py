"""The drawn world: kernels, packages, applications, volumes, changes and outages at once.

Nobody accepts a loss, or runs another command of trialboot, until updates stand still for days.

What the worlds lack:

- A package run takes no time and never fails. It kills no service, and restarts none.
- The culprit's next version always fixes it, and the operator knows the culprit.
- A node that has lost its baseline stands for one that has accepted its losses.
- A node pings at most four others. Routine verifications are played only after a change, and idle
  polls are skipped.
- No clock steps within a verification, and the timers of apt and kured go by true time.
- Nodes never run out of room for evicted pods.
- The play checks no URL, sees an application fail at once, and gives no unused turn back.
"""

import random
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory
from time import process_time
from typing import Final

from tests.fleet import causes, figures, verdicts
from tests.fleet.accidents import ACCIDENTS
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.alerts import OF_VERDICTS
from tests.fleet.apt import APT_TIMER, FIXED, KERNEL, NEW, OLD, Versions
from tests.fleet.bad_packages import BadPackageSite
from tests.fleet.causes import Cause
from tests.fleet.changes import CHANGES
from tests.fleet.drawing import (
    COMMON,
    CULPRITS,
    OPTIONAL,
    SWITCH,
    SWITCH_AND_API,
    Change,
    MixedLayout,
    draw_mixed_layout,
)
from tests.fleet.faults import OF_APPLICATIONS, Fault, Scene
from tests.fleet.figures import Result
from tests.fleet.full_disks import MemberWithDisk
from tests.fleet.hosts import Host, Update
from tests.fleet.mishaps import AddedMishaps, Occasion
from tests.fleet.pods import CRASHES, App, Pod
from tests.fleet.recording import Recording
from tests.fleet.shapes import deploy_drawn_applications
from tests.fleet.tally import Tally
from tests.fleet.troubles import TROUBLES
from tests.fleet.true_node import Outage
from tests.fleet.worlds import World
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.state_types import BootSetWithEntry

_EVENING: Final = APT_TIMER - 8 * HOUR
"""When the first night's versions come out."""
NEW_DISK: Final = "a person replaced a disk"
ACCEPT: Final = "a person ran «accept» and «retry»"
_SWITCH_REBOOTS: Final = 12 * MINUTE
_USERS_COMPLAIN: Final = DAY
"""Seconds after which the operator learns of a broken node without an alert."""


class MixedWorld(BadPackageSite, World):
    """The course of one layout."""

    layout: MixedLayout
    node_class = MemberWithDisk

    def __init__(self, layout: MixedLayout, folder: Path, *, leaves_out: bool = True) -> None:
        self.tally = Tally(self)
        self.leaves_out = leaves_out and layout.has_apt
        self._upgrades: Counter[int] = Counter()
        """Those of each night."""
        self._troubled: set[str] = set()
        self._boots: Counter[str] = Counter()
        self._broken_application: App | None = None
        sources = (*CULPRITS, *COMMON, *OPTIONAL)
        super().__init__(
            layout, bad=layout.bad, sources=sources, folder=folder, setup=layout.setup
        )
        self.added_mishaps = AddedMishaps(self)
        dice = self._make_dice("sets")
        for versions in self.installed.values() if layout.has_different_sets else ():
            for name in (one for one in OPTIONAL if dice.random() < 1 / 2):
                del versions[name]
        self._last_news = 0.0
        """When the last planned thing happens."""
        self._plan_packages()
        self._plan_kernels()
        self._plan_life()
        self.agenda.every(DAY, APT_TIMER - MINUTE, self.tally.good.look_at_stops)

    def _make_dice(self, name: str) -> random.Random:
        """Return dice whose throws do not depend on what the product has done."""
        return random.Random(f"{name} {self.layout.seed}")  # noqa: S311  it is no secret

    def deploy_applications(self) -> None:
        deploy_drawn_applications(self, self.layout.pool, self._make_dice("applications"))

    def start_reboots(self) -> None:
        self.start_rebooter(self.layout.rebooter, has_prometheus=self.layout.has_prometheus)

    def _at(self, seconds: float, call: Callable[[], object]) -> None:
        self._last_news = max(self._last_news, seconds)
        self.agenda.after(seconds - self.agenda.seconds, call)

    # --- updates --------------------------------------------------------------------------------

    def _plan_packages(self) -> None:
        layout = self.layout
        for number, sources in enumerate(layout.nights):
            if sources:
                self._at(_EVENING + number * DAY, partial(self._publish, sources))
        if layout.bad.fault:
            at = _EVENING + layout.bad_night * DAY
            self._at(at, self._publish_bad_package)
            self._at(at + layout.bad.fixed_after, self.publish_fix)

    def _plan_kernels(self) -> None:
        layout = self.layout
        for number in range(layout.bad_kernels + 1):
            at = _EVENING + layout.first_kernel * DAY + number * layout.period
            self._at(at, self._publish_kernel)

    def _publish(self, sources: tuple[str, ...]) -> None:
        versions = {name: self.archive[name] + 1 for name in sources}
        self.note("cluster", f"good versions come out: {versions}")
        self.archive |= versions
        self.updates[-1].at = self.agenda.seconds  # kured asks more often while updates are new
        self.tally.begin_rollout(versions)

    def _publish_bad_package(self) -> None:
        self.archive[self.culprit] = NEW
        self.tally.reboots.note_release({self.culprit: NEW})

    def publish_fix(self) -> None:
        super().publish_fix()
        self.tally.reboots.note_release({self.culprit: FIXED})

    def _publish_kernel(self, *, is_rescue: bool = False) -> None:
        update = Update(len(self.updates), at=self.agenda.seconds)
        self.note("cluster", f"kernel {update.number} comes out")
        self.updates.append(update)
        self.scheduler.proxy += 1
        self.archive[KERNEL] = OLD + update.number
        self._kernel_at = update.at
        if not (is_rescue or self.has_bug(update)):
            if self.has_bug(self.updates[-2]):
                self.tally.count_kept_kernels()
            self.tally.begin_rollout({KERNEL: self.archive[KERNEL]})

    def list_upgradable(self, host: Host) -> Versions:
        versions = super().list_upgradable(host)
        lags = KERNEL in versions and self.agenda.seconds < self._kernel_at + self.layout.zone_lag
        if lags and host in self._zone:
            del versions[KERNEL]
        return versions

    def install(self, host: Host) -> None:
        """Let a new host catch up with the archive."""
        self._start_timer(host)

    def is_healthy(self, host: Host) -> bool:
        """Return whether no update has given a host a fault that it still has."""
        return host.is_up and not host.runs.fault and self.bad.fault not in host.faults

    def _install(self, host: Host, versions: Versions) -> None:
        self.tally.reboots.note_install(host, versions)
        self.tally.stops_and_soaks.note_install(host, versions)
        occasion = Occasion.BAD_RUN if versions.get(self.culprit) == NEW else Occasion.RUN
        self.added_mishaps.aim_at(
            Occasion.REPAIR if self.bad.fault in host.faults else occasion, host
        )
        super()._install(host, versions)

    def on_turn(self, host: Host, plan: Versions) -> None:
        self.tally.check_turn(host, plan)
        self.added_mishaps.aim_at(Occasion.TURN, host)

    def on_upgraded(self, host: Host, versions: Versions) -> None:
        night = int((self.agenda.seconds - _EVENING) // DAY)
        self.tally.count_upgrade(host, versions)
        self._upgrades[night] += 1
        if night < len(self.layout.nights):
            self._begin_troubles(f"night {night}", 3 * HOUR)
        for one in self.layout.mishaps:
            if (one.night, min(one.upgrades, self.layout.nodes)) == (night, self._upgrades[night]):
                self.agenda.after(one.pause, partial(self._meet, one.name, host))

    def drain(self, host: Host) -> list[Pod]:
        left = super().drain(host)
        self.tally.causes.note_drain(host)
        return left

    def reboot_at_rest(self, host: Host) -> None:
        if host.is_at_rest:
            self.tally.reboots.note_planned(host)
        super().reboot_at_rest(host)

    def _restart(self, host: Host, boots: BootSetWithEntry) -> None:
        self.tally.check_boot(host, host.menu[boots.entry])
        super()._restart(host, boots)

    def _begin_trial(self, host: Host) -> None:
        self._begin_troubles(f"kernel {host.runs.number}", HOUR + self.layout.nodes * 30 * MINUTE)
        if self._accident and not self.has_bug(host.runs):
            self._note_accident(Cause(causes.ACCIDENT, self._accident), [host])
        self.added_mishaps.aim_at(Occasion.TRIAL, host)
        super()._begin_trial(host)

    def _begin_boot(self, host: Host) -> None:
        if self.setups[host] != (setup := replace(self.setup, has_unused_tunnel=False)):
            self.setups[host] = setup
            self.tally.mishaps.add(causes.CHANGE)
        self._plan_end(host)
        self._start_services(host)
        super()._begin_boot(host)

    def _start_services(self, host: Host) -> None:
        self._boots[host.name] += 1
        for fault, share in self.layout.flaky:
            host.faults.pop(fault, None)
            dice = self._make_dice(f"{fault.name} {host.name} {self._boots[host.name]}")
            if dice.random() < share:
                self._note_accident(Cause(causes.ACCIDENT, fault.value), [host])
                host.faults[fault] = inf

    def _judge(self, host: Host, found: verdicts.Verified, scene: Scene) -> None:
        was_broken = host.node.trial.broken
        self.tally.causes.note_verdict(host, found.verdict, scene)
        super()._judge(host, found, scene)
        self.tally.good.count_arrivals()
        self.tally.look_at_pods(host)
        if host.node.trial.broken and not was_broken:
            self.tally.check_cordon(host, scene)

    def on_pods_changed(self, host: Host) -> None:
        super().on_pods_changed(host)
        self.tally.look_at_pods(host)

    def _on_write(self, name: str, text: str) -> None:
        self.tally.explain_failures(name)
        self.tally.stops_and_soaks.note_write(name)
        super()._on_write(name, text)

    # --- what happens besides -------------------------------------------------------------------

    def _plan_life(self) -> None:
        layout, days = self.layout, len(self.layout.nights)
        for change in layout.changes:
            self._at(change.at, partial(self._change, change))
        if (period := layout.pods_start_every) < inf:
            dice = self._make_dice("starts")
            self.agenda.every(period, dice.uniform(0, period), partial(self._start_pods, dice))
        if layout.has_broken_application:
            dice = self._make_dice("broken")
            for at in (8 * HOUR, *(dice.uniform(DAY, days * DAY) for _ in range(2))):
                self._at(at, partial(self._break_another_application, dice))

    def _start_pods(self, dice: random.Random) -> None:
        """Replace the pods of a few applications, as rollouts and autoscalers do."""
        if self.agenda.seconds < self._last_news + 2 * DAY:
            apps = [x for x in self.scheduler.apps if not x.needs_person]
            for app in dice.sample(apps, min(len(apps), 1 + self.layout.nodes // 4)):
                if app.pods and all(pod.is_healthy for pod in app.pods):
                    self.scheduler.evict(dice.choice(app.pods))
            self.scheduler.place()

    def _break_another_application(self, dice: random.Random) -> None:
        """Break an application for good, and repair the one that was broken until now."""
        apps = [x for x in self.scheduler.apps if x.name.startswith("app-") and not x.has_budget]
        if self._broken_application:
            self.scheduler.set_trouble(self._broken_application, "")
        if apps:
            self._broken_application = app = dice.choice(apps)
            self.note("cluster", f"{app.name} breaks by itself")
            self.scheduler.set_trouble(app, CRASHES)

    def _begin_troubles(self, rollout: str, within: float) -> None:
        """Aim the applications' troubles at the first hours of a rollout, in which nodes soak."""
        if rollout not in self._troubled:
            self._troubled.add(rollout)
            dice = self._make_dice(rollout)
            for name in [name for name, (chance, _) in TROUBLES.items() if dice.random() < chance]:
                self.agenda.after(dice.uniform(0, within), partial(self._begin_trouble, name))

    def _begin_trouble(self, name: str) -> None:
        self.note("cluster", name)
        self.tally.count_trouble(name)
        TROUBLES[name][1](self)

    def _change(self, change: Change) -> None:
        self.note(
            "cluster", f"{change.name}, {'now' if change.is_at_once else 'at the next boot'}"
        )
        self.setup = CHANGES[change.name](self.setup)
        for host in self.hosts if change.is_at_once else ():
            self.setups[host] = CHANGES[change.name](self.setups[host])
            self.tally.mishaps.add(causes.CHANGE)
            self._stir(host)

    def _meet(self, name: str, host: Host) -> None:
        self.note(host.name, f"then: {getattr(name, 'value', name)}")
        if name in {SWITCH, SWITCH_AND_API}:
            self._note_accident(Cause(causes.SWITCH_OUTAGE), self.hosts)
            for one in self.hosts:
                self.afflict(one, Fault.PEERS_SILENT, _SWITCH_REBOOTS)
            if name == SWITCH_AND_API:
                self.away_until = self.agenda.seconds + _SWITCH_REBOOTS
                self.changed(None)
        elif isinstance(name, Outage):
            self._note_accident(Cause(causes.OUTAGE, name.value), self.hosts)
            self._set_outages(frozenset({name}))
            self.agenda.after(3 * HOUR, partial(self._set_outages, frozenset()))
        elif host.is_up:
            self._note_accident(Cause(causes.ACCIDENT, name), [host])
            ACCIDENTS[name](self, host)

    def _note_accident(self, cause: Cause, hosts: list[Host]) -> None:
        self.tally.mishaps.add(cause.kind)
        self.tally.causes.note_accident(cause, hosts)

    def afflict(self, host: Host, fault: Fault, seconds: float) -> None:
        super().afflict(host, fault, seconds)
        if fault is Fault.DEAD_DISK:
            self.agenda.after(seconds, partial(self._replace_disk, host))

    def _set_outages(self, outages: frozenset[Outage]) -> None:
        self.outages = outages
        for host in self.hosts:
            self._stir(host)

    # --- the operator ---------------------------------------------------------------------------

    def call_operator(self, host: Host, repair: Callable[[], None]) -> None:
        """Send the operator after an alert, or else after a day. A silent node is an alert."""
        since = self.agenda.seconds

        def is_sent(firing: set[tuple[str, str]]) -> bool:
            is_told = (
                host.is_cut_off
                or self.harm.find_alert("package", firing, [host])
                or (
                    self.bad.fault not in OF_APPLICATIONS
                    and any((name, host.name) in firing for name in OF_VERDICTS)
                )
            )
            is_due = bool(is_told) or self.agenda.seconds >= since + _USERS_COMPLAIN
            if is_due:
                self.agenda.after(self.bad.person_comes, repair)
            return is_due

        self.harm.prometheus.listen(is_sent)

    def _replace_disk(self, host: Host) -> None:
        if host in self.hosts:
            self.note(host.name, NEW_DISK)
            self.excuses.add(NEW_DISK)
            self.tally.good.count_new_disk()

    def _accept_and_retry(self) -> None:
        """Run both on each node, after making the changes that still wait for its boot.

        A node without its baseline stands for one that has accepted its losses.
        """
        deleted = {x.node for x in self.api.board.entries} - {x.name for x in self.hosts}
        for name in sorted(deleted | self.api.lost.keys() - {x.name for x in self.hosts}):
            self.api.lost.pop(name, None)
            self.api.write(name, None)  # that is what the plugin's retry does for a deleted Node
        for host in (one for one in self.hosts if one.is_at_rest):
            differs = host.node.trial.judged.outcome is Outcome.WORSE or self.layout.changes
            is_unseen = host.runs.fault in OF_APPLICATIONS and self.bad.fault not in host.faults
            if differs and (self.is_healthy(host) or is_unseen):
                host.learned, self.setups[host] = (), replace(self.setup, has_unused_tunnel=False)
                self._verify_after(host, 1)
            self.in_this_boot(host, 30 * MINUTE, partial(self._retry, host))

    def _retry(self, host: Host) -> None:
        host.node.retries()
        self.changed(host)

    def list_lacking(self) -> list[str]:
        """Return the hosts that lack a package, its reboot or the last kernel, or are cordoned."""
        return [
            host.name
            for host in self.hosts
            if self.list_upgradable(host)
            or self.awaits_reboot(host)
            or host.proven.number != self.updates[-1].number
            or self.bad.fault in host.faults
            or not host.is_in_service
        ]

    def awaits_reboot(self, host: Host) -> bool:
        """Return whether a package has asked for a reboot, and the rebooter obeys packages."""
        return host.node.is_reboot_requested and self.layout.reboots_for_packages

    @property
    def patience(self) -> int:
        """The days for which updates stand still before a person comes."""
        return 9 if self.layout.reboots_weekly else 4

    @property
    def has_dead_disk(self) -> bool:
        """Whether a disk is dead or full. That ends by itself, so no rescue is due."""
        return any(self._has_fault(x, Fault.DEAD_DISK) or x.node.is_disk_full for x in self.hosts)

    def _run_while_updates_move(self) -> bool:
        """Play until nothing is lacking, or nothing has arrived for days; return which."""
        still, before = 0, None
        while still < self.patience:
            if self.updates[-1].number > self.layout.bad_kernels:
                self.run_day_with_resets()
            else:
                self.agenda.run_for(DAY)
            now = [
                (*self.installed[x].values(), x.proven.number, x.node.is_reboot_requested)
                for x in self.hosts
            ]
            is_over = self.agenda.seconds > self._last_news
            if is_over and not self.list_lacking():
                return True
            still = still + 1 if is_over and now == before and not self.has_dead_disk else 0
            before = now
        return False

    def play(self) -> Result:
        # A loss that comes with a boot shows on further nodes only after the first rescue.
        next_kernel = partial(self._publish_kernel, is_rescue=True)
        rescues = (
            ("1, without a person", ACCEPT, self._accept_and_retry),
            ("2, after one rescue", ACCEPT, self._accept_and_retry),
            ("3, after two", "updates went on only with the next kernel", next_kernel),
        )
        is_done = self._run_while_updates_move()
        for stage, words, rescue in rescues:
            self.tally.score.answer(figures.STANDSTILLS, not is_done, stage)
            if not is_done:
                self.note("cluster", words)
                self.excuses.add(words)
                self.tally.good.count_rescue(self.tally.good.list_open())
                rescue()
                is_done = self._run_while_updates_move()
        self.tally.count_late_persons()
        return self.tally.conclude()


def play_mixed_layout(
    layout: MixedLayout,
    *,
    leaves_out: bool = True,
    kind: type[MixedWorld] = MixedWorld,
    recording: Recording | None = None,
) -> tuple[Result, str]:
    """Return the result of a world, and its trace."""
    begin = process_time()
    with TemporaryDirectory(dir=verdicts.MEMORY) as folder:
        world = kind(layout, Path(folder), leaves_out=leaves_out)
        world.agenda.recording = recording
        result = world.play()
    return replace(result, cpu_seconds=process_time() - begin), world.trace()


def play_world(seed: int, *, leaves_out: bool = True) -> Result:
    return play_mixed_layout(draw_mixed_layout(seed), leaves_out=leaves_out)[0]
