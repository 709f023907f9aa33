"""A node in memory on which kured and scripts run the product's own commands."""

import io
import json
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from pathlib import Path
from typing import Any

from tests.fakes.folder import Clock, folder_host, write
from tests.fleet.agenda import HOUR
from tests.fleet.member import Member
from trialboot.cli.kured import kured_command
from trialboot.cli.may_reboot import may_reboot_command
from trialboot.host.host import Host
from trialboot.records.request_records import REBOOT_INTENT, REBOOT_QUESTION
from trialboot.report.to_json.state_json import build_state_json
from trialboot.writers import reboot_required_file


class CommandMember(Member):
    """A node that answers the commands' calls as its daemon would."""

    root: Path
    """Its files: only those that the commands read."""
    _refused: object = None
    """What the sentinel's last no has followed from."""

    def answers_kured(self, command: str) -> bool:
        """Run kured's command, unless a cheaper question shows that the sentinel says no."""
        if "--no-reserve" not in command:
            return self._run_for_kured(command)
        if not (self.is_reboot_requested or self.wants_reboot_for_new_pods):
            return self.may_reboot() and self._run_for_kured(command)
        api, now = self._api, self._agenda.seconds
        own = self.trial, self.asked and self.asked.package_wait
        known = api.board.entries, [*api.ready.values()], api.volumes_seen, own, now // HOUR
        if known != self._refused and self._run_for_kured(command):
            return True
        self._refused = known
        return False

    def _run_for_kured(self, command: str) -> bool:
        words = command.split("trialboot kured ")[1].split()
        run = partial(
            kured_command,
            step=words[0],
            uncordon=False,
            no_reserve="--no-reserve" in words,
            reboot_required="--reboot-required" in words,
        )
        return self._run(run) == 0

    def run_may_reboot(self) -> int:
        return self._run(partial(may_reboot_command, as_json=True, wait=0))

    def _run(self, command: Callable[[Host], int]) -> int:
        """Run a command. Its pauses take none of the cluster's time."""
        clock = Clock()
        self._host = host = folder_host(
            self.root,
            call=self._answer,
            now=self._agenda.now,
            monotonic=clock.monotonic,
            sleep=clock.sleep,
        )
        if self.is_reboot_requested:
            write(self.root, reboot_required_file.FLAG)
            write(self.root, reboot_required_file.PACKAGES, "libc6\n")
        else:
            host.path(reboot_required_file.FLAG).unlink(missing_ok=True)
        self._api.count_days_with_update(self._agenda.seconds)
        if self._polled[:1] != (self.trial,):  # the daemon would not have skipped this poll
            self.poll()
        with redirect_stdout(io.StringIO()) as output, redirect_stderr(output):
            status = command(host)
        self._agenda.record(self.name, "command", (status, output.getvalue()))
        return status

    def _answer(self, *words: Any, **_: Any) -> str:
        if words[3] == "LookAtBoard":
            is_asked = REBOOT_QUESTION.load(self._host) == self._agenda.timestamp()
            self.poll(reserve=self._host.exists(REBOOT_INTENT), is_asked=is_asked)
        if words[3] != "Status":
            return ""
        return json.dumps(build_state_json(self._list_facts(self.asked)))
