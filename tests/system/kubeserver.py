"""A real API server: kube-apiserver with its etcd, and kubectl for who administers it.

The programs of Kubernetes come from conda-forge by micromamba, once, into the cache.
`tests.system.cluster` builds a whole cluster around this server.
"""

import hashlib
import http.client
import json
import shutil
import socket
import ssl
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.pki import PKI
from tests.system.made_once import made_once
from tests.system.switch import SERVER, Switch
from tests.vm import command
from tests.vm.image import cache

_VERSION: Final = "1.34"
_PACKAGES: Final = (
    *(f"kubernetes-{part}={_VERSION}" for part in ("server", "node", "client")),
    *("etcd", "coredns"),
)
_PROGRAMS: Final = (
    *("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"),
    *("kubelet", "kube-proxy", "coredns"),
)
_SERVICE_NAMES: Final = f"""\
[apiserver]
basicConstraints = critical, CA:false
extendedKeyUsage = serverAuth
subjectAltName = IP:127.0.0.1, IP:{SERVER}, IP:10.96.0.1, DNS:kubernetes
"""
"""A section for openssl: pods know the server by the address of its Service."""
MANIFEST: Final = Path(__file__).parents[2] / "packaging/cluster/kubernetes/fleet.yaml"
_SECONDS: Final = 300.0
"""The most that a start takes, or one command, on a machine that is busy with others."""
_CLOSED: Final = (ConnectionError, ssl.SSLEOFError)
_ALONE: Final = (
    "--bind-address=127.0.0.1",
    "--external-hostname=localhost",
    "--endpoint-reconciler-type=none",
    # Nobody makes the accounts that it wants for pods.
    "--disable-admission-plugins=ServiceAccount",
)
"""The options of a server without controllers and nodes."""


class KubeServer:
    """A server that runs, and its administrator."""

    def __init__(self, keys: PKI, port: int, folder: Path, switch: Switch | None) -> None:
        address = SERVER if switch else "127.0.0.1"
        self.keys = keys
        self.url = f"https://{address}:{port}"
        self.programs = folder
        self.admin_config = keys.folder / "admin.conf"
        self._switch = switch
        self.enter = switch.enter if switch else ()
        """Words before a command that is to reach it."""
        context = ssl.create_default_context(cafile=str(keys.ca))
        context.load_cert_chain(*keys.pair("admin"))
        self.line = http.client.HTTPSConnection(address, port, timeout=_SECONDS, context=context)

    def kubectl_words(self) -> tuple[str, ...]:
        return (*self.enter, str(self.programs / "kubectl"), f"--kubeconfig={self.admin_config}")

    def kubectl(self, *words: str | Path) -> str:
        return command.output(*self.kubectl_words(), *words, timeout=_SECONDS)

    @contextmanager
    def running(self, program: str, options: Sequence[str], logs: Path) -> Iterator[None]:
        """Run a program of the control plane in the server's network."""
        words = [*self.enter, str(self.programs / program), *options]
        with command.start(words, logs / f"{program}.log") as process:
            try:
                yield
            finally:
                process.kill()

    def ask(
        self,
        method: str,
        path: str,
        body: object = None,
        headers: Mapping[str, str] | None = None,
    ) -> tuple[int, Any]:
        """Send a request as the administrator; return status and answer."""
        sent = None if body is None else json.dumps(body)
        every = {"Content-Type": "application/json", **(headers or {})}
        try:
            return self._exchange(method, path, sent, every)
        except _CLOSED:  # the server has ended a connection that was idle
            return self._exchange(method, path, sent, every)

    def _exchange(self, method: str, path: str, *sent: Any) -> tuple[int, Any]:
        if self._switch and self.line.sock is None:
            self._switch.do(self.line.connect)
        try:
            self.line.request(method, path, *sent)
            answer = self.line.getresponse()
            text = answer.read().decode()
        except (OSError, http.client.HTTPException):
            self.line.close()  # it would otherwise refuse each further request
            raise
        is_one = text.startswith("{") and "\n{" not in text
        return answer.status, json.loads(text) if is_one else text


def folder() -> Path:
    """Return where the programs are, once they are fetched."""
    key = hashlib.sha256(" ".join((*_PACKAGES, *_PROGRAMS)).encode()).hexdigest()[:16]
    return cache() / f"kubernetes-{key}"


def programs() -> Path:
    """Return the folder of the programs, fetched first where the cache has none."""
    return made_once(folder().name, partial(fetch, _PACKAGES, _PROGRAMS))


def create_conda_environment(wanted: Sequence[str], prefix: Path, downloads: Path) -> None:
    """Install packages of conda-forge below a prefix."""
    micromamba = shutil.which("micromamba")
    if micromamba is None:
        pytest.skip("no real Kubernetes: micromamba, which would fetch it, is not installed")
    words = ("create", "--yes", "--prefix", prefix, "--channel", "conda-forge")
    command.output(micromamba, *words, "--root-prefix", downloads, *wanted, timeout=600)


def fetch(wanted: Sequence[str], names: Sequence[str], into: Path) -> None:
    """Put programs of conda-forge's packages into a folder, without the rest of the packages."""
    whole, packages = into / "whole", into / "packages"
    create_conda_environment(wanted, whole, packages)
    for name in names:
        (whole / "bin" / name).rename(into / name)
    for rest in (whole, packages):
        shutil.rmtree(rest)


@contextmanager
def kube_server(
    place: Path,
    switch: Switch | None = None,
    options: Sequence[str] = _ALONE,
    *,
    with_board: bool = True,
) -> Iterator[KubeServer]:
    """Run a server on loopback or on a switch, by default with the objects of fleet.yaml."""
    keys, port = pki.make(place / "pki"), 6443 if switch else _free_port()
    with (keys.folder / "pki.cnf").open("a") as settings:
        settings.write(_SERVICE_NAMES)
    keys.issue("server", "/CN=kubernetes", section="apiserver")
    keys.issue("admin", "/O=system:masters/CN=admin")
    made = KubeServer(keys, port, programs(), switch)
    certificate, key = map(str, keys.pair("admin"))
    cluster = {"server": made.url, "certificate-authority": str(keys.ca)}
    user = {"client-certificate": certificate, "client-key": key}
    made.admin_config.write_text(kubelet.kubeconfig(cluster, user))
    store = f"http://127.0.0.1:{_free_port()}"
    certificate, key = map(str, keys.server)
    etcd = (
        f"--data-dir={place / 'etcd'}",
        f"--listen-client-urls={store}",
        f"--advertise-client-urls={store}",
        f"--listen-peer-urls=http://127.0.0.1:{_free_port()}",
        "--unsafe-no-fsync",
    )
    server = (
        f"--etcd-servers={store}",
        f"--secure-port={port}",
        f"--client-ca-file={keys.ca}",
        f"--tls-cert-file={certificate}",
        f"--tls-private-key-file={key}",
        "--service-account-issuer=https://kubernetes",
        f"--service-account-key-file={certificate}",
        f"--service-account-signing-key-file={key}",
        "--service-cluster-ip-range=10.96.0.0/16",
        "--authorization-mode=Node,RBAC",
        "--enable-admission-plugins=NodeRestriction",
        *options,
    )
    with ExitStack() as stack:
        stack.enter_context(made.running("etcd", etcd, place))
        stack.enter_context(made.running("kube-apiserver", server, place))
        stack.callback(made.line.close)
        end, answer = time.monotonic() + _SECONDS, None
        while answer != (200, "ok"):
            assert time.monotonic() < end, (place / "kube-apiserver.log").read_text()[-3000:]
            time.sleep(0.1)
            with suppress(OSError):  # it does not listen yet
                answer = made.ask("GET", "/readyz")
        if with_board:
            made.kubectl("apply", "--filename", MANIFEST)
        yield made


def _free_port() -> int:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port: int = free.getsockname()[1]
    return port
