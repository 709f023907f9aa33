"""Reads Nodes and pods, and cordons and uncordons a node, with the operator's kubectl.

It runs as the operator, whatever the inventory says about sudo.
"""

import os
import shlex
import subprocess
from datetime import datetime, timezone
from typing import Final, NamedTuple

from .errors import StopError
from .local_program import run_locally
from .pods import Pod, parse_pods
from .shell import poll

CORDON_OWNER: Final = "upgrade.yml"
"""Kubernetes records who has set a cordon, and forgets that with the uncordon."""
_OWN_MANAGER: Final = f'.metadata.managedFields[?(@.manager=="{CORDON_OWNER}")].manager'
_REQUEST_TIMEOUT: Final = "--request-timeout=30s"
_FIND_REPEATS: Final = 3


class NodeObject(NamedTuple):
    """A Node of the cluster."""

    name: str
    is_cordoned: bool
    has_own_cordon: bool
    """An earlier run has left it cordoned."""


class Kubectl:
    """The operator's command. Each method raises `StopError` if it keeps failing."""

    def __init__(self, command: str, folder: str, *, patience: int, pause: float) -> None:
        self._command = command
        self._folder = folder
        self._patience = patience
        self._pause = pause

    def find_node(self, boot: str) -> NodeObject:
        """Find a Node by its boot, because its name may also exist in another cluster."""
        for _ in poll(_FIND_REPEATS, self._pause):
            if found := self.look_for_node(boot):
                return found
        raise StopError(
            "kubectl finds no Node that runs this host's boot. Check that its context is this "
            "cluster's, and that the node's kubelet runs."
        )

    def look_for_node(self, boot: str) -> NodeObject | None:
        """Return the Node that runs a boot; None unless there is exactly one now."""
        template = (
            f'jsonpath={{range .items[?(@.status.nodeInfo.bootID=="{boot}")]}}'
            f'{{.metadata.name}} {{.spec.unschedulable}} {{{_OWN_MANAGER}}}{{"\\n"}}{{end}}'
        )
        words = ("get", "nodes", "--show-managed-fields", "--output", template)
        found = self.ask(*words, repeats=_FIND_REPEATS)
        if len(found.splitlines()) != 1:
            return None
        name, *cordon = found.split()
        return NodeObject(name, "true" in cordon, CORDON_OWNER in cordon)

    def cordon(self, name: str) -> None:
        """Cordon a Node. A cordon that is there already keeps its owner."""
        patch = '{"spec": {"unschedulable": true}}'
        self.ask("patch", "node", name, f"--field-manager={CORDON_OWNER}", "--patch", patch)

    def list_pods(self, *selectors: str) -> list[Pod]:
        """Return the pods of all namespaces that have not finished."""
        text = self.ask("get", "pods", "--all-namespaces", "--output=json", *selectors)
        return parse_pods(text, datetime.now(timezone.utc))

    def remove_own_cordon(self, name: str) -> bool:
        """Uncordon a Node if the cordon is the play's. Return whether it takes pods now."""
        template = f"jsonpath={{{_OWN_MANAGER}}} {{.spec.unschedulable}}"
        found = self.ask("get", "node", name, "--show-managed-fields", "--output", template)
        if CORDON_OWNER in found:
            self.ask("uncordon", name)
        return found.strip() != "true"

    def ask(self, *words: str, repeats: int | None = None) -> str:
        """Repeat a request until it succeeds: it may go to the server that has just rebooted."""
        why = ""
        repeats = self._patience if repeats is None else repeats
        for _ in poll(repeats, self._pause):
            done = self.run(*words, _REQUEST_TIMEOUT)
            if done.returncode == 0:
                return done.stdout
            why = done.stderr.strip().rpartition("\n")[2]
        raise StopError(f"'kubectl {words[0]}' has failed on your machine: {why}")

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run kubectl once, and return its result whatever its exit code."""
        return run_locally("kubectl", (*split_words(self._command), *words), folder=self._folder)


def split_words(line: str) -> list[str]:
    """Return the words of a command line, as Ansible's module 'command' would."""
    return [os.path.expanduser(os.path.expandvars(word)) for word in shlex.split(line)]
