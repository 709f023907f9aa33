"""A Prometheus in the cluster, with the chart's configuration and rules."""

from pathlib import Path
from typing import Any, Final

from tests.system.kubeserver import KubeServer

_API: Final = "/api/v1/namespaces/trialboot-system/pods/prometheus:9090/proxy/api/v1"


class Prometheus:
    """Starts the pod, and queries it through the API server."""

    def __init__(self, server: KubeServer) -> None:
        self._server = server
        server.kubectl("apply", "--filename", Path(__file__).with_suffix(".yaml"))

    def ask(self, path: str) -> dict[str, Any]:
        """Return an answer of its API; empty while it does not listen."""
        status, answer = self._server.ask("GET", f"{_API}/{path}")
        return dict(answer["data"]) if status == 200 else {}

    def query(self, metric: str) -> list[dict[str, str]] | None:
        """Return the labels of each series of a metric; None while it does not listen."""
        answer = self.ask(f"query?query={metric}")
        return [row["metric"] for row in answer["result"]] if answer else None
