"""Connects the actions of this collection with Ansible. Only this module uses its connection."""

import io
import sys
from abc import abstractmethod
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from ansible import constants
from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

from .errors import StopError, UnreachableError
from .progress import Records
from .safe_text import make_harmless, make_harmless_throughout
from .shell import Result, Shell

_KEEPALIVE: Final = "-o ServerAliveInterval=10 -o ServerAliveCountMax=3"
"""Without this, ssh waits for two hours on the connection to a node that has panicked."""
RECORDS: Final = Records(Path(constants.DEFAULT_LOCAL_TMP, "trialboot"))

# Ansible flushes a pipe or a log only between tasks, and one of ours can wait for a day. Its main
# process imports this module before that task.
if isinstance(sys.stdout, io.TextIOWrapper):
    sys.stdout.reconfigure(line_buffering=True)


def show(text: str) -> None:
    """Print at once, while the task still runs. Output for programs stays as they expect it."""
    Display().display(make_harmless(text), stderr="json" in constants.DEFAULT_STDOUT_CALLBACK)


class Action(ActionBase):
    """An action that runs on the operator's machine, and whose result is safe to print."""

    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Do the action's work, and return Ansible's result."""
        result: dict[str, Any] = super().run(tmp, task_vars)
        self.variables = task_vars or {}
        try:
            found = self.work(self._task.args)
        except StopError as error:
            # Ansible prints a message inside a line of JSON, where several lines are unreadable.
            cause, _, rest = str(error).partition("\n")
            if rest:
                show(f"\n{error}\n\n")
            found = {"failed": True, "msg": cause}
        return result | make_harmless_throughout(found)

    @abstractmethod
    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Return the action's part of the result. Raises `StopError`."""

    def list_results(self, name: str) -> dict[str, Any]:
        """Return what an earlier task has registered under a name, for each host of the play."""
        hosts = self.variables["ansible_play_hosts"]
        return {host: self.variables["hostvars"][host][name] for host in hosts}


class NodeAction(Action):
    """An action that runs commands on a node, and fails instead of becoming unreachable.

    Ansible runs no 'rescue' for an unreachable host, and may go on with the next ones.
    """

    _requires_connection = True

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Do the action's work, and return Ansible's result."""
        self.host: str = self._task.delegate_to or (task_vars or {})["inventory_hostname"]
        self._set_up_ssh()
        self._facts: dict[str, Any] = {}
        result = super().run(tmp, task_vars)
        with suppress(AnsibleError):
            self._remove_tmp_path(self._connection._shell.tmpdir)
        self._connection._shell.tmpdir = None
        return result | {"ansible_facts": self._facts} if self._facts else result

    def run_builtin(self, name: str, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Run one of Ansible's own tasks, such as 'copy'. Raises `StopError` if it fails."""
        task = self._task.copy()
        task.action, task.args = f"ansible.legacy.{name}", dict(arguments)
        actions = self._shared_loader_obj.action_loader
        action = actions.get(
            task.action if actions.has_plugin(task.action) else "ansible.legacy.normal",
            task=task,
            connection=self._connection,
            play_context=self._play_context,
            loader=self._loader,
            templar=self._templar,
            shared_loader_obj=self._shared_loader_obj,
        )
        try:
            found: dict[str, Any] = action.run(task_vars=self.variables)
        except AnsibleError as error:
            found = {"failed": True, "msg": error.message}
        if found.get("failed"):
            details = (found.get("msg"), found.get("module_stderr"), *found.get("failures", ()))
            raise StopError("\n".join((f"'{name}' has failed.", *map(str, filter(None, details)))))
        return found

    def find_file(self, name: str) -> str:
        """Return the path of an operator's file, as 'copy' finds it. Raises `StopError`."""
        try:
            return str(self._find_needle("files", name))
        except AnsibleError as error:
            raise StopError(f"There is no file {name} on your machine.") from error

    def open_shell(self, patience: int, pause: float) -> Shell:
        """Return the node's shell."""
        return Shell(self._run_script, lambda text: show(f"{self.host}: {text}"), patience, pause)

    def reconnect(self) -> None:
        """End a shared connection that an earlier command has opened without the keepalive."""
        if self._connection.transport == "ssh":
            with suppress(AnsibleError):
                self._connection.reset()

    def _set_up_ssh(self) -> None:
        """Add the keepalive after the operator's own options, which win."""
        if self._connection.transport != "ssh":
            return
        try:
            options = self._connection.get_option("ssh_common_args") or ""
        except KeyError:
            options = ""
        # Ansible 2.10 has the command line's options only here, and reads only these.
        options = options or getattr(self._play_context, "ssh_common_args", "") or ""
        if _KEEPALIVE not in options:
            options = f"{options} {_KEEPALIVE}".lstrip()
        self._connection.set_option("ssh_common_args", options)
        self._connection._play_context.ssh_common_args = options
        # Ansible would try sftp and scp first, and warn of both whenever a node goes down.
        with suppress(KeyError):
            self._connection.set_option("ssh_transfer_method", "piped")

    def _run_script(self, script: str) -> Result:
        arguments = {"_raw_params": script, "_uses_shell": True}
        try:
            found = self._execute_module(
                "ansible.legacy.command", arguments, task_vars=self.variables
            )
        except AnsibleError as error:
            found = {"msg": error.message}
        # The Python that Ansible has found on the node, for the later tasks.
        self._facts |= found.get("ansible_facts", {})
        if "cmd" in found and "rc" in found:
            return Result(found["rc"], found.get("stdout", ""), found.get("stderr", ""))
        self._connection._shell.tmpdir = None  # a reboot may delete it
        why = found.get("module_stderr") or found.get("module_stdout") or found.get("msg")
        raise UnreachableError(" ".join(str(why).split()))
