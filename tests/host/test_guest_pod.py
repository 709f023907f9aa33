"""A pod reaches a Service on another node, all of them namespaces; what breaks the way is told."""

import os
import subprocess
import sys

import pytest

from tests.host.conftest import Inside

pytestmark = pytest.mark.host


PROGRAM = ("-m", "trialboot.features.rehearsal.guest.pod")
ONE_SEGMENT = """
from trialboot.features.rehearsal.guest import pod
pod._DATA = bytes(1448)  # all that fits into a packet of 1500 bytes
pod.main()
"""


def _go(overlay: str, tool: str, program: tuple[str, str] = PROGRAM) -> tuple[int, str]:
    """Run the program of the guest; give how it ended and what it said."""
    ran = subprocess.run(
        [sys.executable, *program, overlay, tool],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    return ran.returncode, ran.stderr.strip()


@pytest.mark.parametrize("way", [("vxlan", "iptables-nft"), ("none", "iptables-legacy")])
def test_pod_reaches_service_on_other_node_with_and_without_overlay(
    inside: Inside, way: tuple[str, str]
) -> None:
    assert inside(lambda: _go(*way)) == (0, "")


def test_full_size_tcp_segment_crosses_vxlan_overlay(inside: Inside) -> None:
    """TCP sends most segments in batches; a single one takes another path through the kernel."""
    assert inside(lambda: _go("vxlan", "iptables-nft", ("-c", ONE_SEGMENT))) == (0, "")


def test_failing_iptables_command_exits_1_with_its_error_message(inside: Inside) -> None:
    """`iptables-save` takes no rule: as with a kernel that refuses one, its words are told."""
    code, said = inside(lambda: _go("none", "iptables-save"))
    assert code == 1
    assert said.startswith("iptables-save: ")
