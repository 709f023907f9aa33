"""The world around simulated nodes: their power, their kernels, their faults and their pods."""

import random
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from math import ceil, inf
from typing import Final

from tests.fleet import verdicts
from tests.fleet.agenda import DAY, HOUR, MINUTE, Agenda
from tests.fleet.api import Api
from tests.fleet.clocks import OwnClock
from tests.fleet.faults import OF_SOME_PODS, UNDER_CORDON, Fault, Scene
from tests.fleet.hosts import Host, Update
from tests.fleet.member import Member
from tests.fleet.node import Node
from tests.fleet.pod_objects import show_pod, view_of_host
from tests.fleet.pods import TOLERATION, App, Pod, Scheduler
from tests.unit.core.trial.samples import target
from trialboot.core.checks.application_health import START_SECONDS
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.desired_node_state import would_half_of_nodes_stay_in_service
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import is_soak_new
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.rules.soaks.soak_checks import (
    SoakBaseline,
    check_workloads_during_soak,
)

REPEAT: Final = 10 * MINUTE
"""Seconds between two verifications. Only those after a change are played."""
FREED_DRAIN: Final = "a person freed a drain from a disruption budget"
_STEADY_AFTER: Final = 6 * HOUR + REPEAT
"""A verification is played this long after a pod's start, to learn that it does not crash."""
_NOT_READY_AFTER: Final = 50.0
_STEP, _LONGEST = 3 * MINUTE, 30 * MINUTE
"""A fault ends at a multiple of the first within a verification, which is below the second."""


class Site:
    """The hosts of one cluster, and all that is random."""

    def __init__(self, seed: int) -> None:
        self.agenda = Agenda()
        self.random = random.Random(seed)  # noqa: S311  it is no secret
        self._looks_dice = random.Random(seed)  # noqa: S311  it is no secret
        self.hosts: list[Host] = []
        self.servers: list[Host] = []
        self.updates = [Update(0)]
        self.api = Api(self._on_write, self._is_api_away, self._has_room, OwnClock(self.agenda))
        self.away_until = 0.0
        """The API server does not answer before this time."""
        self.on_change: list[Callable[[Host | None], None]] = []
        """Called after a change of a host, or with None after one of the board."""
        self.on_trial: Callable[[Host], None] = lambda _: None
        self.on_boot: Callable[[Host], None] = lambda _: None
        self.idle_reboots = 0
        self.overlaps = 0
        """How often a server was rebooted while another was not back."""
        self.log: list[tuple[float, str, str]] = []
        self._trying: set[Host] = set()
        self.scheduler = Scheduler(self)
        self.ignored: tuple[str, ...] = ()
        """The operator's `ignore`, on all nodes."""
        self.excuses: set[str] = set()
        """What has happened that no law counts, although an operator would notice it."""
        self._count = 0

    def soon(self, least: float, most: float, call: Callable[[], object]) -> None:
        self.agenda.after(self.random.uniform(least, most), call)

    def in_this_boot(self, host: Host, seconds: float, call: Callable[[], object]) -> None:
        """Call something later, unless the host goes down before."""
        epoch = host.epoch
        self.agenda.after(seconds, lambda: host.epoch == epoch and call())

    def note(self, name: str, text: str) -> None:
        self.log.append((self.agenda.seconds, name, text))
        self.agenda.record(name, "trace", text)

    def trace(self, since: float = 0.0, until: float = inf) -> str:
        """Return what has happened between two times, with the day and the hour."""
        return "\n".join(
            f"{at // DAY:3.0f} {at % DAY // HOUR:02.0f}:{at % HOUR // MINUTE:02.0f} {name}: {text}"
            for at, name, text in self.log
            if since <= at <= until
        )

    def changed(self, host: Host | None) -> None:
        for call in self.on_change:
            call(host)

    def _on_write(self, name: str, text: str) -> None:
        self.note(name, f"writes {text}")
        self.changed(None)

    def _publish_nodes(self, host: Host) -> None:
        self.api.ready[host.name] = host.is_up and Fault.KUBELET not in host.faults
        if host not in self.hosts:
            del self.api.ready[host.name]
        self.api.servers = frozenset(server.name for server in self.servers)
        self.api.refused.clear()

    def _is_api_away(self) -> bool:
        up = sum(server.runs_pods for server in self.servers)
        return self.agenda.seconds < self.away_until or 0 < len(self.servers) >= 2 * up

    def _has_room(self, name: str) -> bool:
        serves = {
            one.name: one.is_in_service and self.api.ready.get(one.name, False)
            for one in self.hosts
        }
        is_drained = any(one.is_drained for one in self.hosts if one.name == name)
        return is_drained or would_half_of_nodes_stay_in_service(serves, name)

    # --- hosts and updates ----------------------------------------------------------------------

    def add_host(
        self, image: Update, node_group: str, *, is_server: bool = False, has_load: bool = True
    ) -> Host:
        self._count += 1
        name = f"worker-{self._count}"
        host = Host(name=name, is_server=is_server, runs=image, proven=image)
        go_back = partial(self.in_this_boot, host, 1, partial(self.reboot, host))
        host.node = self.make_node(host, node_group, go_back)
        host.node.read_pods = partial(self._read_pods, host)
        self.hosts.append(host)
        if has_load:
            self.deploy_usual_load(host)
        self.servers += [host] if is_server else []
        self.agenda.after(0, partial(self._come_up, host, self._unpack(host, image)))
        return host

    def make_node(self, host: Host, node_group: str, go_back: Callable[[], None]) -> Node:
        return Member(
            host.name,
            self.agenda,
            node_group=node_group,
            reboot=go_back,
            api=self.api,
            is_server=host.is_server,
            observe=partial(self._observe_soak, host),
        )

    def replace_host(self, host: Host, image: Update) -> None:
        """Delete a host and its Node, as a controller does, and start a new one."""
        self.note(host.name, "is deleted")
        self.hang(host)
        self._trying.discard(host)
        self.hosts.remove(host)
        self.servers = [server for server in self.servers if server is not host]
        self._publish_nodes(host)
        self.changed(host)
        new = self.add_host(image, host.node.node_group, is_server=host.is_server, has_load=False)
        new.pool = host.pool
        self.scheduler.move_to_replacement(host, new)
        self.agenda.after(HOUR, partial(self.install, new))

    def release(self, update: Update, spread: float) -> None:
        """Publish an update, which each host installs within `spread` seconds."""
        update.at = self.agenda.seconds
        self.updates.append(update)
        self.scheduler.proxy += 1
        self.note("cluster", f"kernel {update.number} comes out: {update.fault or 'good'}")
        for host in self.hosts:
            self.soon(0, spread, partial(self.install, host))

    def install(self, host: Host) -> None:
        if host.is_up and not host.is_verifying and not host.node.is_going_back:
            self._unpack(host, self.updates[-1])
            self.changed(host)
        elif host in self.hosts:
            self.agenda.after(HOUR, partial(self.install, host))

    def _unpack(self, host: Host, update: Update) -> BootSetWithEntry:
        wanted = target(f"{update.number}-{host.name}")  # each host builds its own initrd
        wanted = replace(
            wanted, boot_set=replace(wanted.boot_set, release=f"6.12.{update.number}")
        )
        host.menu[wanted.entry] = update
        host.node.installs(wanted, update.parts)
        return wanted

    # --- power ----------------------------------------------------------------------------------

    def reboot_at_rest(self, host: Host) -> None:
        """Reboot a host for an update, unless it is on trial or down."""
        if host.is_at_rest:
            self.overlaps += host.is_server and not all(one.is_at_rest for one in self.servers)
            self.idle_reboots += self.reboot(host) != host.node.wanted

    def reboot(self, host: Host) -> BootSetWithEntry:
        boots = host.node.goes_down()
        self._restart(host, boots)
        return boots

    def reset(self, host: Host, how: BootEndKind = BootEndKind.UNKNOWN) -> None:
        """End a boot without a shutdown; by default as a power cut does."""
        if host.is_up:
            self._restart(host, host.node.panics(how))

    def hang(self, host: Host) -> None:
        host.node.hangs()
        host.is_up = host.is_verifying = False
        host.epoch += 1
        host.faults.pop(Fault.LOCKUP, None)
        self.in_this_boot(host, TOLERATION, partial(self.scheduler.leave_dead_host, host))
        self.agenda.after(_NOT_READY_AFTER, partial(self._publish_nodes, host))
        self.changed(host)

    def _restart(self, host: Host, boots: BootSetWithEntry) -> None:
        self.hang(host)
        update = host.menu[boots.entry]
        self.note(host.name, f"reboots into kernel {update.number}")
        self._trying.discard(host)
        if host.node.trial.phase is Phase.ARMED and boots == host.node.wanted:
            self._trying.add(host)
            update.trials.append(host)
            at_once = sum(one.menu[one.node.wanted.entry] is update for one in self._trying)
            update.most_at_once = max(update.most_at_once, at_once)
        seconds = self.random.uniform(2 * MINUTE, 6 * MINUTE)
        self.in_this_boot(host, seconds, partial(self._come_up, host, boots))

    def _come_up(self, host: Host, boots: BootSetWithEntry) -> None:
        host.runs = host.menu[boots.entry]
        if host.runs.fault is Fault.PANIC:
            self._restart(host, host.node.fails_to_start(boots, BootEndKind.PANIC))
            return
        if host in self._trying:
            self.on_trial(host)
        if host.runs.fault is Fault.KILLS:
            return
        previous, last = host.judged_on
        host.learned = verdicts.after_reboot(
            host.learned, is_same=host.runs is last, is_previous=host.runs is previous
        )
        host.is_up, host.judged_on = True, (previous if host.runs is last else last, host.runs)
        self._publish_nodes(host)
        host.node.starts(boots)
        self.scheduler.restart_pods(host, is_first_boot=last is None)
        self.on_boot(host)
        self.changed(host)
        self.in_this_boot(host, 30, partial(self._verify, host))

    # --- faults and verdicts --------------------------------------------------------------------

    def afflict(self, host: Host, fault: Fault, seconds: float) -> None:
        host.faults[fault] = self.agenda.seconds + seconds
        self._stir(host)
        self.agenda.after(seconds, partial(self._stir, host))

    def scene(self, host: Host) -> Scene:
        now, is_cordoned = self.agenda.seconds, not host.is_in_service
        faults = {fault for fault, end in host.faults.items() if end > now}
        faults = (faults | {host.runs.fault}) - OF_SOME_PODS - {None}
        return Scene(
            faults=frozenset(faults if is_cordoned else faults - UNDER_CORDON),
            is_cordoned=is_cordoned,
            has_load=bool(host.pods),
            has_peers=len(self.hosts) > 1,
        )

    def _stir(self, host: Host) -> None:
        """Play the next poll and the next verification of a host on which something is new."""
        if host.is_up:
            host.node.wake()
            self.in_this_boot(host, REPEAT, partial(self._verify, host))
            self.changed(host)

    def _verify(self, host: Host) -> None:
        if host.is_verifying or host.node.is_going_back:
            return
        now, scene = self.agenda.seconds, self.scene(host)
        uptime = now - host.node.started
        ends = frozenset(
            (fault, ceil((end - now) / _STEP) * _STEP)
            for fault, end in host.faults.items()
            if 0 < end - now < _LONGEST and fault is not host.runs.fault
        )
        age = 30.0 if uptime < MINUTE else HOUR if uptime < DAY or not scene.faults else 2 * DAY
        recalled = [host.menu[entry] for entry in host.node.recalled_entries]
        previous, last = (update in recalled for update in host.judged_on)
        course = verdicts.Course(scene=scene, ends=ends, uptime=age, given_up=(previous, last))
        found = verdicts.verify(host.learned, host.node.trial, course)
        host.is_verifying = True
        self.in_this_boot(host, found.seconds, partial(self._judge, host, found, scene))

    def _judge(self, host: Host, found: verdicts.Verified, scene: Scene) -> None:
        node, verdict, before = host.node, found.verdict, host.node.trial
        host.is_verifying, host.learned = False, found.learned
        self._learn_work(host)
        node.is_judged(verdict)
        phase, is_sound = node.trial.phase, verdict.outcome is Outcome.SOUND
        if phase is not before.phase or not (is_sound or before.judged == verdict):
            self.note(host.name, f"{verdict.outcome}, so {phase}: {verdict.reasons[0]}")
        if host.is_at_rest:
            self._trying.discard(host)
            host.proven = host.runs
            self._place_pods()
            if before.phase not in AT_REST or not host.looks:
                self.in_this_boot(host, REPEAT, partial(self._learn_work, host))
                self._plan_looks(host)
        self.changed(host)
        uptime = self.agenda.seconds - node.started
        is_pausing = any(one.in_doubt and one.in_soak for one in node.trial.condemned[-1:])
        is_settled = is_sound and phase in {Phase.STEADY, Phase.ARMED} and not is_pausing
        if scene != self.scene(host):
            self.in_this_boot(host, REPEAT, partial(self._verify, host))
        elif not is_settled and uptime < 2 * DAY:
            self.in_this_boot(host, max(REPEAT, uptime), partial(self._verify, host))

    # --- pods -----------------------------------------------------------------------------------

    def drain(self, host: Host) -> list[Pod]:
        """Cordon a host, and evict the pods that may go; return the others."""
        if host.is_in_service:
            self._learn_work(host)
        host.is_drained = True
        self.scheduler.drain(host)
        return host.pods

    def free_drain(self, host: Host) -> None:
        """Let a person delete the pods that a disruption budget keeps on a host."""
        self.excuses.add(FREED_DRAIN)
        for pod in [*host.pods]:
            self.scheduler.evict(pod)
        self.scheduler.place()

    def uncordon(self, host: Host) -> None:
        host.is_drained = False
        self._place_pods()
        self._plan_looks(host)
        self._stir(host)

    def deploy_usual_load(self, host: Host) -> None:
        """Give a new host three applications with one pod each, one of them with a volume."""
        for number in range(3):
            self.scheduler.deploy(App(f"{host.name}-{number}", has_volume=not number), [host])

    def release_an_application(self) -> None:
        self.scheduler.release(self.random.choice(self.scheduler.apps))

    def _place_pods(self) -> None:
        self.scheduler.place()

    def on_pods_changed(self, host: Host) -> None:
        if host.has_load != bool(host.pods):
            host.has_load = bool(host.pods)
            if host.pods:
                self._stir(host)
        if host.is_in_service:
            host.node.wake()
            self.in_this_boot(host, START_SECONDS + 1, host.node.wake)
            self.in_this_boot(host, REPEAT, partial(self._learn_work, host))
            self._plan_looks(host)
        self.changed(host)

    def on_repair_failed(self, host: Host) -> None:
        """Called if a pod goes on failing after its own trouble, which has hidden another."""

    def _plan_looks(self, host: Host) -> None:
        """Play the verifications after the next four crashes. Later ones would show the same."""
        now, host.looks = self.agenda.seconds, host.looks + 1
        pauses = {_STEADY_AFTER}
        for since, period, code in (pod.exits for pod in host.pods):
            if period and code:
                first = period - (now - since) % period + self._looks_dice.uniform(0, REPEAT)
                pauses.update(first + count * period for count in range(4))
        for pause in sorted(pauses):
            self.in_this_boot(host, pause, partial(self._look, host, host.looks))

    def _look(self, host: Host, looks: int) -> None:
        if host.looks == looks:
            self._learn_work(host)
            if any(pod.exits[1] for pod in host.pods):
                host.node.wake()

    def _learn_work(self, host: Host) -> None:
        """Remember a host's applications, as each verification does."""
        node, pods = host.node, tuple(show_pod(pod, self.agenda.seconds) for pod in host.pods)
        if isinstance(node, Member):
            node.learns(view_of_host(host, pods) if host.is_in_service else None)

    def _read_pods(self, host: Host) -> tuple[ClusterView, tuple[str, ...]]:
        """Return what the API server shows of a host, and the operator's `ignore`."""
        pods = tuple(show_pod(pod, self.agenda.seconds) for pod in host.pods)
        view = replace(view_of_host(host, pods), is_cordoned=not host.is_in_service)
        return replace(view, unready="" if self.api.ready[host.name] else "down"), self.ignored

    def _observe_soak(self, host: Host) -> SoakObservation:
        """Judge a soak as `judge_soak` does, but with the applications' records in memory."""
        node, soak = host.node, self.api.board.rules.soak
        seen = verdicts.observe_soak(host.learned, self.scene(host), soak)
        claim = node.watched_update
        if seen.out_of_service or claim is None:
            return seen
        is_new = is_soak_new(self.api.board, host.name, claim)
        if is_new or node.baseline is None or node.baseline.fingerprint != claim.fingerprint:
            node.baseline = SoakBaseline(fingerprint=claim.fingerprint)
        seconds, usual = self.agenda.seconds, node.work.before(claim.fingerprint)
        pods = tuple(show_pod(pod, seconds) for pod in host.pods)
        ages = [
            seconds
            if pod.exits[1]
            else (seconds - pod.bound >= START_SECONDS, seconds - pod.started >= 6 * HOUR)
            for pod in host.pods
        ]
        has_agent = host.agent_since is not None and seconds - host.agent_since >= START_SECONDS
        minute = bool(node.clock.steps) and (seconds + node.clock.ahead) // MINUTE
        inputs = (pods, ages, has_agent, usual, node.baseline, seen, minute)
        if host.observed is None or host.observed[0] != inputs:
            found = check_workloads_during_soak(
                view_of_host(host, pods),
                node.baseline,
                usual=usual,
                ignored=self.ignored,
                soak=soak,
                now=node.clock.timestamp(),
                booted=node.booted,
            )
            host.observed = inputs, replace(found, trouble=seen.trouble or found.trouble)
        return host.observed[1]
