"""Verdicts for the screens, made by the real law: nobody writes by hand how many checks passed."""

import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from tests.fakes.folder import folder_host, write
from tests.unit.core.checks.samples import CONNECT, ETH0, NETDEV, NETWORK, baseline
from trialboot.config import Config
from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.checks.verdict_from_samples import mark_untested_checks
from trialboot.core.sample.network_facts import Cni, CniAgent, Gateway, Network, NodeSample
from trialboot.core.verdict import Verdict
from trialboot.features.load_test import load_test, stored_load_test
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptBpfObject,
    KeptObjectsManifest,
    LoadTestResults,
    ObjectLoadResult,
)
from trialboot.features.load_test.verdict import verify_with_load_test
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records.baseline_records import BASELINES

BOOT: Final = BootId("0b5ff85b-2a12-4b58-8a6e-5f2f8a5d1c11")
HEALTHY: Final = replace(
    NETWORK, gateways=(Gateway(link="eth0", address="10.0.0.1", answers=True),)
)
CILIUM: Final = CniAgent(name="cilium-agent", age=900.0, restarts=0, image="cilium:v1.16")
CLOSED: Final = Unknown("libbpf 0.5 does not know its prog arrays")
OBJECTS: Final = ("bpf_host.o", "bpf_lxc.o", "bpf_overlay.o", "bpf_sock.o")
SHOWN: Final = {
    *("healthy", "contract", "roles", "pods", "links", "routes", "rules", "neighbours", "sysctls"),
    *("gateway", "agents", "cluster", "units", "processes", "load", "operator", "proof"),
}
"""Screens count and name checks. A new one is not here, so that it changes none of them."""

Furnish = Callable[[Host], None]


def verdict_of(
    *shows: Network, config: Config | None = None, furnish: Furnish = lambda _host: None
) -> Verdict:
    """Judge a boot that shows each network for one sample, and the last one from then on."""
    rest = list(shows)
    with tempfile.TemporaryDirectory() as folder:
        host = folder_host(Path(folder))
        for name, text in (("sys/kernel/random/boot_id", BOOT), ("uptime", "60.00 90.00")):
            write(host.path("/"), f"/proc/{name}", f"{text}\n")
        furnish(host)

        def look(_host: Host) -> NodeSample:
            network = rest.pop(0) if rest[1:] else rest[0]
            cni = Cni(configuration=None, agents=(CILIUM,) if network is not BARE else ())
            return NodeSample(network=network, cni=cni, modules=())

        judgement, _ = verify_with_load_test(host, config or Config(), lambda _text: None, look)
    checks = tuple(check for check in judgement.verdict.checks if check.name in SHOWN)
    return mark_untested_checks(replace(judgement.verdict, checks=checks))


ILL_POD: Final = replace(HEALTHY, attachments=(NETDEV, CONNECT))
NO_PODS: Final = replace(ILL_POD, links=(ETH0,))
BARE: Final = replace(HEALTHY, attachments=(), rules=(), sysctls=(), links=(ETH0,))
"""A host without a CNI."""


def with_cilium(host: Host) -> None:
    """Leave what a sound boot with Cilium has taught, and its objects, which were all taken."""
    learned = replace(baseline(HEALTHY), cni=BaselineCni(agents=(CILIUM.name,)))
    records.save(host, BASELINES, (learned,))
    _keep_objects(host, tried=len(OBJECTS))


def with_an_old_library(host: Host) -> None:
    """Leave the same, where the host's library could open only one of the objects."""
    with_cilium(host)
    _keep_objects(host, tried=1)


def _keep_objects(host: Host, tried: int) -> None:
    names = [f"/var/run/cilium/state/templates/{name}" for name in OBJECTS]
    results = [Accepted() if place < tried else CLOSED for place in range(len(OBJECTS))]
    kept = tuple(
        KeptBpfObject(name=name, digest=name, size=1, shipped=False, control=result)
        for name, result in zip(names, results, strict=True)
    )
    manifest = KeptObjectsManifest(
        boot=BootId("before"), release="6.1", version="", seen="these", objects=kept
    )
    records.save(host, load_test.MANIFEST, manifest)
    found = (
        ObjectLoadResult(name=name, digest=name, result=result)
        for name, result in zip(names, results, strict=True)
    )
    test = LoadTestResults(boot=BOOT, release="6.12", objects=tuple(found))
    records.save(host, stored_load_test.RESULT, test)


SOUND: Final = verdict_of(HEALTHY, furnish=with_cilium)
