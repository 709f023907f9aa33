"""Remembers how far each node has got in this run, and formats that as a table.

Each task runs in a process of its own, so the records are files. Ansible deletes their folder when
it ends.
"""

import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

from .node_state import NodeState
from .settings import Settings
from .table import format_table

NOT_BEGUN: Final = "not begun"
_HEADINGS: Final = ("NODE", "PACKAGES", "KERNEL", "VERDICT", "RESULT")


@dataclass
class Progress:
    """One node's row of the table, and what its later steps need to know."""

    host: str
    first_kernel: str = ""
    kernel: str = ""
    verdict: str = ""
    result: str = NOT_BEGUN
    packages: dict[str, str] = field(default_factory=dict)
    """What its upgrade changes, with the new versions."""
    has_installed: bool = False
    was_watched: bool = False
    """Its applications have kept working while it installed those."""
    has_rebooted: bool = False
    has_rolled_back: bool = False
    node_name: str = ""
    """The name of its Node. If the play does not drain, it takes the host's name for that."""
    exempt_applications: list[str] = field(default_factory=list)
    """The patterns of those that trialboot ignores there."""
    noted_applications: dict[str, int] = field(default_factory=dict)
    """The content of its note on failing applications."""
    was_cordoned: bool = False
    old_faults: list[str] = field(default_factory=list)
    """What was failing before the play first changed the node."""
    was_unharmed: bool = False
    has_asked_to_upgrade: bool = False
    is_drained: bool = False
    is_changed: bool = False
    must_reboot: bool = False
    is_held_back: bool = False
    lacks_fallback: bool = False
    """It needs a reboot that is no trial, and its known-good has never booted."""
    is_put_off: bool = False
    """Its reboot waits for `servers_wait`."""
    waits_until: str = ""
    is_url_checked: bool = False
    is_url_dead: bool = False
    has_failed: bool = False
    """The play has stopped because of this node."""
    blamed_hosts: list[str] = field(default_factory=list)
    """The other nodes because of which it has stopped here."""
    report: str = ""
    """What the operator is told of a stop."""

    @property
    def must_install(self) -> bool:
        """Whether it has updates that this run has yet to install."""
        return bool(self.packages) and not self.has_installed

    def note_state(self, state: NodeState) -> None:
        """Copy the kernel and the verdict into the row."""
        self.first_kernel = self.first_kernel or state.kernel
        self.kernel, self.verdict = state.kernel, state.outcome
        self.waits_until = state.waits_until


@dataclass(frozen=True)
class Records:
    """The progress and the settings of all nodes, and how their cluster was found."""

    folder: Path

    def load(self, host: str) -> Progress:
        """Return a node's progress."""
        return Progress(**self._read(host, "progress") or {"host": host})

    def load_all(self) -> list[Progress]:
        """Return the progress of each node in the play."""
        files = sorted(self.folder.glob("*.progress"))
        return [Progress(**json.loads(file.read_text())) for file in files]

    def save(self, progress: Progress) -> None:
        """Store a node's progress."""
        self._write(progress.host, "progress", asdict(progress))

    def load_settings(self, host: str) -> Settings:
        """Return a node's own settings, also in a task that another node has delegated to it."""
        return Settings(**self._read(host, "settings"))

    def save_settings(self, host: str, settings: Settings) -> None:
        """Store a node's settings."""
        self._write(host, "settings", asdict(settings))

    def load_usual_pods(self, kubectl: str) -> dict[str, int] | None:
        """Return how many pods of each application worked in the cluster of a command."""
        found: dict[str, int] | None = self._read(kubectl, "pods")
        return found

    def save_usual_pods(self, kubectl: str, usual: Mapping[str, int]) -> None:
        """Store those numbers."""
        self._write(kubectl, "pods", usual)

    def list_stopped(self) -> list[str]:
        """Return the nodes because of which the play has stopped."""
        nodes = self.load_all()
        blamed = {host for each in nodes for host in each.blamed_hosts}
        return [each.host for each in nodes if each.has_failed or each.host in blamed]

    def _read(self, key: str, kind: str) -> Any:
        file = self._path(key, kind)
        return json.loads(file.read_text()) if file.exists() else None

    def _write(self, key: str, kind: str, value: object) -> None:
        """Store a value, so that another process sees all of it or none."""
        self.folder.mkdir(exist_ok=True)
        draft = self.folder / f"{os.getpid()}.draft"
        draft.write_text(json.dumps(value))
        draft.replace(self._path(key, kind))

    def _path(self, key: str, kind: str) -> Path:
        return self.folder / f"{sha256(key.encode()).hexdigest()}.{kind}"


def format_progress(nodes: Sequence[Progress]) -> str:
    """Return a line for each node, below the headings."""
    return format_table([_HEADINGS, *map(_list_cells, nodes)])


def _list_cells(node: Progress) -> tuple[str, ...]:
    kernels = dict.fromkeys(filter(None, (node.first_kernel, node.kernel)))
    count = str(len(node.packages)) if node.has_installed else ""
    return node.host, count, " -> ".join(kernels), node.verdict, node.result
