"""The verification that is the first to see an upgrade of k3s."""

from dataclasses import replace
from pathlib import Path

from tests.unit.verification.simulated_node import K3S, Moment, learned
from trialboot.core.packages.node_versions import name_node_versions
from trialboot.core.timestamp import seconds_between
from trialboot.records.package_records import NODE_VERSIONS, SIGHTING
from trialboot.verification.baseline_store import load_newest_baseline

OLD, NEW = (name_node_versions(version, "") for version in ("v1.35.4+k3s1", "v1.36.3+k3s1"))


def showing(versions, **lost) -> Moment:
    return Moment(replace(K3S, cluster=replace(K3S.cluster, versions=versions), **lost))


def test_loss_that_comes_with_a_new_version_is_not_learned(tmp_path: Path) -> None:
    node = learned(tmp_path, showing(OLD))
    NODE_VERSIONS.save(node.host, OLD)
    before, lost = load_newest_baseline(node.host), {"host": replace(K3S.host, mounts=())}
    assert node.verify(showing(NEW, **lost)).outcome == "sound"
    assert load_newest_baseline(node.host) == before
    node.verify(showing(OLD, **lost))
    assert load_newest_baseline(node.host) != before, "without an upgrade it is learned"


def test_new_version_has_run_since_the_start_of_the_kubelet(tmp_path: Path) -> None:
    node = learned(tmp_path, showing(NEW))
    seen = SIGHTING.load(node.host)
    assert seen.versions == NEW
    assert seconds_between(seen.latest, node.host.timestamp()) >= K3S.cni.agents[0].age
