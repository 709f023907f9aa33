"""The real Ansible runs the manual's upgrade command on one server and a batch of two workers."""

import re
from pathlib import Path

import pytest

from tests.system import toys
from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults
from tests.system.cluster.nodes import address_of
from tests.system.cluster.play_cluster import (
    FIRST,
    OTHERS,
    cordoned,
    offer_kernel,
    play,
    play_cluster,
    row_of,
)
from tests.system.cluster.upgrade_nights import verify_now
from tests.system.packages import Installed

pytestmark = pytest.mark.long

OLD_KERNELS = {"6.1.1-toy": "1.1", "6.1.2-toy": "1.2", "6.1.3-toy": "1.3"}
"""With the versions of their packages. apt keeps the two highest, of which the node runs one."""


def test_batch_of_workers_takes_turns_and_a_server_keeps_its_old_fault(
    package: Path, tmp_path: Path
) -> None:
    with play_cluster(package, tmp_path, servers=[FIRST]) as cluster:
        worker = cluster.nodes[OTHERS[0]]
        for old, version in OLD_KERNELS.items():
            cluster.install(OTHERS[0], toys.kernel(old), version)
            worker.machine.run(("apt-mark", "auto", f"linux-image-{old}"))
        server = Installed(cluster.nodes[FIRST].place)
        server.add_check("required.d/backup", "echo the backup host is gone; exit 2")
        verify_now(cluster, FIRST)
        cluster.wait("the server has a fault", lambda: cluster.outcome(FIRST) == "worse")
        for node in cluster.nodes.values():
            updates.publish(node, *updates.LATER)
        release = offer_kernel(cluster, faults.NONE)

        output = play(cluster, 0, batches=2)
        *workers, last = re.findall(r"(?m)^(\S+): installs\b", output.text)
        assert (sorted(workers), last) == ([*map(address_of, OTHERS)], address_of(FIRST))
        assert f"{workers[1]}: waits with its upgrade" in output.text
        assert [cluster.known_good(name) for name in OTHERS] == [release, release]
        assert "keeps its old fault" in row_of(output, FIRST)
        assert cordoned(cluster) == []
        left = [old for old in OLD_KERNELS if (worker.place / f"boot/vmlinuz-{old}").exists()]
        assert left == ["6.1.3-toy"]
        for node in cluster.nodes.values():
            assert all(updates.has_update(node, name) for name in updates.LATER)
