"""Which CNI configuration the container runtime uses."""

import hashlib
import json
import os
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.readers.cni.samples import CALICO
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import CniConfiguration
from trialboot.host.host import Host
from trialboot.readers.cni.configuration import parse_cni_configuration, read_cni_configuration

SINGLE = b'{"cniVersion": "0.3.1", "name": "cilium", "type": "cilium-cni"}'
FOLDER = "/etc/cni/net.d"
K3S = "/var/lib/rancher/k3s/agent/etc/cni/net.d"


def read(root: Path) -> CniConfiguration | Unknown | None:
    return read_cni_configuration(Host(root=root))


def why(root: Path) -> str:
    return read(root).why


def test_missing_cni_folder_yields_no_configuration(tmp_path: Path) -> None:
    assert read(tmp_path) is None


def test_folder_with_only_unrelated_files_yields_no_configuration(tmp_path: Path) -> None:
    write(tmp_path, f"{FOLDER}/05-cilium.conflist.cilium_bak", SINGLE)
    write(tmp_path, f"{FOLDER}/calico-kubeconfig", b"")
    (tmp_path / "etc/cni/net.d/01-folder.conf").mkdir()
    assert read(tmp_path) is None


def test_alphabetically_first_cni_config_file_is_used(tmp_path: Path) -> None:
    write(tmp_path, f"{FOLDER}/87-podman-bridge.conflist", SINGLE)
    write(tmp_path, f"{FOLDER}/10-calico.conflist", CALICO)
    assert read(tmp_path) == CniConfiguration(
        path=f"{FOLDER}/10-calico.conflist",
        plugins=("calico", "portmap"),
        digest=hashlib.sha256(CALICO).hexdigest(),
    )


def test_single_plugin_conf_file_is_parsed(tmp_path: Path) -> None:
    write(tmp_path, f"{FOLDER}/05-cilium.conf", SINGLE)
    assert read(tmp_path).plugins == ("cilium-cni",)


@pytest.mark.parametrize("folder", [K3S, "/var/snap/microk8s/current/args/cni-network"])
def test_k3s_and_microk8s_folders_take_precedence_over_etc_cni(
    tmp_path: Path, folder: str
) -> None:
    write(tmp_path, f"{FOLDER}/00-podman.conflist", SINGLE)
    write(tmp_path, f"{folder}/10-flannel.conflist", CALICO)
    assert read(tmp_path).path == f"{folder}/10-flannel.conflist"


@pytest.mark.parametrize(
    ("settings", "used"), [(f'conf_dir = "{K3S}"\n', K3S), ("version = 3\n", FOLDER)]
)
def test_k3s_cni_folder_is_used_only_if_set_in_containerd_config(
    tmp_path: Path, settings: str, used: str
) -> None:
    write(tmp_path, "/var/lib/rancher/k3s/agent/etc/containerd/config.toml", settings)
    for folder in (K3S, FOLDER):
        write(tmp_path, f"{folder}/10-first.conf", SINGLE)
    assert read(tmp_path).path == f"{used}/10-first.conf"


def test_k3s_cni_folder_follows_its_data_dir(tmp_path: Path) -> None:
    write(tmp_path, "/etc/rancher/k3s/config.yaml", "data-dir: /mnt")
    for folder in (K3S, "/mnt/agent/etc/cni/net.d"):
        write(tmp_path, f"{folder}/10-first.conf", SINGLE)
    assert read(tmp_path).path == "/mnt/agent/etc/cni/net.d/10-first.conf"
    write(tmp_path, "/mnt/agent/etc/containerd/config.toml", "version = 3")
    assert read(tmp_path) is None


def test_empty_k3s_folder_is_skipped(tmp_path: Path) -> None:
    (tmp_path / K3S.lstrip("/")).mkdir(parents=True)
    write(tmp_path, f"{FOLDER}/05-cilium.conf", SINGLE)
    assert isinstance(read(tmp_path), CniConfiguration)


@pytest.mark.parametrize(
    ("content", "why_not"),
    [
        (b"{", "it is not JSON: "),
        (b"[" * 100_000, "it is not JSON: "),
        (b"\xff\xfe\xff", "it is not JSON: "),
        (b"[]", "it is not a CNI configuration"),
        (b"7", "it is not a CNI configuration"),
        (b'{"plugins": [{"kind": "calico"}]}', "it is not a CNI configuration"),
        (b'{"plugins": [{"type": ["calico"]}]}', "it is not a CNI configuration"),
        (b'{"plugins": []}', "it names no plugin"),
    ],
)
def test_invalid_first_file_makes_configuration_unknown(
    tmp_path: Path, content: bytes, why_not: str
) -> None:
    write(tmp_path, f"{FOLDER}/00-bad.conflist", content)
    write(tmp_path, f"{FOLDER}/10-calico.conflist", CALICO)
    assert why(tmp_path).startswith(f"{FOLDER}/00-bad.conflist: {why_not}")


@pytest.mark.parametrize("socket", ["/run/crio/crio.sock", "/run/cri-dockerd.sock"])
def test_invalid_files_are_skipped_under_crio_and_cri_dockerd(tmp_path: Path, socket: str) -> None:
    write(tmp_path, f"{FOLDER}/00-bad.conflist", b"{")
    write(tmp_path, f"{FOLDER}/01-empty.conflist", b'{"name": "a", "plugins": []}')
    write(tmp_path, f"{FOLDER}/02-list.conf", CALICO)
    (tmp_path / "etc/cni/net.d/03-gone.conf").symlink_to("nowhere")
    assert why(tmp_path).startswith(f"{FOLDER}/00-bad.conflist: ")
    write(tmp_path, socket, b"")
    assert why(tmp_path).startswith(f"{FOLDER}/00-bad.conflist: ")
    write(tmp_path, f"{FOLDER}/10-calico.conflist", CALICO)
    write(tmp_path, f"{FOLDER}/20-cilium.conf", SINGLE)
    found = read(tmp_path)
    assert (found.path, found.plugins) == (f"{FOLDER}/10-calico.conflist", ("calico", "portmap"))


def test_oversized_file_makes_configuration_unknown(tmp_path: Path) -> None:
    write(tmp_path, f"{FOLDER}/00-bad.conf", b"")
    os.truncate(tmp_path / "etc/cni/net.d/00-bad.conf", 1 << 40)
    assert why(tmp_path) == f"{FOLDER}/00-bad.conf: File too large"


def test_fifo_is_rejected_without_blocking(tmp_path: Path) -> None:
    write(tmp_path, f"{FOLDER}/kubeconfig", b"")
    os.mkfifo(tmp_path / "etc/cni/net.d/00-pipe.conf")
    assert why(tmp_path) == f"{FOLDER}/00-pipe.conf: it is not a regular file"


def test_dangling_symlink_makes_configuration_unknown(tmp_path: Path) -> None:
    write(tmp_path, f"{FOLDER}/kubeconfig", b"")
    (tmp_path / "etc/cni/net.d/00-a.conf").symlink_to("nowhere")
    assert why(tmp_path) == f"{FOLDER}/00-a.conf: No such file or directory"


def multus(root: Path, name: str = f"{FOLDER}/00-multus.conf", **options: object) -> None:
    content = {"name": "multus-cni-network", "type": "multus", **options}
    write(root, name, json.dumps(content).encode())


def plugins(root: Path) -> tuple[str, ...]:
    return read(root).plugins


@pytest.mark.parametrize(
    ("delegates", "types"),
    [
        ([{"type": "weave-net"}, {"type": "macvlan"}], ("weave-net", "macvlan")),
        ([json.loads(CALICO), {"type": "portmap"}], ("calico", "portmap")),
        ([{"type": "multus"}, {"type": "bridge"}], ("bridge",)),
        ([7, "type", None, {"plugins": 7}, {"type": ""}, {}, {"type": "ptp"}], ("ptp",)),
        ({"type": "ptp"}, ()),
        (None, ()),
    ],
)
def test_multus_delegates_are_listed_after_multus(
    tmp_path: Path, delegates: object, types: tuple[str, ...]
) -> None:
    multus(tmp_path, delegates=delegates)
    assert plugins(tmp_path) == ("multus", *types)


def test_trailing_space_in_multus_type_is_ignored(tmp_path: Path) -> None:
    multus(tmp_path, type="multus ", delegates=[{"type": "calico"}])
    assert plugins(tmp_path) == ("multus", "calico")


def test_delegates_are_ignored_for_plugins_other_than_multus(tmp_path: Path) -> None:
    content = b'{"type": "bridge", "delegates": [{"type": "calico"}], "clusterNetwork": "k8s"}'
    write(tmp_path, f"{FOLDER}/00-bridge.conf", content)
    write(tmp_path, f"{FOLDER}/10-calico.conflist", CALICO)
    assert plugins(tmp_path) == ("bridge",)


@pytest.mark.parametrize(
    ("network", "place"),
    [
        (f"{FOLDER}/10-calico.conflist", f"{FOLDER}/10-calico.conflist"),
        ("/srv/cni/10-calico.conflist", "/srv/cni/10-calico.conflist"),
        ("/srv/cni", "/srv/cni/10-calico.conflist"),
        # As a daemon in a pod writes them, and as OpenShift has them.
        (f"/host{FOLDER}/10-calico.conflist", f"{FOLDER}/10-calico.conflist"),
        ("/host/run/multus/cni/net.d/a.conflist", "/run/multus/cni/net.d/a.conflist"),
        ("k8s", f"{FOLDER}/10-calico.conflist"),
        ("k8s", "/etc/cni/multus/net.d/10-calico.conflist"),
    ],
)
def test_multus_cluster_network_is_resolved_by_path_or_name(
    tmp_path: Path, network: str, place: str
) -> None:
    write(tmp_path, f"{FOLDER}/05-broken.conflist", b"{")
    write(tmp_path, f"{FOLDER}/07-other.conf", SINGLE)
    write(tmp_path, place, CALICO)
    # Its own list of delegates is not used then.
    multus(tmp_path, type="multus-shim", clusterNetwork=network, delegates=[{"type": "ptp"}])
    assert plugins(tmp_path) == ("multus-shim", "calico", "portmap")


def test_multus_path_inside_container_is_mapped_to_k3s_folder_on_host(tmp_path: Path) -> None:
    write(tmp_path, f"{K3S}/10-flannel.conflist", CALICO)
    multus(tmp_path, f"{K3S}/00-multus.conf", clusterNetwork=f"/host{FOLDER}/10-flannel.conflist")
    assert plugins(tmp_path) == ("multus", "calico", "portmap")


def test_multus_conf_dir_is_searched_for_network_name(tmp_path: Path) -> None:
    write(tmp_path, "/srv/cni/10-calico.conflist", CALICO)
    multus(tmp_path, clusterNetwork="k8s", confDir="/srv/cni")
    assert plugins(tmp_path) == ("multus", "calico", "portmap")


@pytest.mark.parametrize(
    "network",
    ["a-network-attachment", "multus-cni-network", f"{FOLDER}/00-multus.conf", "/", "/nowhere",
     "/a\0b", "\ud800/", "a/" * 9_000, 7, ["k8s"]],
)  # fmt: skip
def test_unresolvable_multus_cluster_network_is_omitted(tmp_path: Path, network: object) -> None:
    write(tmp_path, f"{FOLDER}/10-calico.conflist", CALICO)
    multus(tmp_path, clusterNetwork=network, confDir="/a\0b")
    assert plugins(tmp_path) == ("multus",)


def test_config_hash_changes_when_file_that_multus_refers_to_changes(tmp_path: Path) -> None:
    multus(tmp_path, clusterNetwork="k8s")
    digests = []
    for more in (b"", b" ", b""):
        write(tmp_path, f"{FOLDER}/10-calico.conflist", CALICO + more)
        found = read(tmp_path)
        assert isinstance(found, CniConfiguration)
        digests.append(found.digest)
    assert digests[0] == digests[2] != digests[1]


def test_control_characters_in_plugin_and_file_names_are_sanitized() -> None:
    assert parse_cni_configuration("a.conf", b'{"type": "a\\u001bb"}').plugins == ("a b",)
    assert parse_cni_configuration("\x1b.conf", b"7").why == ".conf: it is not a CNI configuration"
