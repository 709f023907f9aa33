"""Real runs of apt, aptitude, unattended-upgrades and dpkg, as the journal has them."""

import time
from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.fakes.folder import folder_host
from tests.system import toys
from tests.system.conftest import on_each_suite
from tests.system.packages import Installed, apt
from trialboot.core.basic_host_facts import BootId, Package
from trialboot.core.moment import Moment
from trialboot.core.packages.hook_note import HookNote
from trialboot.core.packages.package_changes import diff_packages
from trialboot.core.packages.package_run_journal import (
    apply_notes_to_package_journal,
    merge_database_diff_into_journal,
)
from trialboot.core.packages.transaction import (
    NO_REPORT,
    Journal,
    PackageRunState,
    Transaction,
    describe_transaction,
)
from trialboot.host.host import Host
from trialboot.readers.packages import read_dpkg_database

FOREIGN = "/etc/apt/apt.conf.d/90toy"
NOW = "2100-01-01T00:00:00Z"


@pytest.fixture(autouse=True)
def _in_utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Read apt's local times as the roots have them, where no time zone is set."""
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


RUN = ["begin", "end"]
DPKG_RUN = ["dpkg-begin", "dpkg-end"]


class Daemon:
    """Does with notes and database what trialbootd does; nothing of a run lives when it looks."""

    def __init__(self, debian: Installed) -> None:
        self._debian = debian
        self._host = folder_host(debian.place)
        self._journal: Journal = ()
        self._packages = self._read()
        self._looks = 0
        self.events: list[str] = []
        """What the hooks had told when it looked last."""

    def _read(self) -> tuple[Package, ...]:
        packages = read_dpkg_database(self._host).packages
        assert isinstance(packages, tuple)
        return packages

    def look(self) -> list[Transaction]:
        """Give the transactions that came since the last look."""
        boot: BootId = Host().boot_id()
        known = len(self._journal)
        self._looks += 1
        before, self._packages = self._packages, self._read()
        notes = [self._numbered(note) for note in self._debian.notes()]
        assert all(note.whole for note in notes)
        self.events = [note.event for note in notes]
        journal = apply_notes_to_package_journal(
            self._journal, notes, boot=boot, uptime=0.0, alive=frozenset(), locked=False
        )
        self._journal = merge_database_diff_into_journal(
            journal,
            read_dpkg_database(self._host).condition,
            diff_packages(before, self._packages),
            now=Moment(boot=boot, uptime=Host().uptime(), at=NOW),
            alive=frozenset(),
            locked=False,
        )
        assert all(each.state is not PackageRunState.OPEN for each in self._journal)
        return list(self._journal[known:])

    def _numbered(self, note: HookNote) -> HookNote:
        """Give processes other numbers after each look: in a root they start at 1 each time."""
        first = 1000 * self._looks
        chain = tuple(replace(leader, pid=first + leader.pid) for leader in note.chain)
        return replace(note, chain=chain)


def changes(transaction: Transaction) -> dict[str, str]:
    assert isinstance(transaction.changes, tuple)
    return {each.name: f"{each.before}→{each.after}" for each in transaction.changes}


def test_apt_run_is_recorded_with_command_and_changed_packages(debian: Installed) -> None:
    daemon = Daemon(debian)
    debian.apt("install", "toy-b=1.0", "toy-a=1.0")
    (one,) = daemon.look()
    assert (one.state, one.cycles, one.leader.name) == (PackageRunState.CLOSED, 1, "apt-get")
    assert changes(one) == {"toy-a": "→1.0", "toy-b": "→1.0"}
    assert describe_transaction(one) == (
        "apt (apt-get -q -y install toy-b=1.0 toy-a=1.0): 2 packages changed, closed"
    )
    debian.apt("dist-upgrade")
    (two,) = daemon.look()
    assert changes(two) == {"toy-a": "1.0→2.0", "toy-b": "1.0→2.0"}
    debian.apt("purge", "toy-a")
    (three,) = daemon.look()
    assert changes(three) == {"toy-a": "2.0→", "toy-b": "2.0→"}


@pytest.mark.parametrize(
    ("words", "changed"),
    [
        # Its triggers run in the middle.
        (f"dpkg -i {toys.file_name('toy-firmware-usr', '1.0')}", {"toy-firmware-usr": "→1.0"}),
        ("aptitude -q -y install toy-b", {"toy-a": "→2.0", "toy-b": "→2.0"}),
    ],
    ids=["dpkg", "aptitude"],
)
def test_dpkg_or_aptitude_run_is_recorded_as_one_transaction(
    debian: Installed, words: str, changed: dict[str, str]
) -> None:
    daemon = Daemon(debian)
    debian.run(*words.split())
    (one,) = daemon.look()
    assert (one.manager, one.state, one.cycles) == (
        words.partition(" ")[0],
        PackageRunState.CLOSED,
        1,
    )
    assert changes(one) == changed


@pytest.mark.parametrize(("minimal", "least", "most"), [("true", 10, 20), ("false", 1, 2)])
def test_unattended_upgrades_run_is_recorded_as_one_transaction(
    debian: Installed, minimal: str, least: int, most: int
) -> None:
    daemon = Daemon(debian)
    load = [toy.name for toy in toys.toys() if toy.name.startswith("toy-load-")]
    debian.apt("install", *(f"{name}=1.0" for name in load))
    daemon.look()
    debian.write(
        "/etc/apt/apt.conf.d/52toys",
        f'Unattended-Upgrade::Origins-Pattern {{ "origin={toys.ORIGIN}"; }};\n'
        f'Unattended-Upgrade::MinimalSteps "{minimal}";\n',
    )
    debian.run("unattended-upgrade", "--verbose")
    (one,) = daemon.look()
    assert (one.manager, one.state) == ("unattended-upgrades", PackageRunState.CLOSED)
    assert least <= one.cycles <= most
    assert changes(one) == dict.fromkeys(load, "1.0→2.0")


def test_broken_install_is_recorded_as_failed_and_later_fix_as_completed(
    debian: Installed,
) -> None:
    daemon = Daemon(debian)
    debian.write(toys.FAIL, "")
    debian.try_run(*apt("install", "toy-fails"))
    (failed,) = daemon.look()
    assert failed.state is PackageRunState.FAILED
    assert failed.why.startswith("toy-fails is half-configured; apt says: Sub-process")
    assert daemon.events == RUN
    debian.run("rm", toys.FAIL)
    debian.apt("install", "--fix-broken")
    (repaired,) = daemon.look()
    assert (repaired.state, repaired.why, changes(repaired)) == (PackageRunState.CLOSED, "", {})
    assert daemon.events == RUN


@on_each_suite
def test_killed_apt_is_recorded_as_interrupted_and_later_fix_as_completed(
    debian: Installed,
) -> None:
    daemon = Daemon(debian)
    with debian.at_terminal("apt-get -q -y install toy-sleeps; sleep 600") as terminal:
        terminal.wait_for(toys.ASLEEP)
        terminal.kill("apt-get")
        debian.write(toys.WAKE, "")
    (killed,) = daemon.look()
    assert (killed.state, changes(killed)) == (PackageRunState.INTERRUPTED, {"toy-sleeps": "→2.0"})
    assert killed.why.startswith("apt-get (process ")
    assert killed.command == "apt-get -q -y install toy-sleeps"
    assert daemon.events == ["begin"]
    debian.run("dpkg", "--configure", "-a")
    (repaired,) = daemon.look()
    assert (repaired.manager, repaired.state) == ("dpkg", PackageRunState.CLOSED)
    assert daemon.events == DPKG_RUN
    assert debian.audit() == ""


@on_each_suite
def test_transaction_is_marked_failed_if_dpkg_is_killed_during_apt_run(debian: Installed) -> None:
    daemon = Daemon(debian)
    with debian.at_terminal("apt-get -q -y install toy-sleeps; echo code=$?") as terminal:
        terminal.wait_for(toys.ASLEEP)
        terminal.kill("dpkg")
        terminal.wait_for("code=100")
    (failed,) = daemon.look()
    assert failed.state is PackageRunState.FAILED
    assert failed.why.startswith("toy-sleeps is ")
    assert "dpkg was interrupted while updating its database; apt says: Sub-process" in failed.why
    assert daemon.events == RUN


def test_killed_standalone_dpkg_is_recorded_as_interrupted(debian: Installed) -> None:
    daemon = Daemon(debian)
    package = toys.file_name("toy-sleeps", "2.0")
    with debian.at_terminal(f"dpkg -i {package}; echo code=$?") as terminal:
        terminal.wait_for(toys.ASLEEP)
        terminal.kill("dpkg")
        terminal.wait_for("code=137")
    (killed,) = daemon.look()
    assert (killed.manager, killed.state) == ("dpkg", PackageRunState.INTERRUPTED)
    assert daemon.events == ["dpkg-begin"]


def test_apt_run_aborted_by_third_party_hook_is_recorded_as_interrupted(
    debian: Installed,
) -> None:
    daemon = Daemon(debian)
    debian.write(FOREIGN, 'DPkg::Pre-Install-Pkgs { "false"; };\n')
    debian.try_run(*apt("install", "toy-a"))
    debian.run("rm", FOREIGN)
    (vetoed,) = daemon.look()
    debian.apt("install", "toy-a")
    (closed,) = daemon.look()
    assert (vetoed.state, vetoed.planned) == (PackageRunState.INTERRUPTED, ("toy-a",))
    assert changes(vetoed) == {}
    assert (closed.state, changes(closed)) == (PackageRunState.CLOSED, {"toy-a": "→2.0"})


def test_dpkg_run_without_hooks_is_detected_from_package_database(debian: Installed) -> None:
    daemon = Daemon(debian)
    debian.run("rm", "/etc/dpkg/dpkg.cfg.d/trialboot")
    debian.run("dpkg", "-i", toys.file_name("toy-a", "1.0"))
    (one,) = daemon.look()
    assert (one.manager, one.state, changes(one)) == (
        NO_REPORT,
        PackageRunState.CLOSED,
        {"toy-a": "→1.0"},
    )
    assert daemon.look() == []
