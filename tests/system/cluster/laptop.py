"""The administrator's machine: the files of a release, Helm, Ansible, ssh and kubectl.

Its commands run in the cluster's network, and see no settings of this machine.
"""

import os
import re
import shutil
import subprocess
import threading
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.fakes import kured
from tests.fakes.folder import write
from tests.system import ansible, helm
from tests.system.cluster.nodes import USER, address_of
from tests.system.cluster_node import Node
from tests.system.kubeserver import KubeServer
from tests.system.switch import Switch
from tests.vm import command
from trialboot import __version__

_ROOT: Final = Path(__file__).parents[3]
_MANUAL: Final = _ROOT / "docs/operations/cluster.md"
_KURED: Final = Path(__file__).with_name("kured")
_HOSTS: Final = """\
[server]
{servers}
[agent]
{agents}
[k3s_cluster:children]
server
agent
[all:vars]
ansible_user={user}
ansible_become=true
ansible_ssh_common_args=-F {home}/.ssh/config
"""
"""As k3s-ansible's. ssh needs the option, because it does not take its home from the variable."""
_SSH: Final = """\
IdentityFile {home}/.ssh/key
IdentitiesOnly yes
UserKnownHostsFile {home}/.ssh/known_hosts
StrictHostKeyChecking accept-new
"""
_SECONDS: Final = 900.0
"""The most that one command takes, on a machine that is busy with others."""


def commands_of_manual() -> list[str]:
    """Return each command of the steps of «Set up a cluster», with continuation lines joined."""
    script = "".join(re.findall(r"(?s)```sh\n(.*?)```", _MANUAL.read_text(encoding="utf-8")))
    lines = re.sub(r"\\\n\s*", "", script).splitlines()
    return [line for line in lines if line and not line.startswith("#")]


class Laptop:
    """A home folder, and a shell in the folder of the release."""

    def __init__(self, home: Path, server: KubeServer, sockets: str) -> None:
        self.home = home
        self.release = home / "release"
        self._enter = server.enter
        folders = (home / ".local/bin", helm.program(4).parent, server.programs, ansible.tools())
        self.environment = {
            "PATH": os.pathsep.join((*map(str, folders), "/usr/sbin:/usr/bin:/sbin:/bin")),
            "HOME": str(home),
            "LANG": "C.UTF-8",
            "KUBECONFIG": str(server.admin_config),
            "ANSIBLE_PIPELINING": "true",
            # A socket's path has at most 107 bytes, and a test's folder may take most of them.
            "ANSIBLE_SSH_CONTROL_PATH_DIR": sockets,
            # An operator is not root, so a task on this machine must not need sudo.
            "ANSIBLE_BECOME_ALLOW_SAME_USER": "true",
        }
        for folder in (self.release, folders[0]):
            folder.mkdir(parents=True)

    def write_inventory(self, names: Collection[str], servers: Collection[str]) -> None:
        """Write hosts.ini, which names each node by its address."""
        text = _HOSTS.format(
            servers="\n".join(address_of(name) for name in names if name in servers),
            agents="\n".join(address_of(name) for name in names if name not in servers),
            user=USER,
            home=self.home,
        )
        write(self.release, "hosts.ini", text)

    def type(self, line: str) -> str:
        """Run a line of shell, which must succeed, and return its output."""
        done = subprocess.run(
            (*self._enter, "sh", "-ec", line),
            env=self.environment,
            cwd=self.release,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=_SECONDS,
        )
        assert done.returncode == 0, f"$ {line}\n{done.stdout}{done.stderr}"
        return done.stdout

    def start(self, words: Sequence[str], log: Path) -> subprocess.Popen[bytes]:
        """Start a command that runs while the cluster's time passes."""
        variables = (f"{name}={value}" for name, value in self.environment.items())
        inside = ("env", "--ignore-environment", f"--chdir={self.release}", *variables)
        return command.start((*self._enter, *inside, *words), log)


@contextmanager
def laptop(
    home: Path, package: Path, server: KubeServer, switch: Switch, nodes: Collection[Node]
) -> Iterator[Laptop]:
    """Lend a laptop with what the manual requires before its first command."""
    with TemporaryDirectory(prefix="ssh-", ignore_cleanup_errors=True) as sockets:
        made = Laptop(home, server, sockets)
        _prepare(made, package, nodes)
        with _served(home / "charts", switch) as url:
            made.type(f"helm repo add kubereboot {url}")
            yield made


def _prepare(made: Laptop, package: Path, nodes: Collection[Node]) -> None:
    """Give a laptop the files of a release, a key that all nodes accept, and kured's chart."""
    home = made.home
    shutil.copy(package, made.release / f"trialboot_{__version__}_all.deb")
    shutil.copytree(ansible.EXAMPLES, made.release, dirs_exist_ok=True)
    shutil.copy(kured.VALUES, made.release)
    made.type(f"helm package '{helm.CHART}'")
    made.type(f"'{_ROOT}/packaging/build-kubectl-plugin' kubectl-trialboot")
    write(home, ".ssh/config", _SSH.format(home=home))
    made.type("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/key")
    for node in nodes:
        key = (home / ".ssh/key.pub").read_text()
        write(node.place, f"home/{USER}/.ssh/authorized_keys", key)
    made.type(f"helm package --destination ~/charts '{_KURED}' && helm repo index ~/charts")


@contextmanager
def _served(folder: Path, switch: Switch) -> Iterator[str]:
    """Serve a folder on the loopback of the switch, and yield its address."""
    handler = partial(SimpleHTTPRequestHandler, directory=str(folder))
    with switch.do(partial(ThreadingHTTPServer, ("127.0.0.1", 0), handler)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
