"""The kubelet's folders are found wherever people move them, from files alone."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import write
from trialboot.host.host import Host
from trialboot.host.kubernetes.kubelet_folders import (
    USUAL_FOLDERS,
    KubeletFolders,
    read_kubelet_folders,
)

UNITS, CONFIG = "/etc/systemd/system", "/etc/rancher/k3s/config.yaml"
SETTINGS = "data-dir: /mnt/data/\nkubelet-arg:\n  - 'root-dir=/mnt/kubelet' # large\n"
OPTIONS = "-d /mnt/data --kubelet-arg root-dir=/mnt/kubelet"
MOVED = KubeletFolders(k3s="/mnt/data", root="/mnt/kubelet")


def service(command: str, more: str = "") -> str:
    return f"[Service]\nEnvironmentFile=-{UNITS}/%n.env\nExecStart=/usr/bin/{command}\n{more}"


def read(root: Path, files: dict[str, str]) -> KubeletFolders:
    in_use = {"/mnt/data/agent/a": "", "/mnt/kubelet/pods/a": "", "/old/agent/a": ""}
    for path, text in (in_use | files).items():
        write(root, path, text)
    return read_kubelet_folders(Host(root=root))


WAYS = {
    "file": {CONFIG: SETTINGS, f"{UNITS}/k3s.service": service("k3s server")},
    "file without a unit": {CONFIG: SETTINGS},
    "drop-ins": {
        CONFIG: "data-dir: /old",
        f"{CONFIG}.d/10-disk.YML": SETTINGS,
        f"{CONFIG}.d/20-pods.yaml": "kubelet-arg+: [max-pods=200]",
        f"{CONFIG}.d/30-empty.yaml": "",
        f"{CONFIG}.d/40-off.yaml.bak": "data-dir: /old",
    },
    "command line of a named service": {
        f"{UNITS}/k3s-edge.service": service(f"k3s agent {OPTIONS}"),
        f"{UNITS}/k3s-backup.service": service("k3s etcd-snapshot save -d /old"),
    },
    "unit's drop-in": {
        "/usr/lib/systemd/system/k3s.service": service("k3s server -d /old"),
        f"{UNITS}/k3s.service.d/a.conf": f"[Service]\nExecStart=\nExecStart=k3s server {OPTIONS}",
    },
    "environment": {
        f"{UNITS}/k3s.service": service("k3s server", "Environment=K3S_CONFIG_FILE=/k.yaml"),
        f"{UNITS}/k3s.service.env": "K3S_DATA_DIR='/mnt/data'\n",
        "/k.yaml": "kubelet-arg: root-dir=/mnt/kubelet",
        CONFIG: "data-dir: /old",
    },
    "enabled service beside an old one": {
        f"{UNITS}/k3s-agent.service": service("k3s agent -d /old"),
        f"{UNITS}/k3s.service": service(f"k3s server {OPTIONS}"),
        f"{UNITS}/multi-user.target.wants/k3s.service": "",
    },
}


@pytest.mark.parametrize("way", WAYS)
def test_moved_folders_of_k3s_are_found(tmp_path: Path, way: str) -> None:
    assert read(tmp_path, WAYS[way]) == MOVED


def test_moved_folders_of_rke2_are_found(tmp_path: Path) -> None:
    files = {
        "/usr/local/lib/systemd/system/rke2-server.service": service("rke2 server"),
        "/etc/rancher/rke2/config.yaml": SETTINGS,
    }
    assert read(tmp_path, files) == KubeletFolders(rke2="/mnt/data", root="/mnt/kubelet")


def test_options_of_kubeadms_kubelet_are_found(tmp_path: Path) -> None:
    files = {
        "/lib/systemd/system/kubelet.service": service("kubelet"),
        "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf": (
            '[Service]\nEnvironment="OWN=--v=2 --kubeconfig=/opt/k.conf"\n'
            "EnvironmentFile=-/etc/default/kubelet\nExecStart=\nExecStart=kubelet $OWN $EXTRA"
        ),
        "/etc/default/kubelet": "EXTRA=--v=3 --root-dir /mnt/kubelet",
    }
    assert read(tmp_path, files) == KubeletFolders(root="/mnt/kubelet", kubeconfig="/opt/k.conf")


def test_setting_that_waits_for_a_restart_changes_no_folder(tmp_path: Path) -> None:
    found = read(tmp_path, {CONFIG: SETTINGS.replace("/mnt", "/new")})
    assert found == replace(USUAL_FOLDERS, unusable=("/new/data",))


@pytest.mark.parametrize(
    "text", ["", "data-dir: {a: b}", 'kubelet-arg: "root-dir=/\\0"', f"---\n---\n{SETTINGS}"]
)
def test_useless_file_leaves_the_usual_folders(tmp_path: Path, text: str) -> None:
    assert read(tmp_path, {CONFIG: text}) == USUAL_FOLDERS


SAVED = {
    "closing marker": f"---\n{SETTINGS}---\n".encode(),
    "end marker": f"%YAML 1.1\n---\n{SETTINGS}...\nnotes".encode(),
    "second document": f"{SETTINGS}---\ndata-dir: /old\n".encode(),
    "garbage in a second document": f"{SETTINGS}---\n\t[ '@".encode() + b"\xff",
    "windows": f"---\n{SETTINGS}---\n".replace("\n", "\r\n").encode("utf-8-sig"),
    "powershell": SETTINGS.replace("\n", "\r\n").encode("utf-16"),
    "values that go takes": f"a: 2024-13-45\nb: =\nc: !x y\ne: !x [!x {{}}]\n{SETTINGS}".encode(),
    "merge key": b"a: &a {data-dir: /mnt/data}\n<<: *a\nkubelet-arg: root-dir=/mnt/kubelet",
    "appended twice": f"{SETTINGS}kubelet-arg+: [v=2]\n".replace("arg:", "arg+:").encode(),
}


@pytest.mark.parametrize("path", [CONFIG, f"{CONFIG}.d/disk.yaml"])
@pytest.mark.parametrize("form", SAVED)
def test_file_is_read_as_k3s_reads_it(tmp_path: Path, path: str, form: str) -> None:
    write(tmp_path, path, SAVED[form])
    assert read(tmp_path, {}) == MOVED


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("\tdata-dir: /mnt/data", "is not YAML: line 1 has a tab; write plain spaces"),
        ("- data-dir", "is not a table of keys"),
        ("#" * 300_000, "cannot be read: File too large"),
    ],
    ids=["tab", "list", "large"],
)
def test_file_that_is_not_read_is_named_with_the_cause(
    tmp_path: Path, text: str, why: str
) -> None:
    assert read(tmp_path, {CONFIG: text}) == replace(USUAL_FOLDERS, unread=(f"{CONFIG} {why}",))
