"""An administrator's machine, whose kubectl answers from a sample cluster."""

import copy
import json
from contextlib import redirect_stderr, redirect_stdout
from typing import Any

from tests.unit.features.fleet.rules.clusters import NOW, SAMPLES
from tests.unit.screens.reader import Terminal
from trialboot.core.errors import ClusterError
from trialboot.features.fleet.kubectl.arguments import main

BOARD = ("configmap", "trialboot-fleet", "--namespace=trialboot-system")


class Laptop:
    """Runs the plugin in a terminal of 80 columns. It refuses unknown commands of kubectl."""

    def __init__(self, sample: str) -> None:
        self.nodes, self.board = copy.deepcopy(SAMPLES[sample])
        self.events: list[dict[str, Any]] | None = []
        """None if the user may not list them."""
        self.listed: dict[tuple[str, ...], list[dict[str, Any]]] = {}
        """The pods and disruption budgets that the user may list, by the words after `get`."""
        self.version = 1
        self.patches = 0
        self.text = ""

    def type(self, line: str) -> int:
        screen = Terminal()
        with redirect_stdout(screen), redirect_stderr(screen):
            code = main(line.split(), lambda _options: self)
        self.text = screen.getvalue()
        return code

    def timestamp(self) -> str:
        return NOW

    def run(self, *words: str) -> dict[str, Any]:
        if words == ("get", "nodes"):
            return {"items": self.nodes}
        if words == ("get", *BOARD, "--ignore-not-found"):
            return self._config_map()
        if words[:2] == ("get", "events"):
            if self.events is None:
                raise ClusterError("«kubectl get events» has failed")
            return {"items": self.events}
        if words[1] in {"pods", "poddisruptionbudgets"}:
            if words[1:] not in self.listed:
                raise ClusterError(f"«kubectl get {words[1]}» has failed")
            return {"items": self.listed[words[1:]]}
        verb, *target, kind, manager, patch = words
        assert manager == "--field-manager=flux-client-side-apply"
        assert (verb, kind) == ("patch", "--type=merge")
        self.patches += 1
        return self._patch(tuple(target), json.loads(patch.removeprefix("--patch=")))

    def _patch(self, target: tuple[str, ...], patch: dict[str, Any]) -> dict[str, Any]:
        if target != BOARD:
            (found,) = (one for one in self.nodes if ("node", one["metadata"]["name"]) == target)
            found["metadata"]["annotations"] |= patch["metadata"]["annotations"]
            return found
        if patch.get("metadata", {}).get("resourceVersion") not in {None, str(self.version)}:
            raise ClusterError("«kubectl patch configmap» has failed")
        self.board = {k: v for k, v in (self.board | patch["data"]).items() if v is not None}
        self.version += 1
        return self._config_map()

    def _config_map(self) -> dict[str, Any]:
        metadata = {"resourceVersion": str(self.version)}
        return {} if self.board is None else {"metadata": metadata, "data": self.board}
