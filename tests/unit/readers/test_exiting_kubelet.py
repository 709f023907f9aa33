"""The error of a kubelet that systemd keeps restarting."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.unit.core.verify.nodes import agent, cni
from trialboot.readers.units import parse_last_error, with_exiting_kubelet

FAILED = 'E0101 12:00:00.1   7 run.go:72] "command failed" err="swap is on"'
NOISE = 'E0101 12:00:09.1   8 reflector.go:1] "Failed to watch"'


@pytest.mark.parametrize(
    ("log", "error"),
    [
        (f"{FAILED}\n{NOISE}", '"command failed" err="swap is on"'),
        ("Error: old\nF0101 12:00:00.1   7 a.go:1] no MARK\ngoroutine 1", "no MARK"),
        ("panic: nil map\n\ngoroutine 1", "panic: nil map"),
        (f"{NOISE}\nstarting", '"Failed to watch"'),
        ("starting\nIllegal instruction\n\n", "Illegal instruction"),
        (
            (
                'level=error msg="Shutdown request received: flannel exited: not supported"\n'
                'level=error msg="Sending HTTP/1.1 503 response"'
            ),
            '"flannel exited: not supported"',
        ),
        ("", ""),
    ],
)
def test_newest_of_the_worst_lines_is_quoted(log: str, error: str) -> None:
    assert parse_last_error(log) == error


@pytest.mark.parametrize(
    ("promised", "restarts", "found"), [("kubelet", 3, 1), ("kubelet", 2, 0), ("flanneld", 3, 0)]
)
def test_only_a_promised_kubelet_is_looked_for(
    tmp_path: Path, promised: str, restarts: int, found: int
) -> None:
    host = folder_host(tmp_path, call=lambda *_: restarts)
    down = agent("kubelet", age=0.0, restarts=3, unit="kubelet.service")
    assert with_exiting_kubelet(host, cni("a"), [promised]) == cni("a", *[down] * found)
