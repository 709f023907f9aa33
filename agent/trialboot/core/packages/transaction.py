"""Defines a package transaction, and describes one in a line."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.moment import Moment
from trialboot.core.packages.hook_note import NOBODY, PackageManagerProcess
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.python_compat import TextEnum
from trialboot.core.text.safe_text import shorten_text
from trialboot.core.timestamp import NEVER, Timestamp

NO_REPORT: Final = "not told"
"""The manager of a change without notes."""
NO_MANAGER: Final = "no package manager"
"""The manager of a change that only the Node's status shows, such as an upgrade of k3s."""


class PackageRunState(TextEnum):
    """The states of a transaction."""

    OPEN = "open"
    CLOSED = "closed"
    FAILED = "failed"
    INTERRUPTED = "interrupted"
    SUPERSEDED = "superseded"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class HalfInstalledPackage:
    """One package that is neither installed nor removed, with dpkg's name for its state."""

    STORED_AS: ClassVar[str] = "HalfDone"
    name: str
    architecture: str
    state: str


@dataclass(frozen=True, slots=True, kw_only=True)
class AptHistoryRecord:
    """The last record of /var/log/apt/history.log. Fields that it does not have are empty."""

    STORED_AS: ClassVar[str] = "HistoryRecord"
    start: Timestamp
    """RFC 3339, UTC."""
    end: str
    """As in the file; empty if apt has not written it."""
    command: str = ""
    user: str = ""
    """Requested-By: `NAME (UID)`."""
    error: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageDatabaseState:
    """Whether the package database is consistent. Each part that could not be read is Unknown."""

    STORED_AS: ClassVar[str] = "Condition"

    half_done: tuple[HalfInstalledPackage, ...] | Unknown = ()
    updates: tuple[str, ...] | Unknown = ()
    """Files that dpkg has left in its update journal, /var/lib/dpkg/updates."""
    history: AptHistoryRecord | Unknown | None = None
    """None if apt has written none."""
    unfinished: tuple[str, ...] | Unknown = ()
    """One sentence for each run in dnf's histories that began and never ended."""


WHOLE: Final = PackageDatabaseState()


@dataclass(frozen=True, slots=True, kw_only=True)
class Transaction:
    """One run of a package manager with all its cycles, or a change without notes."""

    key: str
    """Unique in the journal, and never used again."""
    manager: str
    boot: str
    leader: PackageManagerProcess = NOBODY
    opened_at: float
    """Seconds since the kernel of `boot` started."""
    closed_at: float | None = None
    """Seconds since that start, at the last end that a note reported."""
    time: Timestamp = NEVER
    """When it opened: RFC 3339, UTC."""
    state: PackageRunState = PackageRunState.OPEN
    why: str = ""
    command: str = ""
    user: str = ""
    cycles: int = 1
    """How many times it has begun."""
    planned: tuple[str, ...] = ()
    """The names of the packages, in the order of the plan."""
    changes: tuple[PackageChange, ...] | Unknown = ()
    changed: int | None = None
    """How many changes there were, if some of them were dropped; see `count_changed_packages`."""
    with_settings: tuple[str, ...] = ()
    """The changed source packages that have a setting for sysctl, udev or modprobe."""
    services: tuple[tuple[str, str], ...] = ()
    """Each unit file that a changed source package ships, with that source."""
    in_initrd: tuple[str, ...] = ()
    """The changed packages that a hook puts into the initrd."""
    frontend: bool = False
    """A frontend reported the beginning, so notes of its dpkg runs belong to this transaction."""
    settled: bool = False
    """The package database was read after the last note."""
    heard: tuple[float, int] = (0.0, 0)
    """Time and pid of the last note, so that a note that is read twice counts once."""

    @property
    def began(self) -> Moment:
        """When it opened."""
        return Moment(at=self.time, boot=self.boot, uptime=self.opened_at)


Journal = tuple[Transaction, ...]
"""All transactions that are remembered, the newest last."""


def find_open_transaction(journal: Journal) -> Transaction | None:
    """Return the open transaction, if there is one."""
    return next((each for each in journal if each.state is PackageRunState.OPEN), None)


def count_changed_packages(transaction: Transaction) -> int | None:
    """Return how many changes a transaction made, with those that were dropped; None if unknown.

    A dropped change counts twice if a later cycle changed the same package again.
    """
    if isinstance(transaction.changes, Unknown):
        return None
    return len(transaction.changes) if transaction.changed is None else transaction.changed


_MAX_COMMAND_LENGTH: Final = 120


def describe_transaction(transaction: Transaction) -> str:
    """Return one line: manager, command, user, number of packages, how it ended and why."""
    command, user = shorten_text(transaction.command, _MAX_COMMAND_LENGTH + 1), transaction.user
    origin = ", ".join(part for part in (command, f"by {user}" if user else "") if part)
    manager = f"{transaction.manager} ({origin})" if origin else transaction.manager
    why = f": {transaction.why}" if transaction.why else ""
    line = f"{manager}: {_describe_package_count(transaction)}, {transaction.state}{why}"
    return "".join(letter if letter.isprintable() else " " for letter in line)


def _describe_package_count(transaction: Transaction) -> str:
    changes = transaction.changes
    if isinstance(changes, Unknown):
        return f"what it changed is not known ({changes.why})"
    if transaction.state is PackageRunState.OPEN:
        return f"{_format_package_count(len(transaction.planned))} planned"
    return f"{_format_package_count(count_changed_packages(transaction) or 0)} changed"


def _format_package_count(number: int) -> str:
    return "1 package" if number == 1 else f"{number} packages"
