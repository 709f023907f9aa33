"""Gives the nodes' cluster the Helm chart, and keeps it up to date while nobody else manages it.

The play marks each revision of the release that it makes with labels. Helm copies them to later
revisions, so they name their revision: once the operator has run Helm himself, the release is his.
"""

import hashlib
import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple

from .errors import StopError
from .helm import NAMESPACE, RELEASE, open_helm
from .kubectl import Kubectl
from .monitoring import Monitoring, read_monitoring
from .outcome import Outcome
from .release_files import CHART, find_only, parse_version
from .shell import poll

_BOARD: Final = "trialboot-fleet"
_REVISION, _CHART, _DIGEST = (f"install.yml-{name}" for name in ("revision", "chart", "digest"))
_GIT_OPS: Final = ("argocd", "kustomize-controller", "helm-controller")
"""The beginnings of the names under which Argo CD and Flux write."""
_OLDEST_KUBERNETES: Final = "1.30"
_FIND_REPEATS: Final = 2
"""A kubelet reports a new boot ID some seconds after its start."""
_WITHOUT_CLUSTER: Final = (
    "With --extra-vars set_up_cluster=false the play sets up only the nodes. Use that for hosts "
    "outside a cluster, or if you have made the board yourself."
)
_BY_HAND: Final = (
    "You can also create the board without Helm and without alerts, and run the play again: "
    "apply fleet.yaml with kubectl. It is among the files of a release, and in "
    "/usr/share/doc/trialboot."
)


class _Release(NamedTuple):
    """The last revision of the Helm release, from the labels of its Secret."""

    labels: Mapping[str, str]

    @property
    def revision(self) -> int:
        return int(self.labels.get("version", 0))

    @property
    def is_ours(self) -> bool:
        is_marked = self.labels.get(_REVISION) == str(self.revision)
        return is_marked and self.labels["status"] != "uninstalled"

    @property
    def is_unfinished(self) -> bool:
        """Whether an earlier run has failed to install it, so that the board may lack parts."""
        return self.is_ours and self.labels["status"] != "deployed"


@dataclass(frozen=True)
class ClusterSetUp:
    """The steps on the cluster. With `is_dry`, they check everything and change nothing."""

    kubectl: Kubectl
    folder: Path
    """It has the files of a release."""
    pause: float
    is_dry: bool

    def create(self, boots: Mapping[str, str]) -> bool:
        """See to a board in the cluster of these hosts' boots, and return whether it is new.

        Raises `StopError` if that is not possible.
        """
        with _adding_advice(f"No node was changed. {_WITHOUT_CLUSTER}"):
            self._require_nodes(boots)
            board, release = self._find("configmap"), self._read_release()
            rights = ("role", "rolebinding") if release.is_unfinished else ()
            if board and all(map(self._find, rights)):
                return False
            if not release.is_unfinished:
                self._require_no_remains()
        with _adding_advice(f"No node was changed. {_BY_HAND}"):
            self._require_version()
            chart = find_only(self.folder, CHART)
            if not chart:
                raise StopError(
                    f"The cluster has no rollout board, and there is not exactly one {CHART} "
                    "beside this play. Run it among the files of one release."
                )
            self._install(chart, read_monitoring(self.kubectl), release)
        return True

    def update(self, *, is_limited: bool) -> Outcome:
        """Upgrade the play's own release, for a newer chart or another Prometheus, or finish it.

        The nodes are set up by now, so an error is only told.
        """
        try:
            return self._update(is_limited=is_limited)
        except StopError as error:
            return Outcome((f"The Helm chart may not be up to date. {error}",))

    def _update(self, *, is_limited: bool) -> Outcome:
        board, release = self._find("configmap"), self._read_release()
        writers = [each["manager"] for each in board.get("managedFields", ())]
        if not release.is_ours or any(writer.startswith(_GIT_OPS) for writer in writers):
            note = "The board was there, and is left alone: its upgrades and alerts are up to you."
            return Outcome((note,))
        chart, monitoring = find_only(self.folder, CHART), read_monitoring(self.kubectl)
        installed = release.labels[_CHART]
        if not chart or parse_version(chart.name) < parse_version(installed):
            return Outcome((f"The cluster keeps the Helm chart {installed}.",))
        is_same = release.labels[_DIGEST] == _make_digest(chart, monitoring)
        if is_same and not release.is_unfinished:
            return Outcome((monitoring.note,))
        if is_limited:
            return Outcome(("The next run without --limit brings the Helm chart up to date.",))
        self._install(chart, monitoring, release)
        return Outcome(("The Helm chart is now up to date.", monitoring.note), is_changed=True)

    def _require_nodes(self, boots: Mapping[str, str]) -> None:
        """Know the Nodes by their boots, because their names may also exist in another cluster."""
        template = "--output=jsonpath={.items[*].status.nodeInfo.bootID}"
        strangers = list(boots)
        for _ in poll(_FIND_REPEATS, self.pause):
            known = self.kubectl.ask("get", "nodes", template).split()
            if not (strangers := [host for host, boot in boots.items() if boot not in known]):
                return
        raise StopError(
            f"kubectl's cluster has no Node for {', '.join(strangers)}.\nCheck that the kubelet "
            "runs there, and choose the cluster as in "
            """--extra-vars 'kubectl="kubectl --context prod"'."""
        )

    def _require_no_remains(self) -> None:
        if self._find("role"):
            raise StopError(
                f"The rollout board was switched off: the ConfigMap {_BOARD} is gone, but its "
                f"Role is there.\nTo switch it on again, run: kubectl --namespace {NAMESPACE} "
                f"create configmap {_BOARD}"
            )

    def _require_version(self) -> None:
        found = json.loads(self.kubectl.ask("get", "--raw=/version"))["gitVersion"]
        if parse_version(found) < parse_version(_OLDEST_KUBERNETES):
            raise StopError(
                f"The chart needs Kubernetes {_OLDEST_KUBERNETES}, and the cluster has {found}."
                "\nSuch a cluster refuses the admission policies of fleet.yaml, but the board "
                "works without them."
            )

    def _find(self, kind: str) -> dict[str, Any]:
        """Return the metadata of the board, or of a right to use it; empty if there is none."""
        found = self.kubectl.ask(
            *("get", kind, _BOARD, f"--namespace={NAMESPACE}", "--ignore-not-found"),
            *("--show-managed-fields", "--output=jsonpath={.metadata}"),
        )
        return dict(json.loads(found or "{}"))

    def _read_release(self) -> _Release:
        """Return the last revision. Who may not see Secrets has not made one."""
        done = self.kubectl.run(
            *(
                "get",
                "secrets",
                f"--namespace={NAMESPACE}",
                f"--selector=owner=helm,name={RELEASE}",
            ),
            '--output=jsonpath={range .items[*]}{.metadata.labels}{"\\n"}{end}',
            "--request-timeout=30s",
        )
        if done.returncode and "Forbidden" not in done.stderr:
            raise StopError(f"'kubectl get' has failed on your machine: {done.stderr.strip()}")
        revisions = (_Release(json.loads(line)) for line in done.stdout.splitlines())
        return max(revisions, key=lambda each: each.revision, default=_Release({}))

    def _install(self, chart: Path, monitoring: Monitoring, last: _Release) -> None:
        labels = {
            _REVISION: str(last.revision + 1),
            _CHART: ".".join(map(str, parse_version(chart.name))),
            _DIGEST: _make_digest(chart, monitoring),
        }
        with open_helm(self.kubectl) as helm:
            if not self.is_dry:
                helm.install(chart, {"monitoring": monitoring.values}, labels)


def _make_digest(chart: Path, monitoring: Monitoring) -> str:
    values = json.dumps(monitoring.values, sort_keys=True).encode()
    return hashlib.sha256(chart.read_bytes() + values).hexdigest()[:32]


@contextmanager
def _adding_advice(advice: str) -> Iterator[None]:
    try:
        yield
    except StopError as error:
        raise StopError(f"{error}\n{advice}") from error
