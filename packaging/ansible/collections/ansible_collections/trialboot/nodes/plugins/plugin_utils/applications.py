"""Waits until the applications work that worked when the play began."""

from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final

from .errors import NodesHaveFailedError
from .kubectl import Kubectl
from .notes import Notes
from .pods import Pod, list_failing_pods
from .progress import Progress, Records
from .settings import Settings
from .shell import Shell

_GOOD_LOOKS: Final = 2
"""A pod without a probe is ready for a moment, even if its program ends at once."""
_QUIET_LOOKS: Final = 3
"""Pods that a drain has moved may take these looks to start, before the play mentions them."""
_NAMED: Final = 5
_NOTED: Final = 200


@dataclass(frozen=True)
class Applications:
    """The cluster's applications, as seen during one node's upgrade. Raises `StopError`."""

    settings: Settings
    shell: Shell
    kubectl: Kubectl
    progress: Progress
    records: Records

    def are_on_node(self) -> bool:
        """Return whether applications work on the node that a drain would move."""
        pods = self.kubectl.list_pods(f"--field-selector=spec.nodeName={self.progress.node_name}")
        return any(pod.application and pod.works and pod.is_evicted for pod in pods)

    def await_working(self, *, watches: bool = False, except_here: bool = False) -> None:
        """Return once none fails. With `watches`, not before the patience is used up.

        Applications may fail for twice the patience. That is enough for a slow start, and for
        trialboot on their node to report them.
        """
        patience, good, bad, named = self.shell.patience, 0, 0, ""
        least = patience if watches else 0
        for number in self.shell.poll(least + (2 * patience + 2) * _GOOD_LOOKS):
            failing = self._list_failing(except_here=except_here)
            good, bad = (0, bad + 1) if failing else (good + 1, bad)
            if good >= _GOOD_LOOKS and number >= least:
                return
            if failing:
                self._remember(failing)
            if failing and bad > 2 * patience:
                raise self._blame(failing)
            if failing and bad > _QUIET_LOOKS and named != (named := _describe(failing)):
                self.shell.say(f"waits for applications that worked before: {named}")

    def stop_if_failing(self) -> None:
        """Raise the error for the applications that fail now, if any do."""
        if failing := self._list_failing(except_here=False):
            self._remember(failing)
            raise self._blame(failing)

    def _list_failing(self, *, except_here: bool) -> list[Pod]:
        own = self.progress
        nodes = [own, *(each for each in self.records.load_all() if each.host != own.host)]
        away = {each.node_name for each in nodes if each.is_drained or each.was_cordoned}
        exempt = {pattern for each in nodes for pattern in each.exempt_applications}
        return [
            pod
            for pod in list_failing_pods(self.kubectl.list_pods(), self._load_usual(), away)
            if not (except_here and pod.node == own.node_name)
            and not any(fnmatchcase(pod.application, pattern) for pattern in exempt)
        ]

    def _load_usual(self) -> dict[str, int]:
        """Return how many pods worked at the start, or before an earlier run saw them fail."""
        usual = self.records.load_usual_pods(self.settings.kubectl) or {}
        for node in self.records.load_all():
            usual |= {x: max(n, usual.get(x, 0)) for x, n in node.noted_applications.items()}
        return usual

    def _remember(self, failing: Sequence[Pod]) -> None:
        """Note failing applications on the node, or the next run would take them as found."""
        usual, noted = self._load_usual(), self.progress.noted_applications
        names = sorted({pod.application for pod in failing})[:_NOTED]
        if not noted.keys() >= {*names}:
            self.progress.noted_applications = {name: usual[name] for name in names}
            notes = Notes(self.shell, self.settings, self.progress.host)
            notes.remember_applications(self.progress.noted_applications)

    def _blame(self, failing: Sequence[Pod]) -> NodesHaveFailedError:
        return NodesHaveFailedError(
            f"Applications fail that worked before: {_describe(failing)}.\n"
            "No run drains a node until they work. If they fail for a reason of their own, delete "
            f"{self.settings.applications_note} on {self.progress.host}.",
            {pod.node for pod in failing},
        )


def _describe(failing: Sequence[Pod]) -> str:
    places = ((pod.application, pod.node and f"on {pod.node}") for pod in failing)
    names = sorted({f"{name} {place or '(no node takes its pod)'}" for name, place in places})
    rest = names[_NAMED:]
    return ", ".join(names[:_NAMED]) + f" and {len(rest)} more" * bool(rest)
