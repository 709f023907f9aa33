"""Leaves notes on a node, from which a second run of the play goes on."""

import hashlib
import json
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from .settings import Settings
from .shell import Shell


@dataclass(frozen=True)
class Notes:
    """The play's files on one node."""

    shell: Shell
    settings: Settings
    host: str

    def ask_for_reboot(self) -> None:
        """Note that a reboot has to follow. The note ends with that reboot."""
        self._write(self.settings.reboot_note, "")

    def is_reboot_wanted(self) -> bool:
        """Return whether the play or a package has asked for a reboot."""
        own, other = map(shlex.quote, (self.settings.reboot_note, self.settings.reboot_request))
        return self.shell.run(f"test -e {own} || test -e {other}").code == 0

    def remember_url(self) -> None:
        """Note that the URL has answered. It may hold a password, so only its hash is stored."""
        self._write(self.settings.url_note, self._hash_url())

    def has_url_answered(self) -> bool:
        """Return whether an earlier run has had an answer from the same URL."""
        return self._read(self.settings.url_note) == self._hash_url()

    def remember_faults(self, faults: Sequence[str]) -> None:
        """Note what failed before the upgrade, so that no run takes a new fault for an old one."""
        self._write(self.settings.faults_note, json.dumps({self.host: faults}))

    def recall_faults(self) -> list[str] | None:
        """Return what failed before an earlier run changed this node; None without such a run."""
        text = self._read(self.settings.faults_note)
        try:
            found: list[str] | None = json.loads(text).get(self.host) if text else None
        except ValueError:
            return []
        return found

    def remember_applications(self, usual: Mapping[str, int]) -> None:
        """Note applications that fail, each with the number of its pods that worked before."""
        self._write(self.settings.applications_note, json.dumps(usual))

    def recall_applications(self) -> dict[str, int]:
        """Return what an earlier run has noted so, and has not seen working since."""
        try:
            return dict(json.loads(self._read(self.settings.applications_note)))
        except ValueError:
            return {}

    def forget(self, *, url: bool, faults: bool, applications: bool) -> None:
        """Delete some of the notes."""
        settings = self.settings
        paths = [settings.url_note] * url + [settings.faults_note] * faults
        if paths := paths + [settings.applications_note] * applications:
            self.shell.check(f"rm -f {shlex.join(paths)}")

    def _hash_url(self) -> str:
        return hashlib.sha256(self.settings.url.encode()).hexdigest()

    def _read(self, path: str) -> str:
        return self.shell.check(f"! test -e {shlex.quote(path)} || cat {shlex.quote(path)}")

    def _write(self, path: str, text: str) -> None:
        file = shlex.quote(path)
        self.shell.check(f"umask 077 && printf %s {shlex.quote(text)} >{file} && sync -d {file}")
