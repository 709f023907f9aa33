"""The tasks that take a node through the steps of install.yml."""

import json
import re
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from ..plugin_utils.deb_file import install_deb
from ..plugin_utils.errors import StopError
from ..plugin_utils.node_action import RECORDS, NodeAction
from ..plugin_utils.node_state import NodeState
from ..plugin_utils.progress import Progress
from ..plugin_utils.release_files import DEB, RPM, find_only
from ..plugin_utils.state_goals import await_goal
from ..plugin_utils.trialboot_command import Trialboot

_DEB: Final = "/var/cache/trialboot.deb"
_RPM: Final = "/var/cache/trialboot.rpm"
_LIBRARIES: Final = "/var/cache/trialboot-libs.rpm"
_SETTINGS: Final = "/etc/trialboot/trialboot.d/50-fleet.toml"
_ACCEPT_RISKS: Final = "--accept-risks"
_STEPS: Final = 4


class ActionModule(NodeAction):
    """Runs one `step` with the operator's `choices`: check, install, arm or diagnose."""

    _VALID_ARGS = frozenset({"choices", "step"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Run the step, unless it has failed on a node that went before.

        Ansible stops a play only after all its nodes have had the task.
        """
        self._choices = choices = arguments["choices"]
        self._shell = self.open_shell(int(choices["patience"]), float(choices["pause"]))
        if RECORDS.list_stopped():
            return {"skipped": True}
        steps = {
            "check": self._check,
            "install": self._install,
            "arm": self._arm,
            "diagnose": self._diagnose,
        }
        try:
            return steps[arguments["step"]]()
        except StopError as error:
            RECORDS.save(Progress(self.host, has_failed=True))
            raise StopError(f"The play has stopped at {self.host}. {error}") from error

    def _check(self) -> dict[str, Any]:
        """Return the node's `boot` and `mode`, and its `files`: for each path there, a source."""
        boot = self._shell.check("cat /proc/sys/kernel/random/boot_id")
        uses_apt = self._shell.run("test -e /etc/debian_version").code == 0
        target, pattern = (_DEB, DEB) if uses_apt else (_RPM, RPM)
        package = self._choices["package"] or find_only(Path(self._loader.get_basedir()), pattern)
        if not package:
            raise StopError(f"Set 'package', or put exactly one {pattern} beside this play.")
        files = {
            target: str(package),
            _LIBRARIES: "" if uses_apt else self._choices["libraries"],
            _SETTINGS: self._choices["settings"],
        }
        state = Trialboot(self._shell).read_state()
        return {
            "boot": boot,
            "mode": state.mode if state else "",
            "files": {path: self.find_file(name) for path, name in files.items() if name},
        }

    def _install(self) -> dict[str, Any]:
        files = dict(self.variables["trialboot_checked"]["files"])
        settings = files.pop(_SETTINGS, None)
        copies = [self._copy(source, target) for target, source in files.items()]
        changes = [] if self._task.check_mode else [self._install_packages(list(files))]
        folder = {"path": str(Path(_SETTINGS).parent), "state": "directory", "mode": "0755"}
        self.run_builtin("file", folder)
        if settings:
            copies.append(self._copy(settings, _SETTINGS))
        if not self._task.check_mode:
            changes += self._configure(has_settings=bool(settings))
        return {
            "changed": any(changes) or any(copy.get("changed") for copy in copies),
            "diff": copies[-1].get("diff", []) if settings else [],
        }

    def _copy(self, source: str, target: str) -> dict[str, Any]:
        return self.run_builtin("copy", {"src": source, "dest": target, "mode": "0644"})

    def _install_packages(self, files: list[str]) -> bool:
        if files == [_DEB]:
            return install_deb(self._shell, _DEB)
        # The files come from the operator's own machine, and are not signed.
        found = self.run_builtin("dnf", {"name": files, "disable_gpg_check": True})
        return bool(found.get("changed"))

    def _configure(self, *, has_settings: bool) -> list[bool]:
        """Bring the settings into force, and return for each of doctor's whether it is new."""
        self._run("config", "--check")
        wishes = [("set", name) for name in self._choices["protection"]]
        wishes += [(self._choices[name], name) for name in ("upgrades", "metrics")]
        said = [self._run("doctor", f"--{deed}", name) for deed, name in wishes if deed]
        self._await("daemon")
        if has_settings:
            self._shell.check("systemctl reload trialbootd")
        return ["nothing to" not in text for text in said]

    def _arm(self) -> dict[str, Any]:
        if self._task.check_mode:
            return {"changed": self.variables["trialboot_checked"]["mode"] != "armed"}
        before = self._await("daemon")
        if not before.outcome:
            self._shell.say("checks its boot, to keep it as the known-good")
        option = f" {_ACCEPT_RISKS}" * bool(self._choices["accept_risks"])
        result = self._shell.run(f"trialboot arm{option}")
        if result.code:
            advice = (
                "\n\nIf you accept this risk, run the play again with "
                f"--limit {shlex.quote(self.host)} --extra-vars accept_risks=true"
            )
            raise StopError(
                f"'trialboot arm' has not armed it.\n\n{result.text}"
                + advice * (_ACCEPT_RISKS in result.text)
            )
        # 'trialboot arm' also succeeds on a node whose boot cannot be kept yet.
        self._await("known_good")
        has_written = bool(re.search(r"(?m)^  (set|kept) ", result.err))
        return {"changed": before.mode != "armed" or has_written}

    def _diagnose(self) -> dict[str, Any]:
        """Return the node's `mode`, and what `doctor` says."""
        mode = self._await("daemon").mode
        return {"mode": mode, "doctor": json.loads(self._shell.check("trialboot doctor --json"))}

    def _await(self, goal: str) -> NodeState:
        """Ask in short steps: the next node waits for this one, which mostly needs seconds."""
        shell = self.open_shell(self._shell.patience * _STEPS, self._shell.pause / _STEPS)
        return await_goal(shell, self.host, goal)

    def _run(self, *words: str) -> str:
        command = shlex.join(("trialboot", *words))
        result = self._shell.run(command)
        if result.code:
            raise StopError(f"'{command}' has failed.\n{result.text}")
        return result.text
