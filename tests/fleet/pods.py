"""The applications of a simulated cluster. A pod goes to the emptiest node, and stays there."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

from tests.fleet.agenda import HOUR, MINUTE
from tests.fleet.faults import Fault

if TYPE_CHECKING:
    from tests.fleet.hosts import Host
    from tests.fleet.site import Site

CRASHES, UNMOUNTED = "CrashLoopBackOff", "ContainerCreating"
NO_IMAGE, NO_SECRET = "ImagePullBackOff", "CreateContainerConfigError"
SEALED: Final = "runs, and is not ready"
_UNSEALED_AFTER: Final = 3 * HOUR
TOLERATION: Final = 6 * MINUTE
"""Seconds after which pods without a volume leave a node that is down."""


@dataclass(eq=False)
class App:
    """A Deployment, a StatefulSet or the like."""

    name: str
    pool: str = ""
    has_volume: bool = False
    has_budget: bool = False
    """A PodDisruptionBudget allows one unavailable pod."""
    is_sensitive: bool = False
    """The faults of one application hit it."""
    database: App | None = None
    """It fails while that has no working pod."""
    revision: int = 1
    serving: int = 1
    """The last revision that works."""
    trouble: str = ""
    breaks_from: float = inf
    """Each pod that starts after this time has `trouble`."""
    pods: list[Pod] = field(default_factory=list)
    owner: str = "ReplicaSet"
    is_task: bool = False
    """Its pods never restart. Their controller creates new ones after a reboot."""
    has_sidecar: bool = False
    sleeps: bool = False
    """It is scaled to zero for most of the time."""
    needs_person: bool = False
    """Each pod starts sealed, and is not ready until somebody has unsealed it."""
    exit_period: float = 0.0
    """Seconds after which each of its containers ends, from `exits_from` on; 0: never."""
    exits_from: float = 0.0
    exit_code: int = 137


@dataclass(eq=False)
class Pod:
    app: App
    revision: int = 1
    home: Host | None = None
    """The only node that it can use, because its data is there."""
    trouble: str = ""
    """Why its revision works nowhere."""
    host: Host | None = None
    bound: float = -inf
    started: float = 0.0
    reboots: int = 0
    proxy: int = 0
    """The version of its sidecar; 0 without one."""
    is_sealed: bool = False

    @property
    def is_killed_now_and_then(self) -> bool:
        fault = self.host.runs.fault if self.host else None
        return fault is Fault.NOW_AND_THEN and self.app.is_sensitive and not self.app.is_task

    @property
    def is_broken_by_kernel(self) -> bool:
        """Whether it would work on another kernel, and does not on this one."""
        if self.is_killed_now_and_then:
            return not self.state
        return bool(self.kernel_trouble) and not self.own_trouble

    @property
    def exits(self) -> tuple[float, float, int]:
        """Since when its container ends now and then, how often, and with which code."""
        if self.is_killed_now_and_then:
            return self.started, self.host.runs.kills_every, 137
        app = self.app
        return (
            max(self.started, app.exits_from),
            app.exit_period * (not app.is_task),
            app.exit_code,
        )

    @property
    def kernel_trouble(self) -> str:
        """How the kernel of its node breaks it; empty if it does not."""
        fault = self.host.runs.fault if self.host else None
        if fault is Fault.VOLUMES:
            return UNMOUNTED * self.app.has_volume
        is_hit = fault is Fault.APPS_CRASH or (fault is Fault.ONE_APP and self.app.is_sensitive)
        return CRASHES * is_hit

    @property
    def package_trouble(self) -> str:
        """How a package on its node breaks it; empty if none does."""
        if not (self.host and (faults := self.host.faults)):
            return ""
        is_new = self.started >= self.host.faulty_since
        if is_new and Fault.NO_NEW_PODS in faults:
            return UNMOUNTED
        hits_one = Fault.ONE_APP in faults or (is_new and Fault.RESTARTED_APP in faults)
        return CRASHES * (Fault.APPS_CRASH in faults or (hits_one and self.app.is_sensitive))

    @property
    def is_broken_by_package(self) -> bool:
        return bool(self.package_trouble) and not self.own_trouble

    @property
    def is_hit_by_kernel(self) -> bool:
        """Whether the kernel breaks it, or would if it did not fail already."""
        return bool(self.kernel_trouble) or self.is_killed_now_and_then

    @property
    def own_trouble(self) -> str:
        return self.trouble or self.app.trouble * (self.started >= self.app.breaks_from)

    @property
    def state(self) -> str:
        """The kubelet's reason why it does not run. It outlasts a move of its database."""
        database = self.app.database
        lacks_database = database is not None and all(pod.state for pod in database.pods)
        return (
            self.kernel_trouble
            or self.package_trouble
            or self.own_trouble
            or CRASHES * lacks_database
            or SEALED * self.is_sealed
        )

    @property
    def is_healthy(self) -> bool:
        return self.host is not None and self.host.is_up and not self.state


class Scheduler:
    """Places and evicts the pods of a site, and tells it whose pods have changed."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self.apps: list[App] = []
        self._pending: list[Pod] = []
        self._touched: set[Host] = set()
        """The hosts whose pods have come, gone or started since the last `place`."""
        self.proxy = 1
        """The version of the sidecar that new pods get."""
        self._has_clients = False
        self._shown: dict[Host, tuple[tuple[Pod, str], ...]] = {}

    def deploy(self, app: App, hosts: Iterable[Host], *, is_local: bool = False) -> App:
        """Add an application that has long had a pod on each of these hosts."""
        self.apps.append(app)
        self._has_clients |= app.database is not None
        for host in hosts:
            self._touched.add(host)
            app.pods.append(Pod(app, home=host if is_local else None, host=host))
            host.pods.append(app.pods[-1])
        return app

    def release(self, app: App) -> None:
        """Replace the pods of an application with those of a new revision that works."""
        app.revision, app.breaks_from = app.revision + 1, inf
        app.serving = app.revision
        for pod in app.pods:
            pod.revision = app.revision
            self.evict(pod)
        self.place()

    def add_broken_pod(self, app: App, trouble: str) -> Pod:
        """Begin a rolling update to a revision that never works. The old pods keep serving."""
        app.revision += 1
        self._pending.append(pod := Pod(app, app.revision, trouble=trouble))
        self.place()
        return pod

    def set_trouble(self, app: App, trouble: str, since: float = -inf) -> None:
        """Break the pods of an application that start after some time; without trouble, none."""
        app.trouble, app.breaks_from = trouble, since
        self._touched.update(pod.host for pod in app.pods if pod.host)
        self.place()
        for pod in (one for one in app.pods if one.host and one.state and not trouble):
            self._site.on_repair_failed(pod.host)

    def set_exits(self, app: App, period: float) -> None:
        """Let the containers of an application be killed now and then; with 0, no longer."""
        app.exit_period, app.exit_code, app.exits_from = period, 137, self._site.agenda.seconds
        self._touched.update(pod.host for pod in app.pods if pod.host)
        self.place()

    def scale(self, app: App, replicas: int) -> None:
        while len(app.pods) > replicas:
            self.delete(app.pods.pop())
        while len(app.pods) < replicas:
            app.pods.append(Pod(app, app.serving))
            self._pending.append(app.pods[-1])
        self.place()

    def look_at(self, host: Host) -> None:
        """Report a host's pods, if a fault that has come or gone has changed them."""
        self._touched.add(host)
        self.place()

    def restart_pods(self, host: Host, *, is_first_boot: bool) -> None:
        for pod in () if is_first_boot else host.pods:
            pod.reboots += 1
            self._start(pod, is_new=pod.app.is_task)
        self._touched.add(host)
        self.place()

    def _start(self, pod: Pod, *, is_new: bool) -> None:
        pod.started = self._site.agenda.seconds
        if is_new:
            pod.bound, pod.reboots, pod.proxy = pod.started, 0, self.proxy * pod.app.has_sidecar
        if pod.app.needs_person and not pod.is_sealed:
            pod.is_sealed = True
            self._site.agenda.after(_UNSEALED_AFTER, partial(self._unseal, pod))

    def _unseal(self, pod: Pod) -> None:
        pod.is_sealed = False
        self._touched.update(filter(None, (pod.host,)))
        self.place()

    def delete(self, pod: Pod) -> None:
        self.evict(pod)
        self._pending.remove(pod)
        self.place()

    def evict(self, pod: Pod) -> None:
        if pod.host:
            self._touched.add(pod.host)
            pod.host.pods.remove(pod)
            pod.host = None
            self._pending.append(pod)

    def drain(self, host: Host) -> None:
        """Evict the pods that their disruption budgets allow, with the default policy."""
        for pod in [*host.pods]:
            others = (one for one in pod.app.pods if one is not pod)
            is_pending = pod.state not in {"", CRASHES, SEALED}
            if not pod.app.has_budget or is_pending or all(one.is_healthy for one in others):
                self.evict(pod)
                self._bind_pending()
        self.place()

    def leave_dead_host(self, host: Host) -> None:
        if host.is_up:
            return
        for pod in [pod for pod in host.pods if not pod.app.has_volume]:
            self.evict(pod)
        self.place()

    def move_to_replacement(self, old: Host, new: Host) -> None:
        for pod in [*old.pods]:
            self.evict(pod)
        for pod in self._pending:
            pod.home = new if pod.home is old else pod.home
        self.place()

    def place(self) -> None:
        """Bind the pending pods, and report each host on which a pod or its state is new."""
        self._bind_pending()
        touched, self._touched = self._touched, set()
        for host in (one for one in self._site.hosts if self._has_clients or one in touched):
            shown = tuple((pod, f"{pod.revision}{pod.state}{pod.exits}") for pod in host.pods)
            if shown != self._shown.get(host, ()):
                self._shown[host] = shown
                self._site.on_pods_changed(host)

    def _bind_pending(self) -> None:
        site = self._site
        free = [one for one in site.hosts if one.is_in_service] if self._pending else []
        for pod in [*self._pending]:
            fit = [one for one in free if one.pool == pod.app.pool and pod.home in {None, one}]
            if fit:
                pod.host = min(fit, key=lambda one: (len(one.pods), site.random.random()))
                self._start(pod, is_new=True)
                self._touched.add(pod.host)
                pod.host.pods.append(pod)
                self._pending.remove(pod)
