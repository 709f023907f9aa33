"""A credential that a program issues, as on EKS (a token) and GKE (a client certificate)."""

import json
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from tests.fakes import kubelet
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import Clock, folder_host, write
from trialboot.cluster.api import ApiClient
from trialboot.cluster.credential_plugin import KEPT
from trialboot.core.errors import ClusterAwayError, ClusterError
from trialboot.host.host import Host
from trialboot.host.run_programs import ProgramResult, run_program_with_limits

NODE = "/api/v1/nodes/node-a"
KUBELET = "system:node:node-a"
BETA = "client.authentication.k8s.io/v1beta1"
AWS = "/usr/local/bin/aws"
GKE = "/home/kubernetes/bin/gke-exec-auth-plugin"
CACHE = "/var/lib/kubelet/pki"
BLUE = ["eks", "get-token", "--cluster-name", "blue"]
SECRET = "k8s-aws-v1.c2VjcmV0"  # noqa: S105  opens only the fake API server

# Answers as «aws eks get-token» does, with the token and the end that lie beside it.
AWS_SCRIPT = """#!/bin/sh
here=${0%/*}
echo run >>"$here/runs"
env >"$here/environment"
cat >"$here/input"
test "$*" = "eks get-token --cluster-name blue" || { echo "unknown options: $*" >&2; exit 252; }
printf '{"kind": "ExecCredential", "apiVersion": "client.authentication.k8s.io/v1beta1", '
printf '"spec": {}, "status": {%s"token": "%s"}}\\n' "$(cat "$here/end")" "$(cat "$here/token")"
echo "a warning that is no part of the answer" >&2
"""
# Answers as GKE's plugin does, with the pair from its cache.
GKE_SCRIPT = """#!/bin/sh
pem() { awk '{printf "%s\\\\n", $0}' "$2/$1"; }
printf '{"kind":"ExecCredential","apiVersion":"client.authentication.k8s.io/v1beta1","spec":{},'
printf '"status":{"expirationTimestamp":"2026-01-01T13:00:00Z",'
printf '"clientCertificateData":"%s",' "$(pem client.crt "$2")"
printf '"clientKeyData":"%s"}}' "$(pem client.key "$2")"
"""


class Systemd:
    """The bus as far as the kubelet's environment is asked for."""

    def __init__(self, environment: tuple[str, ...] = (), files: tuple[str, ...] = ()) -> None:
        self.service = {
            "Environment": environment,
            "EnvironmentFiles": tuple((file, False) for file in files),
        }

    def __call__(self, _name: str, path: str, _interface: str, member: str, *words: str) -> Any:
        if member == "LoadUnit":
            return f"/unit/{words[0]}"
        if member == "GetAll":
            return self.service if path == "/unit/kubelet.service" else {}
        return ("LANG=C.UTF-8", "HTTPS_PROXY=of-all")


def install(host: Host, path: str, script: str) -> Path:
    file = write(host.root, path, script)
    file.chmod(0o755)
    return file


def name_plugin(host: Host, server: ApiServer, **stanza: Any) -> None:
    cluster = {"server": server.url, "certificate-authority": f"{CACHE}/ca.crt"}
    kubelet.write(host, cluster=cluster, user={"exec": {"apiVersion": BETA, **stanza}})


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def node(host: Host, clock: Clock) -> Host:
    """The host of the other tests, with programs, a bus and a clock that stands still."""
    return folder_host(host.root, run_check=run_program_with_limits, call=Systemd(), now=clock.now)


@pytest.fixture
def eks(node: Host, server: ApiServer) -> Host:
    install(node, AWS, AWS_SCRIPT)
    answer(node, SECRET, end="2026-01-01T12:14:00Z")
    name_plugin(node, server, command="aws", args=BLUE)
    server.tokens = {SECRET: KUBELET}
    return node


def answer(host: Host, token: str, *, end: str = "") -> None:
    folder = host.path(AWS).parent
    (folder / "token").write_text(token)
    (folder / "end").write_text(f'"expirationTimestamp": "{end}", ' if end else "")


def runs(host: Host) -> int:
    return len(host.path(AWS).with_name("runs").read_text().splitlines())


def get(host: Host) -> None:
    """Ask as one worker does, which then ends."""
    with ApiClient(host, timeout=5) as api:
        assert api.get(NODE)["kind"] == "Node"


@pytest.mark.parametrize(
    ("end", "seconds"),
    [("2026-01-01T12:14:00Z", 780), ("", 600)],
    ids=["until a minute before its end", "for ten minutes without one"],
)
def test_eks_token_is_cached_across_workers_until_it_expires(
    eks: Host, clock: Clock, end: str, seconds: int
) -> None:
    answer(eks, SECRET, end=end)
    get(eks)
    clock.sleep(seconds - 1)
    get(eks)
    assert runs(eks) == 1
    clock.sleep(1)
    get(eks)
    assert runs(eks) == 2


def test_token_expiring_between_requests_is_renewed(eks: Host, clock: Clock) -> None:
    with ApiClient(eks, timeout=5) as api:
        api.get(NODE)
        clock.sleep(780)
        api.get(NODE)
    assert runs(eks) == 2


def test_http_401_discards_cached_token_and_reruns_plugin(eks: Host, server: ApiServer) -> None:
    get(eks)
    server.tokens = {"second": KUBELET}
    answer(eks, "second", end="2026-01-01T12:14:00Z")
    get(eks)
    assert [request.status for request in server.log] == [200, 401, 200]
    get(eks)
    assert runs(eks) == 2


def test_changed_kubeconfig_does_not_reuse_cached_token(eks: Host, server: ApiServer) -> None:
    get(eks)
    name_plugin(eks, server, command="aws", args=["eks", "get-token", "--cluster-name", "green"])
    with pytest.raises(ClusterAwayError, match=r"ended with 252: unknown options: .* green$"):
        get(eks)


def test_cached_credential_has_mode_600(eks: Host) -> None:
    get(eks)
    assert stat.S_IMODE(eks.path(KEPT).stat().st_mode) == 0o600


def test_plugin_runs_for_each_worker_if_cache_is_unwritable(eks: Host) -> None:
    eks.path(KEPT).mkdir(parents=True)
    get(eks)
    get(eks)
    assert runs(eks) == 2


def test_client_certificate_from_gke_plugin_authenticates(node: Host, server: ApiServer) -> None:
    install(node, GKE, GKE_SCRIPT)
    name_plugin(node, server, command=GKE, args=["--cache-dir", str(node.path(CACHE))])
    with ApiClient(node, timeout=5) as api:
        api.get(NODE)
        assert api.read_client_common_name() == "system:node:node-a"
    assert server.log[-1].user == "system:node:node-a"


def seen_environment(host: Host) -> Mapping[str, str]:
    lines = host.path(AWS).with_name("environment").read_text().splitlines()
    return {name: value for name, _, value in (line.partition("=") for line in lines)}


def test_plugin_receives_kubectl_compatible_exec_info_and_environment(
    eks: Host, server: ApiServer
) -> None:
    name_plugin(
        eks,
        server,
        command="aws",
        args=BLUE,
        env=[{"name": "AWS_PROFILE", "value": "node"}],
        provideClusterInfo=True,
    )
    get(eks)
    seen = seen_environment(eks)
    asked = json.loads(seen["KUBERNETES_EXEC_INFO"])
    authority = kubelet.inline(eks.path(f"{CACHE}/ca.crt"))
    assert asked == {
        "apiVersion": BETA,
        "kind": "ExecCredential",
        "spec": {
            "interactive": False,
            "cluster": {"server": server.url, "certificate-authority-data": authority},
        },
    }
    assert seen["AWS_PROFILE"] == "node"
    assert Path(seen["HOME"]).is_dir()
    assert eks.path(AWS).with_name("input").read_text() == ""


def test_plugin_inherits_environment_of_kubelet_unit(eks: Host, clock: Clock) -> None:
    eks.path("/opt/cloud").mkdir(parents=True)
    eks.path(AWS).parent.rename(eks.path("/opt/cloud/bin"))
    text = "NODEADM_KUBELET_ARGS=--node-ip=10.0.0.1 --v=2\nAWS_PROFILE='hybrid node'\n"
    write(eks.root, "/etc/eks/kubelet/environment", text)
    systemd = Systemd(
        ("PATH=/opt/cloud/bin:/usr/bin:/bin", "HTTPS_PROXY=of-the-kubelet"),
        ("/etc/eks/kubelet/environment", "/etc/sysconfig/missing"),
    )
    host = folder_host(eks.root, run_check=run_program_with_limits, call=systemd, now=clock.now)
    get(host)
    text = host.path("/opt/cloud/bin/environment").read_text()
    assert "\nHTTPS_PROXY=of-the-kubelet\n" in f"\n{text}"
    assert "\nAWS_PROFILE=hybrid node\n" in f"\n{text}"
    assert "\nNODEADM_KUBELET_ARGS=--node-ip=10.0.0.1 --v=2\n" in f"\n{text}"


def test_plugin_runs_when_systemd_is_unavailable(eks: Host, clock: Clock) -> None:
    get(folder_host(eks.root, run_check=run_program_with_limits, now=clock.now))


@pytest.mark.parametrize("place", [AWS, kubelet.KUBECONFIG])
def test_plugin_is_not_run_if_binary_or_kubeconfig_is_world_writable(
    eks: Host, place: str
) -> None:
    path = eks.path(place)
    path.chmod(path.stat().st_mode | stat.S_IWOTH)
    with pytest.raises(ClusterError, match="not trusted"):
        get(eks)
    assert not eks.path(AWS).with_name("runs").exists()


def test_world_writable_environment_file_is_rejected(eks: Host, clock: Clock) -> None:
    file = install(eks, "/etc/default/kubelet", "LD_PRELOAD=/tmp/evil.so\n")
    file.chmod(0o666)
    systemd = Systemd(files=("/etc/default/kubelet",))
    with pytest.raises(ClusterError, match="/etc/default/kubelet is not trusted"):
        get(folder_host(eks.root, run_check=run_program_with_limits, call=systemd, now=clock.now))


def test_failing_plugin_raises_retryable_error_with_last_stderr_line(
    eks: Host,
) -> None:
    script = "#!/bin/sh\necho first >&2; echo 'Unable to locate credentials' >&2; exit 253\n"
    install(eks, AWS, script)
    with pytest.raises(ClusterAwayError) as caught:
        get(eks)
    assert str(caught.value) == (
        f"{AWS}, from which the kubeconfig takes its credential, ended with 253: "
        "Unable to locate credentials"
    )


def test_token_in_a_plugins_error_is_masked(eks: Host) -> None:
    install(eks, AWS, "#!/bin/sh\necho 'k3x9qm.0123456789abcdef has expired' >&2; exit 1\n")
    with pytest.raises(ClusterAwayError, match=r"ended with 1: \*\*\* has expired$"):
        get(eks)


def test_server_address_is_available_even_if_plugin_fails(eks: Host, server: ApiServer) -> None:
    install(eks, AWS, "#!/bin/sh\nexit 1\n")
    with ApiClient(eks) as api:
        assert api.server_url == server.url
        with pytest.raises(ClusterAwayError, match="ended with 1: it said nothing"):
            api.get(NODE)
        assert not api.answered


def test_hanging_plugin_is_killed_after_30_seconds(eks: Host, clock: Clock) -> None:
    def impatient(argv: Any, *, seconds: float, **options: Any) -> ProgramResult:
        assert seconds == 30
        return run_program_with_limits(argv, seconds=0.3, **options)

    install(eks, AWS, "#!/bin/sh\nexec sleep 60\n")
    with pytest.raises(ClusterAwayError, match="took more than 30 s"):
        get(folder_host(eks.root, run_check=impatient, now=clock.now))


def test_missing_plugin_is_reported_with_search_path(eks: Host) -> None:
    eks.path(AWS).unlink()
    with pytest.raises(ClusterError, match="from aws, which is not a program in /usr/local/sbin:"):
        get(eks)


def credential(**status: Any) -> str:
    return json.dumps({"kind": "ExecCredential", "apiVersion": BETA, "status": status})


@pytest.mark.parametrize(
    ("said", "told"),
    [
        ("", "no ExecCredential"),
        (f"token {SECRET}", "no ExecCredential"),
        ("[" * 100_000, "no ExecCredential"),
        ("[]", "no ExecCredential"),
        ('{"kind": "Status"}', "no ExecCredential"),
        (credential(token=SECRET).replace("v1beta1", "v1"), f"not answered in {BETA}"),
        (credential().replace("{}", "[1]"), "without a status"),
        (credential(), "neither a token nor a key pair"),
        (credential(token=SECRET, clientKeyData=SECRET), "nor a key pair"),
        (credential(token=[SECRET]), "a token that is not a string"),
        (credential(token=f"{SECRET}é"), "a token that is not a string"),
        (credential(token=f"{SECRET}\r\nX-Evil: 1"), "invalid characters"),
        (credential(token=SECRET, expirationTimestamp="soon"), "invalid expirationTimestamp"),
        (
            credential(token=SECRET, expirationTimestamp="2026-01-01"),
            "invalid expirationTimestamp",
        ),
        (credential(clientCertificateData=SECRET, clientKeyData=SECRET), "cannot be used"),
        ("x" * 300_000, "answered more than 262144 bytes"),
    ],
)
def test_invalid_plugin_output_is_rejected_without_leaking_secret(
    eks: Host, said: str, told: str
) -> None:
    eks.path(AWS).with_name("said").write_text(said)
    install(eks, AWS, '#!/bin/sh\ncat "${0%/*}/said"\n')
    with pytest.raises(ClusterError, match=told) as caught:
        get(eks)
    assert SECRET not in str(caught.value)


@pytest.mark.parametrize("command", ["/opt/bin/aws", "../../opt/bin/aws"])
def test_plugin_path_may_be_absolute_or_relative_to_kubeconfig(
    eks: Host, server: ApiServer, command: str
) -> None:
    eks.path("/opt").mkdir()
    eks.path("/opt/bin").symlink_to(eks.path(AWS).parent)
    name_plugin(eks, server, command=command, args=BLUE)
    get(eks)
