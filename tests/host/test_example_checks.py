"""The ready-made checks, each on a node that has what it looks for: whole, broken, and without.

A node is a child with a network, mounts and processes of its own.
"""

import ctypes
import os
import socket
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from tests.host.conftest import sh

pytestmark = pytest.mark.host

EXAMPLES = Path(__file__).parents[2] / "packaging/examples/checks.d"
DNS = "10.96.0.10"
POD = "cni-0a1b2c3d-0001-0002-0003-0123456789ab"
VOLUME = "/var/lib/kubelet/pods/uid-1/volumes/kubernetes.io~csi/pvc-1"
RECORD = """\
# BEGIN RECORD 2.1.8
node.name = iqn.2026-01.org.example:disk
node.startup = automatic
node.conn[0].address = 10.0.0.9
node.conn[0].port = 3260
"""


def check(name):
    """Run a check as the first process of its own, and give its exit code and its line."""
    fence = ("unshare", "--pid", "--fork", "--mount-proc")
    is_shell = (EXAMPLES / name).read_text().startswith("#!/bin/sh")
    python = () if is_shell else (sys.executable, "-I")  # with the libraries of the package
    done = subprocess.run(
        [*fence, *python, EXAMPLES / name],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.stderr == ""
    return done.returncode, done.stdout


def empty_node(*folders):
    """Hide what this machine has in these folders."""
    for folder in folders:
        sh(f"mkdir -p {folder}\nmount -t tmpfs tmpfs {folder}")


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


@pytest.mark.parametrize(
    "name", ["10-cluster-dns", "20-pod-dns", "30-volumes", "40-registry-mirror"]
)
def test_each_example_check_passes_on_empty_host(inside, name):
    def node():
        empty_node("/etc", "/var/lib", "/run")
        return check(name)

    assert inside(node) == (0, "")


# --- the cluster's DNS ---------------------------------------------------------------------------


def serve_dns(code, flags=0x81):
    """Answer each question at the address of the cluster's DNS with this code; None: never."""
    sh(f"ip addr add {DNS}/32 dev lo")
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((DNS, 53))

    def answer():
        while True:
            question, client = server.recvfrom(4096)
            if code is not None:
                server.sendto(question[:2] + bytes([flags, 0x80 | code]) + question[4:], client)

    threading.Thread(target=answer, daemon=True).start()


def configure_dns():
    empty_node("/var/lib", "/run")
    text = f"clusterDNS:\n- {DNS}\nclusterDomain: our.cluster\nkind: KubeletConfiguration\n"
    write("/var/lib/kubelet/config.yaml", text)


@pytest.mark.parametrize(
    ("code", "told"),
    [
        (0, (0, "")),
        (2, (2, "answers SERVFAIL for kubernetes.default.svc.our.cluster")),
        (None, (2, "does not answer")),
    ],
)
def test_cluster_dns_check_passes_on_answer_and_fails_on_servfail_or_timeout(inside, code, told):
    def node():
        configure_dns()
        serve_dns(code)
        return check("10-cluster-dns")

    start = f"the cluster's DNS {DNS}, asked from the node, "
    assert inside(node) == (told[0], told[1] and f"{start}{told[1]}\n")


def test_cluster_dns_check_fails_if_reply_is_not_a_dns_response(inside):
    def node():
        configure_dns()
        serve_dns(0, flags=0x01)
        return check("10-cluster-dns")

    line = f"the cluster's DNS {DNS}, asked from the node, answers with something else\n"
    assert inside(node) == (2, line)


@pytest.mark.parametrize("folder", ["/var/lib/containerd", "/var/lib/moved/agent/containerd"])
def test_cluster_dns_check_takes_server_address_from_resolv_conf_of_a_pod(inside, folder):
    def node():
        empty_node("/var/lib", "/run")
        sandbox = f"{folder}/io.containerd.grpc.v1.cri/sandboxes/1/resolv.conf"
        if "moved" in folder:
            task = "/run/k3s/containerd/io.containerd.runtime.v2.task/k8s.io/2/config.json"
            write(
                task, f'{{"mounts":[{{"destination":"/etc/resolv.conf","source":"{sandbox}"}}]}}'
            )
        search = "default.svc.cluster.local svc.cluster.local cluster.local"
        write(sandbox, f"search {search}\nnameserver {DNS}\noptions ndots:5\n")
        return check("10-cluster-dns")

    code, line = inside(node)
    assert (code, line) == (
        2,
        f"the cluster's DNS {DNS}, asked from the node, Network is unreachable\n",
    )


@pytest.mark.parametrize(
    ("route", "code"), [("ip -n {pod} route add default via 10.1.0.1", 0), ("", 2)]
)
def test_pod_dns_check_queries_from_pod_network_namespace(inside, route, code):
    def node():
        configure_dns()
        serve_dns(0)
        sh(
            f"""
            ip netns add {POD}
            ip link add lxc1 type veth peer name eth0 netns {POD}
            ip addr add 10.1.0.1/24 dev lxc1
            ip link set lxc1 up
            ip -n {POD} addr add 10.1.0.2/24 dev eth0
            ip -n {POD} link set eth0 up
            {route.format(pod=POD)}
            """
        )
        return check("20-pod-dns"), check("10-cluster-dns")

    from_pod, from_node = inside(node)
    assert from_node == (0, "")
    line = f"the cluster's DNS {DNS}, asked from pods, Network is unreachable\n"
    assert from_pod == (code, line if code else "")


# --- storage -------------------------------------------------------------------------------------


@pytest.mark.parametrize(("state", "code"), [("LOGGED_IN", 0), ("FAILED", 2), ("", 2)])
def test_volumes_check_fails_if_automatic_iscsi_target_has_no_session(inside, state, code):
    def node():
        empty_node("/etc", "/var/lib", "/sys")
        folder = "/etc/iscsi/nodes/iqn.2026-01.org.example:disk/10.0.0.9,3260,1"
        write(f"{folder}/default", RECORD)
        manual = RECORD.replace("automatic", "manual").replace("10.0.0.9", "10.0.0.8")
        write(f"{folder.replace('0.9', '0.8')}/default", manual)
        if state:
            write("/sys/class/iscsi_session/session3/state", f"{state}\n")
            target = "iqn.2026-01.org.example:disk\n"
            write("/sys/class/iscsi_session/session3/targetname", target)
            connection = "/sys/class/iscsi_connection/connection3:0"
            write(f"{connection}/persistent_address", "10.0.0.9\n")
            write(f"{connection}/persistent_port", "3260\n")
        return check("30-volumes")

    line = "no iSCSI session with iqn.2026-01.org.example:disk at 10.0.0.9:3260\n"
    assert inside(node) == (code, line if code else "")


def mount_volume():
    empty_node("/etc", "/var/lib")
    write(f"{VOLUME}/vol_data.json", "{}")
    sh(f"mkdir {VOLUME}/mount\nmount -t ramfs volume {VOLUME}/mount")


def lose_disk():
    """Have the kernel say that the disk of the volume is offline."""
    device = Path(f"{VOLUME}/mount").stat().st_dev
    empty_node("/sys")
    write(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/device/state", "offline\n")


def mount_silent():
    """Mount a FUSE volume over it whose server never answers; return what keeps it there."""
    if not Path("/dev/fuse").exists():
        pytest.skip("this machine has no /dev/fuse")
    server = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={server},rootmode=40000,user_id=0,group_id=0".encode()
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.mount(b"silent", f"{VOLUME}/mount".encode(), b"fuse", 0, options):
        pytest.skip(f"this machine mounts no FUSE: {os.strerror(ctypes.get_errno())}")
    return server


@pytest.mark.parametrize(
    ("fault", "told"),
    [
        (lambda: None, ""),
        (lambda: sh(f"umount {VOLUME}/mount"), "volume pvc-1 is not mounted"),
        (
            lambda: sh(f"cd {VOLUME}\nmount -o remount,ro mount\nmount -o remount,bind,rw mount"),
            "volume pvc-1 became read-only after an error",
        ),
        (lose_disk, "volume pvc-1: its disk is offline"),
        (mount_silent, "volume pvc-1 does not answer"),
        (
            lambda: os.close(mount_silent()),
            "volume pvc-1: Transport endpoint is not connected",
        ),
    ],
)
def test_volumes_check_fails_for_unmounted_read_only_or_hung_volume(inside, fault, told):
    def node():
        mount_volume()
        fault()
        return check("30-volumes")

    assert inside(node) == ((2, f"{told}\n") if told else (0, ""))


def test_volumes_check_follows_a_moved_kubelet(inside):
    def node():
        empty_node("/etc", "/var/lib")
        volumes = "/var/lib/moved/pods/1/volumes"
        write(f"{volumes}/kubernetes.io~csi/pvc-2/vol_data.json", "{}")
        token = f"{volumes}/kubernetes.io~projected/token"
        sh(f"mkdir -p {token}\nmount -t tmpfs tmpfs {token}")
        return check("30-volumes")

    assert inside(node) == (2, "volume pvc-2 is not mounted\n")


# --- registry mirrors ----------------------------------------------------------------------------


def serve_http(port, code):
    """Answer each request with this code, as a registry does that wants a login."""

    class Answer(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(code if self.path == "/v2/" else 599)
            self.end_headers()

        def log_message(self, *_):
            pass

    server = HTTPServer(("127.0.0.1", port), Answer)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def hosts_toml(*ports):
    hosts = "".join(
        f'[host."http://127.0.0.1:{port}"]\ncapabilities = ["pull"]\n' for port in ports
    )
    return f'server = "https://registry.example.org"\n{hosts}'


@pytest.mark.parametrize(
    ("path", "text", "told"),
    [
        ("/etc/containerd/certs.d/docker.io/hosts.toml", hosts_toml(5001), ""),
        ("/etc/containerd/certs.d/docker.io/hosts.toml", hosts_toml(5009, 5001), ""),
        ("/etc/containerd/certs.d/docker.io/hosts.toml", hosts_toml(), ""),
        (
            "/etc/containerd/certs.d/docker.io/hosts.toml",
            hosts_toml(5009),
            "no mirror of docker.io answers: http://127.0.0.1:5009: Connection refused",
        ),
        (
            "/etc/rancher/k3s/registries.yaml",
            'mirrors:\n  docker.io:\n    endpoint:\n    - "http://127.0.0.1:5003"\n  "*":\n',
            "no mirror of docker.io answers: http://127.0.0.1:5003: HTTP 503",
        ),
        (
            "/etc/rancher/rke2/registries.yaml",
            'mirrors:\n  "*":\n    endpoint: ["http://127.0.0.1:5001/v2/"]\n',
            "",
        ),
    ],
)
def test_mirror_check_fails_only_if_no_configured_mirror_responds(inside, path, text, told):
    def node():
        empty_node("/etc", "/var/lib")
        write(path, text)
        serve_http(5001, 401)
        serve_http(5003, 503)
        return check("40-registry-mirror")

    assert inside(node) == ((2, f"{told}\n") if told else (0, ""))


def test_mirror_check_fails_on_timeout(inside):
    def node():
        empty_node("/etc", "/var/lib")
        write("/etc/containerd/certs.d/docker.io/hosts.toml", hosts_toml(5002))
        with socket.create_server(("127.0.0.1", 5002), backlog=0), socket.socket() as first:
            first.connect(("127.0.0.1", 5002))  # the kernel drops what comes after it
            return check("40-registry-mirror")

    line = "no mirror of docker.io answers: http://127.0.0.1:5002: timed out\n"
    assert inside(node) == (2, line)


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ("/etc/containerd/certs.d/docker.io/hosts.toml", "[host"),
        ("/etc/rancher/k3s/registries.yaml", "mirrors: ["),
        ("/etc/rancher/k3s/registries.yaml", "mirrors: [docker.io]"),
    ],
)
def test_mirror_check_gives_no_verdict_for_malformed_config(inside, path, text):
    def node():
        empty_node("/etc", "/var/lib")
        write(path, text)
        return check("40-registry-mirror")

    code, line = inside(node)
    assert code == 3
    assert line.startswith("the configuration of the mirrors cannot be read: ")
    assert line.count("\n") == 1
