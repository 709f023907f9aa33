"""The administrator's machine: the files of a release, Helm, Ansible, ssh and kubectl.

Its commands run in the cluster's network, and see no settings of this machine. Each has a
terminal, at which the sudo password is typed when `ansible-playbook -K` asks for it.
"""

import os
import pty
import re
import select
import shutil
import signal
import subprocess
import threading
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from tests.fakes import kured
from tests.fakes.folder import write
from tests.system import ansible, helm
from tests.system.cluster.nodes import PASSWORD, USER, address_of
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


def command_of_manual(beginning: str) -> str:
    """Return the first command of «Set up a cluster» that begins so, on one line."""
    script = "".join(re.findall(r"(?s)```sh\n(.*?)```", _MANUAL.read_text(encoding="utf-8")))
    lines = re.sub(r"\\\n\s*", "", script).splitlines()
    return next(line for line in lines if line.startswith(beginning))


class _Keyboard:
    """The terminal of one command, at which a person answers each prompt for a password."""

    def __init__(self, password: str) -> None:
        self._ours, self._theirs = pty.openpty()
        self._password = password
        # The first terminal that a new session opens is its own, which Ansible finds as /dev/tty.
        self.enter = ("setsid", "sh", "-c", ': <>"$0"; exec "$@"', os.ttyname(self._theirs))
        """Words before the command."""

    def attend(self, process: subprocess.Popen[Any]) -> None:
        """Answer the prompts of a process until it has ended."""
        threading.Thread(target=self._answer, args=(process,), daemon=True).start()

    def _answer(self, process: subprocess.Popen[Any]) -> None:
        shown = b""
        while process.poll() is None:
            if select.select([self._ours], [], [], 0.2)[0]:
                shown += os.read(self._ours, 1024)
            if re.search(rb"password.*: $", shown):
                os.write(self._ours, f"{self._password}\n".encode())
                shown = b""
        os.close(self._theirs)
        os.close(self._ours)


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
        self.release.mkdir(parents=True)

    def write_inventory(self, names: Collection[str], servers: Collection[str]) -> None:
        """Write hosts.ini, which names each node by its address."""
        text = _HOSTS.format(
            servers="\n".join(address_of(name) for name in names if name in servers),
            agents="\n".join(address_of(name) for name in names if name not in servers),
            user=USER,
            home=self.home,
        )
        write(self.release, "hosts.ini", text)

    def type(self, line: str, *, code: int = 0, password: str = PASSWORD) -> str:
        """Run a line of shell, check its exit code, and return its output."""
        keyboard = _Keyboard(password)
        with subprocess.Popen(
            (*self._enter, *keyboard.enter, "sh", "-ec", line),
            env=self.environment,
            cwd=self.release,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        ) as process:
            keyboard.attend(process)
            try:
                out, err = process.communicate(timeout=_SECONDS)
            finally:
                if process.poll() is None:  # Ansible would outlive its shell, and keep trying
                    os.killpg(process.pid, signal.SIGKILL)
        assert process.returncode == code, f"$ {line}\n{out}{err}"
        return out

    def start(self, words: Sequence[str], log: Path) -> subprocess.Popen[bytes]:
        """Start a command that runs while the cluster's time passes."""
        variables = (f"{name}={value}" for name, value in self.environment.items())
        inside = ("env", "--ignore-environment", f"--chdir={self.release}", *variables)
        keyboard = _Keyboard(PASSWORD)
        process = command.start((*self._enter, *keyboard.enter, *inside, *words), log)
        keyboard.attend(process)
        return process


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
