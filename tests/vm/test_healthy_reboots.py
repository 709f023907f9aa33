"""S9: twelve healthy reboots, within and across all kernels, on one machine.

The CNI is well on every kernel, and its pods never come twice the same way.
"""

from __future__ import annotations

import itertools
import json
import time
from dataclasses import dataclass
from typing import Any

import pytest

from tests.vm import stories
from tests.vm.node import KNOWN_GOOD, Node
from tests.vm.releases import OLD
from tests.vm.stories import BAD, COMPILES, GOOD

pytestmark = pytest.mark.vm

SAMPLE = "/var/lib/trialboot/network.json"
BASELINES = "/var/lib/trialboot/contracts.json"
LOAD_TEST = "/run/trialboot/load-test.json"


@dataclass(frozen=True, kw_only=True)
class Reboot:
    """One healthy reboot."""

    into: str
    """The kernel's series."""
    cni: str
    """How the CNI behaves in that boot: see testcni's settings."""
    via: str
    """How its programs are attached to the NIC there."""


NEW = BAD  # bad only for a CNI that is not repaired
BEFORE_THE_UPGRADE = (
    Reboot(into=OLD, cni="SEED=1 START_DELAY=40 POD_DELAY=3", via="tc"),
    Reboot(into=OLD, cni="SEED=2 PODS=5 POD_DELAY=4 CHURN=4", via="tc"),
    Reboot(into=GOOD, cni="SEED=3 PODS=2 POD_DELAY=20", via="tcx"),
    Reboot(into=GOOD, cni="SEED=4 START_DELAY=50 LEGACY=1", via="tc"),
    Reboot(into=GOOD, cni="SEED=5 PODS=0", via="tcx"),
)
AFTER_IT = (
    Reboot(into=NEW, cni="SEED=6 START_DELAY=40 POD_DELAY=8", via="tcx"),
    Reboot(into=NEW, cni="SEED=7 PODS=6 POD_DELAY=2 CHURN=2", via="tcx"),
    Reboot(into=GOOD, cni="SEED=8 PODS=1 POD_DELAY=40", via="tcx"),
    Reboot(into=NEW, cni="SEED=9 PODS=4 POD_DELAY=5 LEGACY=1", via="tc"),
    Reboot(into=OLD, cni="SEED=10 START_DELAY=15 CHURN=3", via="tc"),
    Reboot(into=NEW, cni="SEED=11 PODS=7 POD_DELAY=1", via="tcx"),
    Reboot(into=OLD, cni="SEED=12 POD_DELAY=8", via="tc"),
)
EVERY_PAIR = {(before, after) for before in (OLD, GOOD, NEW) for after in (OLD, GOOD, NEW)}


def test_reboot_sequence_covers_every_pair_of_kernels() -> None:
    path = [GOOD, *(reboot.into for reboot in (*BEFORE_THE_UPGRADE, *AFTER_IT))]
    assert len(path) == 13
    assert set(itertools.pairwise(path)) == EVERY_PAIR


def test_twelve_healthy_reboots_all_get_sound_verdict(node: Node) -> None:
    stories.boot_known_good(node)
    # Small and as large as any: every kernel takes them.
    stories.write_objects(node, {"bpf_host.o": "cilium", "bpf_lxc.o": "large"})
    for reboot in BEFORE_THE_UPGRADE:
        _prove(node, reboot)
    stories.upgrade(node)
    for reboot in AFTER_IT:
        _prove(node, reboot)
    state = node.state()
    assert state["counters"].get("reboots", 0) == 0, state["counters"]
    assert node.trial()["condemned"] == []
    assert not [e for e in node.api.events if e["type"] == "Warning"], node.api.events
    if node.starts_of("") != 13:
        node.fail(f"{node.starts_of('')} kernels have started in 12 reboots")


def _prove(node: Node, reboot: Reboot) -> None:
    """Reboot; this boot is judged sound, and the load test refuses nothing."""
    before, release = node.release(), node.image.kernels[reboot.into]
    stories.repair_cni(node, f"{COMPILES} {reboot.cni}")
    began = time.monotonic()
    _reboot_into(node, release)
    up = time.monotonic() - began
    _assert_sound(node)
    took = time.monotonic() - began
    # How what comes in by the NIC reaches the CNI, as trialboot itself has seen it.
    attached = node.record(SAMPLE)["network"]["attachments"]
    assert {a["via"] for a in attached if a["program"] == "tcni_from_nic"} == {reboot.via}
    # People reboot less quickly than tests.
    tried = node.wait_until(lambda: node.record(stories.KEPT)["release"] == release, 180)
    assert tried, f"no object was tried on {release}"
    node.say(
        f"{before} → {release} ({reboot.cni}): sound, up after {up:.0f} s,"
        f" judged after {took:.0f} s; {_waited_for(node)}; {_load_test(node)}"
    )


def _reboot_into(node: Node, release: str) -> None:
    """Reboot; by hand where GRUB's next boot is another kernel."""
    comes = node.once_kernel() or node.known_good_entry()["KERNEL"]
    if node.grubenv()["saved_entry"] != KNOWN_GOOD or not comes.endswith(f"-{release}"):
        stories.choose_once(node, release)
    node.reboot_into(release)


def _assert_sound(node: Node) -> None:
    boot = node.boot_id()

    def judged(state: dict[str, Any]) -> bool:
        if state["boot"] != boot or not state["verdict"]:
            return False
        blessed = state["phase"] == "steady" and state["pinned"]
        done = blessed and not state["cluster"]["waiting"]
        return done or state["verdict"]["outcome"] != "sound"

    state = node.wait_state("this boot is judged sound, and the cluster knows", judged)
    assert state["verdict"]["outcome"] == "sound", _evidence(node, state)
    assert not state["trouble"], state
    assert not node.is_cordoned()


def _evidence(node: Node, state: dict[str, Any]) -> str:
    """Keep what a false alarm was found from, and give its reasons."""
    for path in (SAMPLE, BASELINES):
        (node.folder / path.rpartition("/")[2]).write_text(node.read(path))
    log = node.exec("journalctl -b --no-pager -u testcni -u 'trialboot*'").stdout
    verdict = json.dumps(state["verdict"], indent=1, ensure_ascii=False)
    return f"{verdict}\nsample and contracts are in {node.folder}\n{log[-8000:]}"


def _waited_for(node: Node) -> str:
    """What the verdict had to wait for: the last of its progress that names it."""
    log = node.exec("journalctl -b -o cat --no-pager -u trialboot-verify").stdout
    waits = [line for line in log.splitlines() if ": waiting for " in line]
    return waits[-1] if waits else "it waited for nothing"


def _load_test(node: Node) -> str:
    """What the kernel said to the compiled objects: it has refused none of them."""
    if not node.exists(LOAD_TEST):
        return "no load test"
    found = node.record(LOAD_TEST)
    said = [row["result"] for row in found["objects"]]
    assert not [result for result in said if result["is"] == "Refused"], said
    words = [result.get("why", result["is"]) for result in said] or [found["not_needed"]]
    return f"load test: {', '.join(words)}"
