"""CPU time of `kubectl trialboot status` in a rollout, on a small and a large cluster.

kubectl is a script that prints prepared answers, so its own time is not counted.
"""

import json
import os
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from tests.bench.cost import cpu_ms, least, python_ms, row
from tests.fakes.folder import write

_BUILD: Final = Path(__file__).parents[2] / "packaging/build-kubectl-plugin"
_ROUNDS: Final = 3
_OLD, _NEW = "6.8.0-90-generic", "6.8.0-91-generic"
_UPDATE: Final = {"like": "aabbccddeeff", "parts": [f"kernel {_NEW} 112233445566"]}
_PARSE: Final = "import json, sys; [json.load(open(name)) for name in sys.argv[1:]]"


def figures() -> list[dict[str, Any]]:
    with TemporaryDirectory(prefix="trialboot-bench-") as name:
        folder = Path(name)
        subprocess.run([sys.executable, _BUILD, folder / "plugin"], check=True)
        write(folder, "kubectl", '#!/bin/sh\nexec cat "${0%/*}/$2"\n')
        (folder / "kubectl").chmod(0o755)
        return [_measure(folder, 3, budget=None), _measure(folder, 5000, budget=3000)]


def _measure(folder: Path, count: int, budget: float | None) -> dict[str, Any]:
    _write_cluster(folder, count)
    command = [sys.executable, str(folder / "plugin"), "status"]
    environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"}
    own = least(_ROUNDS, lambda: cpu_ms(command, env=environment))
    peer = least(_ROUNDS, lambda: python_ms(_PARSE, f"{folder}/nodes", f"{folder}/configmap"))
    name = f"plugin.status_of_{count}_nodes"
    return row(name, own, budget=budget, peer="parsing the same JSON", peer_figure=peer)


def _write_cluster(folder: Path, count: int) -> None:
    """Of each 20 nodes, one soaks, eight have succeeded, and the others wait."""
    items, board = [], {}
    for number in range(count):
        name, place = f"node-{number}", number % 20
        summary: dict[str, Any] = {"phase": "steady", "known_good": _NEW}
        if place == 0:
            soak = {"is": "trying", "soaking": True, "boot": "b", "at": _ago(number % 1700)}
            board[f"node.{name}"] = json.dumps(_UPDATE | soak)
        elif place > 11:
            board[f"node.{name}"] = json.dumps(_UPDATE | {"is": "sound", "at": _ago(9000)})
        else:
            summary = {"phase": "armed", "known_good": _OLD, "release": _NEW, "waits": True}
            summary |= _UPDATE | {"since": _ago(50_000)}
        annotations = {"trialboot.io/summary": json.dumps(summary)}
        status = {"conditions": [{"type": "Ready", "status": "True"}]}
        items.append({"metadata": {"name": name, "annotations": annotations}, "status": status})
    write(folder, "nodes", json.dumps({"items": items}))
    write(folder, "configmap", json.dumps({"metadata": {"resourceVersion": "1"}, "data": board}))


def _ago(seconds: int) -> str:
    return f"{datetime.now(timezone.utc) - timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"
