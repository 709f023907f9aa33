"""A moved data-dir of k3s, as the workers see it from their sandboxes under a real systemd."""

from tests.system.conftest import on_each_suite
from tests.system.nspawn import Machine
from tests.system.packages import Installed
from trialboot.records.cluster_view_records import VIEW

pytestmark = on_each_suite

UNIT = "[Service]\nEnvironmentFile=/etc/k3s.env\nExecStart=/usr/local/bin/k3s server\n"


def test_sandbox_finds_the_credential_or_names_the_drop_in_that_helps(
    debian: Installed, machine: Machine
) -> None:
    def look(folder: str) -> str:
        """Return why the worker has no view: an empty kubeconfig that it has found is named."""
        debian.write("/etc/k3s.env", f"K3S_DATA_DIR={folder}\n", 0o600)
        debian.write(f"{folder}/agent/kubelet.kubeconfig", "", 0o600)
        machine.run(("systemctl", "start", "trialboot-view-cluster.service"))
        return machine.run(("cat", VIEW))

    for unit in ("trialbootd", "trialboot-verify", "trialboot-view-cluster"):
        machine.run(("systemctl", "stop", f"{unit}.service"))
    debian.write("/etc/systemd/system/k3s.service", UNIT)
    assert "/srv/k3s/agent/kubelet.kubeconfig: the kubeconfig is empty" in look("/srv/k3s")
    assert "MOVED FOLDERS" in look("/home/k3s")
    drop_in = "/etc/systemd/system/trialboot-.service.d/home.conf"
    debian.write(drop_in, "[Service]\nProtectHome=read-only\n")
    machine.run(("systemctl", "daemon-reload"))
    assert "/home/k3s/agent/kubelet.kubeconfig: the kubeconfig is empty" in look("/home/k3s")
