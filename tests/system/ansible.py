"""Runs ansible-core on the tests' nodes."""

import fcntl
import json
import os
import shlex
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

from tests.fakes.folder import write
from tests.system.cluster_node import Node
from tests.vm.image import cache

EXAMPLES = Path(__file__).parents[2] / "packaging/ansible"
TOOLS = ("ansible-core==2.19.15", "ansible-lint==26.11.0")
FENCE = ("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
"""Mounts and processes of its own: no reboot could leave them."""
# Ansible's own connection to this machine, under another name: its reboot refuses «local».
CONNECTION = """\
DOCUMENTATION = '''
name: test
short_description: local, for a node of a test
options: {}
extends_documentation_fragment: [connection_pipelining]
'''
import shlex, subprocess
from pathlib import Path
from ansible.plugins.connection.local import Connection as Local

class Connection(Local):
    transport = "test"
"""
# A file has the words that enter the node's container.
IN_CONTAINER = """
    def _words(self):
        return Path("WORDS", self._play_context.remote_addr).read_text()

    def exec_command(self, cmd, in_data=None, sudoable=True):
        inside = f"{self._words()} sh -c {shlex.quote(cmd)}"
        return super().exec_command(inside, in_data, sudoable)

    def put_file(self, in_path, out_path):
        write = f"{self._words()} sh -c 'cat >$0' {shlex.quote(out_path)}"
        subprocess.run(write, shell=True, check=True, stdin=open(in_path, "rb"))
"""


def tools() -> Path:
    """Give the folder of Ansible's programs, in an environment of their own that is made once."""
    if other := os.environ.get("TRIALBOOT_ANSIBLE"):
        return Path(other)
    folder = cache() / f"ansible-{'-'.join(tool.partition('==')[2] for tool in TOOLS)}"
    cache().mkdir(parents=True, exist_ok=True)
    with (cache() / "ansible.lock").open("w") as lock:  # an environment cannot be renamed
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            subprocess.run([sys.executable, "-m", "venv", "--clear", folder], check=True)
            subprocess.run([folder / "bin/pip", "install", "--quiet", *TOOLS], check=True)
            (folder / "complete").touch()
    return folder / "bin"


def run(folder: Path, *words: str | Path) -> subprocess.CompletedProcess[str]:
    """Run a command in a folder whose `bin` comes first, with no settings of this machine."""
    environment = {
        "PATH": f"{folder}/bin:{tools()}:{os.environ['PATH']}",
        "HOME": str(folder),
        "LANG": "C.UTF-8",
        "ANSIBLE_CONNECTION_PLUGINS": str(folder / "connections"),
        "ANSIBLE_PYTHON_INTERPRETER": sys.executable,
        "ANSIBLE_NOCOLOR": "1",
    }
    return subprocess.run(
        words,
        env=environment,
        cwd=folder,
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )


def play(nodes: Iterable[str], example: str | Path, **variables: object) -> list[str | Path]:
    """Return the command that runs an example, or the play at an absolute path, on nodes."""
    every = {"ansible_connection": "test", "ansible_become": False, "nodes": "all", **variables}
    inventory = ("--inventory", f"{','.join(nodes)},", "--extra-vars", json.dumps(every))
    return ["ansible-playbook", *inventory, EXAMPLES / example]


def connect(folder: Path, nodes: Iterable[Node]) -> None:
    """Make the plays of a folder reach the nodes' containers."""
    for node in nodes:
        write(folder, f"enter/{node.name}", shlex.join(node.machine.words(())))
    connection = (CONNECTION + IN_CONTAINER).replace("WORDS", f"{folder}/enter")
    write(folder, "connections/test.py", connection)
