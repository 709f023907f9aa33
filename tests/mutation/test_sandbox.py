"""Tests the sandbox of mutants by inspection: nothing dangerous is attempted."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.deep

INSPECT = """
import json, os
from tests.mutation.sandbox import confine
confine()
mounts = {line.split()[4] for line in open("/proc/self/mountinfo")}
print(json.dumps({
    "writable": sorted(
        m for m in mounts if os.path.exists(m) and not os.statvfs(m).f_flag & os.ST_RDONLY
    ),
    "run": os.listdir("/run"),
    "dev": sorted(os.listdir("/dev")),
    "processes": [name for name in os.listdir("/proc") if name.isdigit()],
    "namespaces": {kind: os.readlink(f"/proc/self/ns/{kind}") for kind in ("user", "net")},
}))
"""


def test_mutation_sandbox_is_isolated_from_host() -> None:
    root = Path(__file__).parents[2]
    argv = [sys.executable, "-c", INSPECT]
    seen = json.loads(subprocess.run(argv, cwd=root, capture_output=True, check=True).stdout)
    for kind, inside in seen.pop("namespaces").items():
        assert inside != str(Path("/proc/self/ns", kind).readlink())
    assert set(seen.pop("writable")) <= {"/dev", "/dev/shm", "/run"}
    assert seen == {
        "run": ["scratch"],
        "dev": ["fd", "full", "null", "shm", "urandom", "zero"],
        "processes": ["1"],
    }
