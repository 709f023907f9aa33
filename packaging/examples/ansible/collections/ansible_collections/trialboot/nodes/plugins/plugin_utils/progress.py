"""Remembers how far each node has got in this run, and formats that as a table.

Each task runs in a process of its own, so the records are files. Ansible deletes their folder when
it ends.
"""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Final
from urllib.parse import quote

from .node_state import NodeState
from .table import format_table

_HEADINGS: Final = ("NODE", "PACKAGES", "KERNEL", "VERDICT", "RESULT")


@dataclass
class Progress:
    """One node's row of the table, and what its later steps need to know."""

    host: str
    first_kernel: str = ""
    kernel: str = ""
    verdict: str = ""
    result: str = "not begun"
    packages: list[str] = field(default_factory=list)
    """What its upgrade changes."""
    has_installed: bool = False
    has_rebooted: bool = False
    node_name: str = ""
    """The name of its Node, if the play drains."""
    was_cordoned: bool = False
    old_faults: list[str] = field(default_factory=list)
    """What was failing before the play first changed the node."""
    was_unharmed: bool = False
    has_asked_to_upgrade: bool = False
    is_drained: bool = False
    is_changed: bool = False
    must_reboot: bool = False
    is_held_back: bool = False
    is_put_off: bool = False
    """Its reboot waits for `servers_wait`."""
    is_url_checked: bool = False
    is_url_dead: bool = False
    has_failed: bool = False
    """The play has stopped because of this node."""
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


@dataclass(frozen=True)
class Records:
    """The progress of all nodes."""

    folder: Path

    def load(self, host: str) -> Progress:
        """Return a node's progress."""
        file = self._path(host)
        return Progress(**json.loads(file.read_text())) if file.exists() else Progress(host)

    def save(self, progress: Progress) -> None:
        """Store a node's progress, so that another process sees all of it or none."""
        self.folder.mkdir(exist_ok=True)
        file = self._path(progress.host)
        draft = file.with_suffix(".draft")
        draft.write_text(json.dumps(asdict(progress)))
        draft.replace(file)

    def list_stopped(self) -> list[str]:
        """Return the nodes at which the play has stopped."""
        found = (json.loads(file.read_text()) for file in sorted(self.folder.glob("*.json")))
        return [each["host"] for each in found if each["has_failed"]]

    def _path(self, host: str) -> Path:
        return self.folder / f"{quote(host, safe='')}.json"


def format_progress(nodes: Sequence[Progress]) -> str:
    """Return a line for each node, below the headings."""
    return format_table([_HEADINGS, *map(_list_cells, nodes)])


def _list_cells(node: Progress) -> tuple[str, ...]:
    kernels = dict.fromkeys(filter(None, (node.first_kernel, node.kernel)))
    count = str(len(node.packages)) if node.has_installed else ""
    return node.host, count, " -> ".join(kernels), node.verdict, node.result
