"""The drop-in of the set-up page restricts who can read the metrics."""

import re
from pathlib import Path

import pytest

from tests.system.nspawn import Machine
from tests.system.packages import Installed

PAGE = Path(__file__).parents[2] / "docs/operations/metrics.md"
POD, STRANGER = "10.42.3.4", "192.0.2.7"
FETCH = """
import http.client, sys
line = http.client.HTTPConnection("127.0.0.1", 9477, timeout=15, source_address=(sys.argv[1], 0))
line.request("GET", "/metrics")
assert line.getresponse().status == 200
"""


def can_read_metrics(machine: Machine, source: str) -> bool:
    return machine.try_run(("python3", "-c", FETCH, source))[0] == 0


@pytest.mark.long
def test_drop_in_admits_only_the_listed_networks(debian: Installed, tmp_path: Path) -> None:
    page = PAGE.read_text(encoding="utf-8")
    path, lines = re.search(r"(?s)`(/etc/\S+/allow\.conf)`.*?```ini\n(.*?)```", page).groups()
    debian.write(path, lines)
    with Machine(debian.place, tmp_path, may_bpf=True) as machine:
        machine.run(("trialboot", "doctor", "--set", "metrics"))
        for address in (POD, STRANGER):
            machine.run(("ip", "address", "add", f"{address}/32", "dev", "lo"))
        machine.wait_for(("cat", "/run/trialboot/metrics.prom"), "trialboot_info")
        answers = [can_read_metrics(machine, x) for x in ("127.0.0.1", POD, STRANGER)]
    assert answers == [True, True, False]
