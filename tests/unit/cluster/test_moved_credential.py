"""A kubelet on another disk: its credential is found, or the node says what to set."""

from dataclasses import replace
from pathlib import Path, PurePosixPath

import pytest

from tests.fakes import kubelet
from tests.fakes.folder import folder_host, write
from tests.unit.cluster.desired_states import TRIAL
from tests.unit.core.trial.samples import RECOVERED, STEADY
from tests.unit.features.fleet.rules.package_polls import FAILURE
from trialboot.cluster.kubelet_credential import find_kubeconfig
from trialboot.core.errors import ClusterError
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.state import Decision
from trialboot.core.verdict import Verdict
from trialboot.host.host import Host
from trialboot.package_rollout.failures.package_results import PackageResults
from trialboot.records import node_object_records, package_result_records, trial_records
from trialboot.workers import node

CLUSTER = {"server": "https://127.0.0.1:6443"}
USUAL, MOVED = (f"{x}/k3s/agent/kubelet.kubeconfig" for x in ("/var/lib/rancher", "/mnt"))


@pytest.fixture
def moved(tmp_path: Path) -> Host:
    host = folder_host(tmp_path)
    write(tmp_path, "/proc/sys/kernel/random/boot_id", TRIAL.boot)
    write(tmp_path, "/etc/rancher/k3s/config.yaml", "data-dir: /mnt/k3s\n")
    node_object_records.save_desired_state(host, replace(TRIAL, cordoned=False))
    return host


def test_moved_credential_wins_over_the_one_that_was_left_behind(moved: Host) -> None:
    kubelet.write(moved, cluster=CLUSTER, path=USUAL)
    assert find_kubeconfig(moved) == PurePosixPath(USUAL)
    kubelet.write(moved, cluster=CLUSTER, path=MOVED)
    assert find_kubeconfig(moved) == PurePosixPath(MOVED)


def test_kubeconfig_of_the_kubelets_service_is_the_last_resort(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    unit = "[Service]\nExecStart=/usr/bin/kubelet --kubeconfig=/opt/k.conf\n"
    write(tmp_path, "/etc/systemd/system/kubelet.service", unit)
    for path in ("/opt/k.conf", kubelet.KUBECONFIG):
        kubelet.write(host, cluster=CLUSTER, path=path)
        assert find_kubeconfig(host) == PurePosixPath(path)


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        ("data-dir: /home/k3s", "data-dir /home/k3s: .* MOVED FOLDERS"),
        ("data-dir: [", "config.yaml is not YAML: line .* may hide a data-dir"),
        ("", "set «node.kubeconfig»"),
    ],
)
def test_host_with_a_hidden_kubelet_says_what_to_set(
    moved: Host, settings: str, advice: str
) -> None:
    write(moved.root, "/etc/rancher/k3s/config.yaml", settings)
    write(moved.root, "/var/lib/kubelet/device-plugins/kubelet.sock")
    with pytest.raises(ClusterError, match=advice):
        node.work(moved)
    assert not moved.exists(node_object_records.NO_CLUSTER)


def want_cordon(host: Host) -> None:
    node_object_records.save_desired_state(host, TRIAL)


def be_worse(host: Host) -> None:
    worse = Verdict(outcome=Outcome.WORSE, reasons=("a link is gone",), checks=())
    trial_records.save_decision(host, Decision(trial=replace(STEADY, judged=worse)))


def fail_a_trial(host: Host) -> None:
    trial_records.save_decision(host, Decision(trial=RECOVERED))


def fail_a_package(host: Host) -> None:
    package_result_records.RESULTS.save(host, PackageResults(failures=(FAILURE,)))


@pytest.mark.parametrize("fail", [want_cordon, be_worse, fail_a_trial, fail_a_package])
def test_newly_found_credential_reports_no_old_failure_unasked(moved: Host, fail) -> None:
    kubelet.write(moved, cluster=CLUSTER, path=MOVED)
    fail(moved)
    with pytest.raises(ClusterError, match=f"not used yet.* set «node.kubeconfig» to {MOVED}"):
        find_kubeconfig(moved)
    assert find_kubeconfig(moved, MOVED) == PurePosixPath(MOVED)
    delivered = node_object_records.DeliveredNodeState(
        desired=TRIAL, cordoned=False, foreign=False
    )
    node_object_records.save_delivered_state(moved, delivered)
    assert find_kubeconfig(moved) == PurePosixPath(MOVED)
