"""What stays in memory on a node: the daemon and the metrics responder, both running.

The daemon runs on a private bus, on a host that is a folder, until it has judged a boot. Anonymous
memory does not depend on neighbours that share pages; PSS does, and is what a node pays in all.
"""

import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch

from tests.bench.cost import as_installed, least, python_ms, row, unpack_packages
from tests.bus.conftest import new_machine, private_bus, short_folder, wait_for

_ROUNDS: Final = 7
_PEER: Final = "prometheus-node-exporter"
_IMPORTS: Final = "import trialboot.daemon.process"
_REQUEST: Final = b"GET /metrics HTTP/1.0\r\n\r\n"


def figures() -> list[dict[str, Any]]:
    """Return memory and CPU time, beside node_exporter and a Python that imports nothing."""
    daemon, metrics = _running_daemon(), _metrics_responder()
    peer = _node_exporter()
    cpu, bare = (least(_ROUNDS, lambda code=code: python_ms(code)) for code in (_IMPORTS, "pass"))
    return [
        _memory_row("daemon.anonymous_mib", daemon["Anonymous"], None, peer.get("Anonymous")),
        _memory_row("daemon.pss_mib", daemon["Pss"], 23, peer.get("Pss")),
        _memory_row("metrics.pss_mib", metrics["Pss"], None, peer.get("Pss")),
        row("daemon.start_cpu_ms", cpu, peer="python3 -c pass", peer_figure=bare),
    ]


def _memory_row(
    name: str, figure: float, budget: float | None, peer: float | None
) -> dict[str, Any]:
    beside = f"{_PEER} after a scrape"
    return row(name, figure, "MiB", budget=budget, peer=beside, peer_figure=peer)


def _memory(pid: int) -> dict[str, float]:
    return _parts(Path(f"/proc/{pid}/smaps_rollup").read_text())


def _parts(text: str) -> dict[str, float]:
    """Return the memory of a process in MiB, by the names of smaps_rollup (proc(5))."""
    lines = text.splitlines()[1:]
    return {line.partition(":")[0]: int(line.split()[1]) / 1024 for line in lines}


def _running_daemon() -> dict[str, float]:
    with short_folder() as folder, private_bus(folder) as bus, new_machine(folder, bus) as machine:
        python_ms(_IMPORTS)  # a daemon that has to compile its modules keeps some of that memory
        with patch.dict(os.environ, as_installed()):
            return _memory(machine.runs().pid)


def _metrics_responder() -> dict[str, float]:
    """Serve scrapes as systemd starts it: the listening socket is descriptor 3."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        number = listener.fileno()
        program = f"exec {sys.executable} -m trialboot.workers.metrics 3<&{number}"
        with _running(["sh", "-c", program], pass_fds=[number], env=as_installed()) as pid:
            _scrape(listener.getsockname()[1])
            return _memory(pid)


def _node_exporter() -> dict[str, float]:
    """Return the memory of node_exporter after a scrape."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with short_folder() as folder:
        unpack_packages(folder, [_PEER])
        program = f"{folder}/usr/bin/{_PEER}"
        with _running([program, f"--web.listen-address=127.0.0.1:{port}"]) as pid:
            wait_for("node_exporter", lambda: _scrape(port))
            return _memory(pid)


@contextmanager
def _running(argv: list[str], **options: Any) -> Iterator[int]:
    process = subprocess.Popen(
        argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **options
    )
    try:
        yield process.pid
    finally:
        process.kill()
        process.wait()


def _scrape(port: int) -> bytes:
    with socket.create_connection(("127.0.0.1", port), timeout=10) as client:
        client.sendall(_REQUEST)
        return b"".join(iter(lambda: client.recv(1 << 16), b""))
