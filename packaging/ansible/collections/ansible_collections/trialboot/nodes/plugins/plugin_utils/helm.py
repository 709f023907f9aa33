"""Runs the operator's Helm on the cluster that his kubectl reaches."""

import json
import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from .errors import StopError
from .kubectl import Kubectl
from .local_program import run_locally
from .release_files import parse_version

NAMESPACE: Final = "trialboot-system"
RELEASE: Final = "trialboot"
_OLDEST: Final = "3.13"
"""It has brought the labels of a release, and lookups in a dry run."""
_PROBE: Final = {
    "Chart.yaml": "{apiVersion: v2, name: probe, version: 1.0.0}",
    "templates/probe.yaml": '# {{ (lookup "v1" "Namespace" "" "kube-system").metadata.uid }}',
}
"""A chart that is never installed, and only prints which cluster Helm sees."""


@dataclass(frozen=True)
class Helm:
    """Helm, with a private folder that holds its kubeconfig."""

    folder: Path

    def install(self, chart: Path, values: Mapping[str, Any], labels: Mapping[str, str]) -> None:
        """Install or upgrade the release, with these values and no others. Raises `StopError`."""
        file = self.folder / "values.json"
        file.write_text(json.dumps(values))
        self.run(
            *("upgrade", "--install", RELEASE, str(chart), "--create-namespace"),
            *(f"--namespace={NAMESPACE}", f"--values={file}"),
            *(f"--labels={key}={value}" for key, value in labels.items()),
        )

    def run(self, *words: str) -> str:
        """Return the output of a command. Raises `StopError`."""
        # These variables would choose another cluster, or keep the release where we do not look.
        environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("HELM_KUBE", "HELM_DRIVER"))
        }
        environment["KUBECONFIG"] = str(self.folder / "kubeconfig")
        done = run_locally("Helm", ("helm", *words), environment=environment)
        if done.returncode:
            raise StopError(f"'helm {words[0]}' has failed.\n{done.stderr.strip()}")
        return done.stdout


@contextmanager
def open_helm(kubectl: Kubectl) -> Iterator[Helm]:
    """Lend a Helm that is known to reach kubectl's cluster. Raises `StopError`.

    The operator's kubectl may be any command, so Helm gets the kubeconfig that it prints. That
    lacks options such as --server, which is why both have to name the same cluster.
    """
    if not shutil.which("helm"):
        raise StopError(f"Your machine has no helm. Install Helm {_OLDEST} or newer.")
    with TemporaryDirectory(prefix="trialboot-") as name:
        helm = Helm(Path(name))
        if parse_version(found := helm.run("version", "--short")) < parse_version(_OLDEST):
            raise StopError(f"Your Helm is {found.strip()}. Install {_OLDEST} or newer.")
        config = kubectl.ask("config", "view", "--minify", "--flatten")
        (helm.folder / "probe/templates").mkdir(parents=True)
        for path, text in _PROBE.items():
            (helm.folder / "probe" / path).write_text(text)
        (helm.folder / "kubeconfig").touch(0o600)
        (helm.folder / "kubeconfig").write_text(config)
        uid = kubectl.ask("get", "namespace", "kube-system", "--output=jsonpath={.metadata.uid}")
        if uid not in helm.run("template", f"{name}/probe", "--dry-run=server"):
            raise StopError(
                "Helm would reach another cluster than kubectl does. Let the variable 'kubectl' "
                "choose the cluster with --context or --kubeconfig."
            )
        yield helm
