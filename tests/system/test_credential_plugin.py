"""The program that issues GKE's client certificate runs in the node worker's own sandbox."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

from tests.fakes import kubelet, pki
from tests.system.nspawn import Machine
from tests.system.packages import Installed
from tests.unit.cluster.desired_states import TRIAL
from trialboot.host.host import Host
from trialboot.records import node_object_records

PORT = 6443
PLUGIN = "/home/kubernetes/bin/gke-exec-auth-plugin"
LOG = "/srv/requests"
CACHE = "/var/lib/kubelet/pki"
# It has as many threads as a large machine has cores, a cache of its own, and not the kubelet's.
SCRIPT = f"""#!/usr/bin/python3
import ctypes, json, os, pathlib, threading
ended = threading.Event()
for _ in range(200):
    threading.Thread(target=ended.wait, daemon=True).start()
assert ctypes.CFUNCTYPE(ctypes.c_int)(lambda: 3)() == 3
pathlib.Path.home().joinpath("cache").write_text(os.environ["CLOUD"])
cache = pathlib.Path("{CACHE}")
try:
    cache.joinpath("client.crt").write_text("")
except OSError:
    asked = json.loads(os.environ["KUBERNETES_EXEC_INFO"])
    pair = {{"clientCertificateData": "client.crt", "clientKeyData": "client.key"}}
    status = {{name: cache.joinpath(file).read_text() for name, file in pair.items()}}
    print(json.dumps({{**asked, "status": status}}), flush=True)
"""


def lay_cluster(debian: Installed) -> None:
    """Put an API server, a kubelet's files and the program into a root."""
    keys = pki.make(debian.place / "srv/pki")
    host = kubelet.install(debian.place, keys, f"https://127.0.0.1:{PORT}")
    stanza = {"apiVersion": "client.authentication.k8s.io/v1beta1", "command": PLUGIN}
    cluster = {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": f"{CACHE}/ca.crt"}
    kubelet.write(host, cluster=cluster, user={"exec": stanza})
    debian.write(PLUGIN, SCRIPT, 0o755)
    shutil.copytree(Path(pki.__file__).parent, debian.place / "srv/tests/fakes")
    units = "/etc/systemd/system"
    starts = "ExecStart=/bin/true\nEnvironment=CLOUD=x\nEnvironmentFile=/etc/default/kubelet"
    debian.write(f"{units}/kubelet.service", f"[Service]\n{starts}\n")
    debian.write("/etc/default/kubelet", "CLOUD='of the kubelet'\n")
    serves = f"python3 -m tests.fakes.apiserver --pki /srv/pki --port {PORT} --log {LOG}"
    unit = f"[Service]\nWorkingDirectory=/srv\nExecStart=/usr/bin/{serves}\n"
    debian.write(f"{units}/apiserver.service", unit)


def test_node_is_cordoned_using_gke_exec_credential_plugin(
    debian: Installed, tmp_path: Path
) -> None:
    lay_cluster(debian)
    with Machine(debian.place, tmp_path) as machine:
        machine.run(("systemctl", "stop", "trialbootd.service"))
        machine.run(("systemctl", "start", "apiserver.service"))
        machine.run(("bash", "-c", f"until : <>/dev/tcp/127.0.0.1/{PORT}; do sleep 0.1; done"))
        node_object_records.save_desired_state(
            Host(root=debian.place), replace(TRIAL, boot=machine.boot_id())
        )
        code, _ = machine.try_run(("systemctl", "start", "trialboot-node.service"), timeout=90)
        said = machine.run(("journalctl", "--output=cat", "--unit=trialboot-node.service"))
        assert code == 0, said
        assert machine.run(("cat", "/run/trialboot/plugin-home/cache")) == "of the kubelet"
    requests = map(json.loads, debian.read(LOG).splitlines())
    cordon = next(each for each in requests if each["method"] == "PATCH")
    assert (cordon["user"], cordon["status"]) == ("system:node:node-a", 200)
    assert cordon["body"]["spec"] == {"unschedulable": True}
