"""The kubelet's credential: found, read, trusted only where nobody else could have written it."""

import os
import stat
import time
from pathlib import Path, PurePosixPath
from typing import Any

import pytest

from tests.fakes import kubelet
from tests.fakes.folder import write
from tests.fakes.pki import PKI
from trialboot.cluster.kubeconfig import Kubeconfig, parse_kubeconfig
from trialboot.cluster.kubelet_credential import (
    find_kubeconfig,
    is_credential_rotated,
    list_known_paths,
    read_credential,
)
from trialboot.core.errors import ClusterError
from trialboot.host.host import Host

BASE = PurePosixPath("/etc/kubernetes")
CLUSTER = {"server": "https://10.0.0.1:6443", "certificate-authority": "pki/ca.crt"}
PLUGIN = "client.authentication.k8s.io/v1"
USER = {"client-certificate": "/var/lib/kubelet/client.pem", "client-key": "client.key"}


@pytest.fixture
def bare(tmp_path: Path) -> Host:
    return Host(root=tmp_path)


def test_configured_kubeconfig_path_overrides_default_locations(bare: Host) -> None:
    kubelet.write(bare, cluster=CLUSTER)
    kubelet.write(bare, cluster=CLUSTER, path="/opt/my.conf")
    assert find_kubeconfig(bare, "/opt/my.conf") == PurePosixPath("/opt/my.conf")


@pytest.mark.parametrize("path", list_known_paths())
def test_kubeconfig_is_found_at_each_default_location(bare: Host, path: str) -> None:
    kubelet.write(bare, cluster=CLUSTER, path=path)
    assert find_kubeconfig(bare) == PurePosixPath(path)


def test_symlink_to_same_kubeconfig_is_not_ambiguous(bare: Host) -> None:
    kubelet.write(bare, cluster=CLUSTER)
    other = bare.path("/var/lib/kubelet/kubeconfig")
    other.parent.mkdir(parents=True)
    other.symlink_to(bare.path(kubelet.KUBECONFIG))
    assert find_kubeconfig(bare) == PurePosixPath(kubelet.KUBECONFIG)


def test_kubeletconfiguration_file_is_not_mistaken_for_kubeconfig(bare: Host) -> None:
    """OpenShift has them where kubeadm has the kubeconfig."""
    kubelet.write(bare, cluster=CLUSTER, path="/var/lib/kubelet/kubeconfig")
    write(bare.root, kubelet.KUBECONFIG, "kind: KubeletConfiguration\n")
    assert find_kubeconfig(bare) == PurePosixPath("/var/lib/kubelet/kubeconfig")
    path = find_kubeconfig(bare, kubelet.KUBECONFIG)
    with pytest.raises(
        ClusterError, match=r"kubelet\.conf: this is a KubeletConfig.*--kubeconfig"
    ):
        read_credential(bare, path)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("ending", ["", "---\r\n", "...\r\n", "---\r\nkind: [Other"])
def test_kubeconfig_is_read_as_the_kubelet_reads_it(
    host: Host, encoding: str, ending: str
) -> None:
    path = PurePosixPath(kubelet.KUBECONFIG)
    clean = read_credential(host, path).kubeconfig
    text = f"---\r\n{host.read_text(str(path))}\r\n{ending}"
    host.path(str(path)).write_bytes(text.encode(encoding))
    assert read_credential(host, path).kubeconfig == clean


def test_corrupt_kubeconfig_is_reported_and_not_skipped(bare: Host) -> None:
    kubelet.write(bare, cluster=CLUSTER)
    bare.path(kubelet.KUBECONFIG).write_text("a: [")
    with pytest.raises(ClusterError, match=r"^/etc/kubernetes/kubelet\.conf: .* is not YAML"):
        read_credential(bare, find_kubeconfig(bare))


def test_k0s_direct_kubeconfig_is_preferred_over_regular_kubeconfig(bare: Host) -> None:
    kubelet.write(bare, cluster=CLUSTER, path="/var/lib/k0s/kubelet.conf")
    kubelet.write(bare, cluster=CLUSTER, path="/run/k0s/kubelet-direct.conf")
    assert find_kubeconfig(bare) == PurePosixPath("/run/k0s/kubelet-direct.conf")


@pytest.fixture
def microk8s(bare: Host) -> Host:
    """A host as MicroK8s leaves it: its group may write the folder of the credentials."""
    path = "/var/snap/microk8s/current/credentials/kubelet.config"
    kubelet.write(bare, cluster=CLUSTER, path=path)
    current = bare.path("/var/snap/microk8s/current")
    current.rename(current.with_name("8200"))
    current.symlink_to("8200")
    bare.path("/etc").mkdir()
    bare.path("/etc/group").write_text("root:x:0:\nbroken\nmicrok8s:x:998:ubuntu\nusers:x:100:\n")
    for part, mode in ((bare.path(path), 0o660), (bare.path(path).parent, 0o770)):
        os.chown(part, 0, 998)
        part.chmod(mode)
    return bare


@pytest.mark.skipif(os.getuid() != 0, reason="only root can give a file to a group")
@pytest.mark.parametrize("group", ["microk8s", "snap_microk8s"])
def test_credentials_writable_by_microk8s_group_are_trusted(microk8s: Host, group: str) -> None:
    groups = microk8s.path("/etc/group")
    groups.write_text(groups.read_text().replace("microk8s", group))
    found = find_kubeconfig(microk8s)
    assert found == PurePosixPath("/var/snap/microk8s/current/credentials/kubelet.config")


@pytest.mark.skipif(os.getuid() != 0, reason="only root can give a file to a group")
@pytest.mark.parametrize("change", ["group", "mode", "place", "plugin"])
def test_microk8s_kubeconfig_is_untrusted_if_its_setup_is_not_standard(
    microk8s: Host, change: str
) -> None:
    path = PurePosixPath("/var/snap/microk8s/current/credentials/kubelet.config")
    file = microk8s.path(str(path))
    if change == "group":
        os.chown(file, 0, 100)
    elif change == "mode":
        file.chmod(0o666)
    elif change == "place":
        path = PurePosixPath("/var/snap/other/kubelet.config")
        microk8s.path("/var/snap/other").mkdir()
        file.rename(microk8s.path(str(path)))
    else:
        file.write_text(kubelet.kubeconfig(CLUSTER, with_program()))
    with pytest.raises(ClusterError, match="not trusted"):
        read_credential(microk8s, path)


def test_multiple_kubeconfigs_raise_error_that_names_the_setting(bare: Host) -> None:
    kubelet.write(bare, cluster=CLUSTER)
    kubelet.write(bare, cluster=CLUSTER, path="/var/lib/k0s/kubelet.conf")
    with pytest.raises(ClusterError, match=r"kubelet\.conf, /var/lib/k0s.*`kubeconfig`"):
        find_kubeconfig(bare)


def test_error_lists_searched_paths_if_no_kubeconfig_is_found(bare: Host) -> None:
    with pytest.raises(ClusterError, match=r"no kubelet credential found: set .* /etc/kuber"):
        find_kubeconfig(bare)


@pytest.mark.parametrize("configured", ["/nowhere.conf", "relative.conf", "/etc"])
def test_configured_kubeconfig_must_be_absolute_path_of_existing_file(
    bare: Host, configured: str
) -> None:
    bare.path("/etc").mkdir()
    with pytest.raises(ClusterError, match=configured):
        find_kubeconfig(bare, configured)


@pytest.mark.parametrize(
    "place", [kubelet.KUBECONFIG, "/etc/kubernetes", "/var/lib/kubelet/pki/client.key"]
)
def test_world_writable_credential_is_not_trusted(host: Host, place: str) -> None:
    path = host.path(place)
    path.chmod(path.stat().st_mode | stat.S_IWOTH)
    with pytest.raises(ClusterError, match=r"not trusted.*somebody other than root"):
        read_credential(host, PurePosixPath(kubelet.KUBECONFIG))


def test_relative_paths_resolve_against_kubeconfig_directory() -> None:
    read = parse_kubeconfig(kubelet.kubeconfig(CLUSTER, USER), BASE)
    assert read.server == "https://10.0.0.1:6443"
    assert read.files() == (
        PurePosixPath("/etc/kubernetes/pki/ca.crt"),
        PurePosixPath("/var/lib/kubelet/client.pem"),
        PurePosixPath("/etc/kubernetes/client.key"),
    )


def test_inline_certificates_take_precedence_over_certificate_files() -> None:
    data = "UEVN\n"  # PEM, with an end of line as «base64» writes it
    cluster = CLUSTER | {"certificate-authority-data": data, "tls-server-name": "kubernetes"}
    user = USER | {"client-certificate-data": data, "client-key-data": data}
    read = parse_kubeconfig(kubelet.kubeconfig(cluster, user), BASE)
    assert (read.ca, read.certificate, read.key) == (b"PEM", b"PEM", b"PEM")
    assert read.tls_server_name == "kubernetes"


def test_token_and_token_file_are_parsed_from_kubeconfig() -> None:
    user = {"token": "t", "tokenFile": "token"}
    read = parse_kubeconfig(kubelet.kubeconfig(CLUSTER, user), BASE)
    assert (read.token, read.token_file) == ("t", BASE / "token")


def with_program(**change: Any) -> dict[str, Any]:
    return {"exec": {"apiVersion": PLUGIN, "command": "aws", **change}}


@pytest.mark.parametrize(
    ("cluster", "user", "told"),
    [
        ({}, {"exec": {"command": "aws"}}, "has no apiVersion"),
        ({}, {"auth-provider": {"name": "gcp"}}, "auth-provider"),
        ({"insecure-skip-tls-verify": True}, USER, "insecure-skip-tls-verify"),
        ({"proxy-url": "http://proxy"}, USER, "proxy-url"),
        ({"server": "http://10.0.0.1"}, USER, "not an https address"),
        ({"certificate-authority": ""}, USER, "no certificate authority"),
        ({"certificate-authority-data": "%%"}, USER, "not base64"),
        ({"server": 6443}, USER, "server is not text"),
        ({"certificate-authority-data": 1}, USER, "authority-data is not text"),
        ({"certificate-authority": "a\0b"}, USER, "authority holds characters that cannot"),
        ({"certificate-authority": "a\ud800"}, USER, "holds characters that cannot|is not YAML"),
        ({"tls-server-name": "a..b"}, USER, r"tls-server-name is not the name of a host: a\.\.b"),
        ({}, {"exec": ["aws"]}, "exec is not a table"),
        ({}, {}, "neither client certificate nor token"),
        ({}, {"client-key": "k"}, "one half"),
        ({}, with_program(apiVersion="v1"), "other than client.authentication.k8s.io"),
        ({}, with_program(command=""), "has no command"),
        ({}, with_program(command="a\0b"), "cannot be printed"),
        ({}, with_program(interactiveMode="Always"), "needs an interactive terminal"),
        ({}, with_program(args="eks"), "args that are not a list"),
        ({}, with_program(args=[1]), "value in args that is not a string"),
        ({}, with_program(args=["a\0b"]), "value in args that is not a string"),
        ({}, with_program(args=["\ud800"]), "value in args that is not a string|is not YAML"),
        ({}, with_program(env=["A=b"]), "env is not a table"),
        ({}, with_program(env=[{"name": "A=B", "value": "c"}]), "variable named 'A=B'"),
        ({}, with_program(env=[{"name": "A", "value": 1}]), "value in env that is not a string"),
    ],
)
def test_unsupported_or_invalid_kubeconfig_field_is_rejected(
    cluster: dict[str, Any], user: dict[str, Any], told: str
) -> None:
    with pytest.raises(ClusterError, match=told):
        parse_kubeconfig(kubelet.kubeconfig(CLUSTER | cluster, user), BASE)


@pytest.mark.parametrize(
    "address",
    [
        "https://",
        "https://[",
        "https://[::1",
        "https://a:0",
        "https://a:99999",
        "https://a:b",
        "https://a..b",
        f"https://{'a' * 64}",
        f"https://{'a.' * 127}b",
        "https://a b",
        "https://a/b c",
        "https://ä.example",
        "https://a/?b",
        "https://a/#b",
        "https://me@a",
        "https://-a",
        "http://a",
        "a:6443",
    ],
)
def test_invalid_server_url_is_reported_with_file_name(bare: Host, address: str) -> None:
    kubelet.write(bare, cluster=CLUSTER | {"server": address})
    with pytest.raises(ClusterError) as caught:
        read_credential(bare, PurePosixPath(kubelet.KUBECONFIG))
    shown = {"https://a:b": "https://***", "https://me@a": "https://***@a"}.get(address, address)
    assert str(caught.value) == (
        f"{kubelet.KUBECONFIG}: the kubeconfig's server is not an https address: {shown[:100]}"
    )


@pytest.mark.parametrize(
    "server",
    [
        "https://a",
        "https://10.0.0.1:6443",
        "https://[fd00::1]:6443",
        "https://[fe80::1%25eth0]:6443",
        "https://0123ABC.gr7.eu-west-1.eks.amazonaws.com",
        "https://api.example./k8s/clusters/c-m-1",
    ],
)
def test_valid_server_url_is_accepted_unchanged(server: str) -> None:
    read = parse_kubeconfig(kubelet.kubeconfig(CLUSTER | {"server": server}, USER), BASE)
    assert read.server == server


def test_oversized_kubeconfig_is_rejected_before_parsing(host: Host) -> None:
    host.path(kubelet.KUBECONFIG).write_text("[" * 300_000)
    began = time.monotonic()
    with pytest.raises(ClusterError, match="larger than 262144 bytes"):
        read_credential(host, PurePosixPath(kubelet.KUBECONFIG))
    assert time.monotonic() - began < 5


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("a: [", "not YAML"),
        ("just words", "not a table"),
        ("", "the kubeconfig is empty$"),
        ("# nothing yet\n", "the kubeconfig is empty$"),
        ("kind: Config\nusers:\n\t- name: a\n", "line 3 has a tab; write plain spaces$"),
        ("kind: Config\r\nusers:\r\n\t- name: a\r\n", "line 3 has a tab"),
        ("apiVersion: v1\nkind:\xa0Config\nusers: []\n", "line 2 has a no-break space"),
        ("apiVersion:\xa0v1\nkind: Config\n", "line 1 has a no-break space"),
        ("kind: Config\n  users: []\n", "line 2, column 8: mapping values are not allowed"),
        ("kind: \0", "not YAML: unacceptable character"),
        ("kind: Config", "no current-context"),
        ("current-context: x", "no context named 'x'"),
        ("{current-context: x, contexts: [{name: x, context: [1]}]}", "context x is not a table"),
    ],
)
def test_malformed_kubeconfig_raises_cluster_error(text: str, told: str) -> None:
    with pytest.raises(ClusterError, match=told):
        parse_kubeconfig(text, BASE)


@pytest.mark.parametrize("value", ["SECRET\n\t: : bad", "SECRET: x", "!SECRET x", "*SECRET"])
def test_yaml_error_does_not_leak_client_key(value: str) -> None:
    with pytest.raises(ClusterError) as caught:
        parse_kubeconfig(f"client-key-data: {value}", BASE)
    assert "SECRET" not in str(caught.value)


def test_certificate_rotation_is_detected(host: Host, keys: Any) -> None:
    credential = read_credential(host, PurePosixPath(kubelet.KUBECONFIG))
    assert not is_credential_rotated(host, credential)
    kubelet.rotate(host, keys, name="brief")
    assert is_credential_rotated(host, credential)


def test_deleted_key_file_counts_as_rotation(host: Host) -> None:
    credential = read_credential(host, PurePosixPath(kubelet.KUBECONFIG))
    host.path("/var/lib/kubelet/pki/client.key").unlink()
    assert is_credential_rotated(host, credential)


def test_missing_certificate_is_reported_with_its_path(host: Host) -> None:
    host.path("/var/lib/kubelet/pki/client.crt").unlink()
    with pytest.raises(ClusterError, match=r"/var/lib/kubelet/pki/client\.crt cannot be read"):
        read_credential(host, PurePosixPath(kubelet.KUBECONFIG))


# --- the certificate that the kubelet renews ----------------------------------------------------

CURRENT = "/var/lib/kubelet/pki/kubelet-client-current.pem"


def with_inline_pair(host: Host, keys: PKI, name: str, current: str = "") -> Kubeconfig:
    """Give the credential of a kubeconfig that holds one pair, while the kubelet has another."""
    certificate, key = map(kubelet.inline, keys.pair(name))
    user = {"client-certificate-data": certificate, "client-key-data": key}
    kubelet.write(host, cluster=CLUSTER, user=user)
    write(host.root, "/etc/kubernetes/pki/ca.crt", keys.ca.read_bytes())
    if current:
        write(host.root, CURRENT, b"".join(part.read_bytes() for part in keys.pair(current)))
    return read_credential(host, PurePosixPath(kubelet.KUBECONFIG)).kubeconfig


def test_renewed_kubelet_certificate_replaces_inline_certificate(bare: Host, keys: PKI) -> None:
    found = with_inline_pair(bare, keys, "brief", "client")
    assert (found.certificate, found.key) == (PurePosixPath(CURRENT),) * 2
    assert not is_credential_rotated(
        bare, read_credential(bare, PurePosixPath(kubelet.KUBECONFIG))
    )


@pytest.mark.parametrize(
    ("named", "current"), [("client", "brief"), ("brief", ""), ("brief", "ghost")]
)
def test_kubelet_certificate_is_ignored_if_older_missing_or_for_other_node(
    bare: Host, keys: PKI, named: str, current: str
) -> None:
    found = with_inline_pair(bare, keys, named, current)
    assert found.certificate == keys.pair(named)[0].read_bytes()


def test_world_writable_renewed_certificate_is_ignored(bare: Host, keys: PKI) -> None:
    with_inline_pair(bare, keys, "brief", "client")
    bare.path(CURRENT).chmod(0o666)
    found = read_credential(bare, PurePosixPath(kubelet.KUBECONFIG)).kubeconfig
    assert found.certificate == keys.pair("brief")[0].read_bytes()
