"""Watches what updates do to applications, and whether a shipped alert tells a person of it."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

from tests.fleet.agenda import HOUR, MINUTE
from tests.fleet.alerts import OF_KERNELS, OF_PACKAGES, OF_VERDICTS, Prometheus
from tests.fleet.faults import Fault
from tests.fleet.hosts import Host
from tests.fleet.pods import App, Pod
from tests.fleet.site import Site
from trialboot.core.verdict import does_work_fail

TOLD_WITHIN: Final = 6 * HOUR
_GAP: Final = 30 * MINUTE
"""An application stays broken across a shorter pause, such as the reboot of its node."""


def is_harmed_by_kernel(pod: Pod) -> bool:
    """Return whether the kernel breaks a pod, unless the operator has exempted that."""
    return pod.is_broken_by_kernel and not pod.app.needs_person


def _is_harmed_by_package(pod: Pod) -> bool:
    return pod.is_broken_by_package and not pod.app.needs_person


class HarmWatch:
    """Each application that an update breaks, until it works again or an alert fires."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self.prometheus = Prometheus(site)
        self.untold: dict[str, str] = {}
        """For `kernel` and `package`: what it has broken for hours without an alert."""
        self.kinds: set[str] = set()
        """Which of the two have broken anything."""
        self._watched: dict[tuple[str, object], float] = {}
        """When each was last seen broken."""
        self._worked: set[tuple[App, int, bool]] = set()
        """The revisions that have worked on some node, and whether for hours without a crash."""

    def note_working_pods(self, host: Host) -> None:
        now = self._site.agenda.seconds
        for pod in (one for one in host.pods if one.is_healthy and now - one.bound >= 5 * MINUTE):
            self._worked.add((pod.app, pod.revision, False))
            if now - pod.bound >= 6 * HOUR and not (pod.exits[1] and pod.exits[2]):
                self._worked.add((pod.app, pod.revision, True))

    def watch_pods(self, host: Host) -> None:
        for kind, is_harmed in (
            ("kernel", is_harmed_by_kernel),
            ("package", _is_harmed_by_package),
        ):
            for pod in filter(is_harmed, host.pods):
                if (pod.app, pod.revision, pod.is_killed_now_and_then) in self._worked:
                    self._watch(kind, pod.app.name, partial(_list_hosts, pod.app, is_harmed))
                else:
                    self._site.excuses.add("an update broke a revision that had never worked")

    def watch_agent(self, host: Host) -> None:
        def list_hosts() -> list[Host]:
            return [host] * (host.is_up and host.runs.fault is Fault.STORAGE_AGENT)

        self._watch("kernel", f"the agent of {host.name}", list_hosts)

    def _watch(self, kind: str, name: str, list_hosts: Callable[[], list[Host]]) -> None:
        self.kinds.add(kind)
        if (kind, name) not in self._watched and kind not in self.untold:
            now = self._watched[kind, name] = self._site.agenda.seconds
            self.prometheus.listen(partial(self._is_settled, (kind, name), list_hosts, now))

    def _is_settled(
        self,
        key: tuple[str, str],
        list_hosts: Callable[[], list[Host]],
        since: float,
        firing: set[tuple[str, str]],
    ) -> bool:
        site, (kind, name) = self._site, key
        now, hosts = site.agenda.seconds, [one for one in list_hosts() if one in site.hosts]
        if hosts:
            self._watched[key] = now
        if alert := self.find_alert(kind, firing, hosts):
            site.note("cluster", f"{alert} fires while {name} is broken")
        elif hosts and now - since >= TOLD_WITHIN:
            site.note(hosts[0].name, f"leaves {name} broken")
            others = ", ".join(sorted({alert for alert, _ in firing})) or "none"
            how = f"{name} stays broken on {hosts[0].name}; other alerts: {others}"
            self.untold.setdefault(kind, how)
        elif now - self._watched[key] < _GAP:
            return False
        del self._watched[key]
        return True

    @staticmethod
    def find_alert(kind: str, firing: Iterable[tuple[str, str]], hosts: list[Host]) -> str:
        """Return an alert about what this kind of update does to these hosts; or nothing.

        A worse verdict for some harmless loss says nothing about an application.
        """
        unrelated = OF_PACKAGES if kind == "kernel" else OF_KERNELS
        for name, instance in sorted(firing):
            for host in (one for one in hosts if instance in {"", one.name}):
                verdict = host.node.trial.judged
                is_grave = name not in OF_VERDICTS or (verdict and does_work_fail(verdict))
                if name not in unrelated and is_grave:
                    return name
        return ""


def _list_hosts(app: App, is_harmed: Callable[[Pod], bool]) -> list[Host]:
    return [pod.host for pod in app.pods if pod.host and pod.host.is_up and is_harmed(pod)]
