"""Plays the history of one host, or of two with a board, and lists what the product got wrong."""

import random
from dataclasses import replace
from enum import Enum
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE, Agenda
from tests.fleet.api import Api
from tests.fleet.clocks import OwnClock
from tests.histories import verdicts
from tests.histories.files import (
    Files,
    find_paths,
    list_requested,
    read_firmware,
)
from tests.histories.snapshots import FilesMember
from tests.histories.updates import Bug, Symptom, Updates
from trialboot.core.basic_host_facts import Package
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.events import Retried
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.state_machine.second_trial import open_inconclusive_failures
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.features.fleet.rules.soaks.soak import SoakObservation

PACKAGE_RUNS: Final = 6
_MAX_ROUNDS: Final = 12


class Mistake(Enum):
    ACCEPTED = "a part that always fails is accepted"
    AGAIN = "a part that always fails boots again after it was identified"
    BEHIND = "a good kernel is still not running after the next good update"
    HIDDEN = "a needed file is hidden"
    LOOP = "the trials of one update do not end"


class Reason(Enum):
    """The circumstances of a mistake, as the generator knows them."""

    NONE = "no reason"
    NEW_CNI = "by design: it broke the CNI, and the CNI was upgraded"
    NEW_FIRMWARE = "by design: it lost a device, and that device's firmware was updated"
    REPACKED = "it was repacked, and another node cannot hold it back: the kernel needs it"
    IDLE_FILE = "it came with a file that a driver lists, and does not load"
    BAD_ARGUMENT = "no boot can work: the operator has left a bad argument in place"
    NEEDS_BAD_FILE = "no boot can work: the kernel needs a new file that is bad or missing"
    NEEDS_HELD_FILE = "it needs a newer file, which has failed together with other firmware"
    FLAKY_KNOWN_GOOD = "it failed by a part that fails in some boots only, and had passed before"
    TWO_ACCIDENTS = "two of its trials met an accident"


class Host(FilesMember):
    """A node without timers: the history says when it looks and polls."""

    _looked: object = None
    _answered: object = None

    def wake(self) -> None:
        """Do nothing."""

    def _schedule(self) -> None:
        """Do nothing."""

    @property
    def known_good(self) -> Files:
        return self.files[self.trial.known_good.fingerprint]

    def looks(self) -> None:
        """Take a snapshot, unless neither the trial nor the passing of time can change it."""
        if self.trial is not self._looked or open_inconclusive_failures(self.trial):
            self._snapshot()
            self._looked = self.trial
        if self.asked and self.asked.permission.answer is BoardAnswer.WAIT:
            self._answered = None

    def asks(self) -> bool:
        """Poll until nothing changes any more; return whether the node may try its update."""
        while (now := (self.trial, self.wanted, self._api.board)) != self._answered:
            self.poll()
            self._answered = (*now[:2], self._api.board)
        return self.asked.permission.is_granted

    def accepts(self) -> None:
        only = self.trial.condemned[-1].fingerprint
        self._advance(Retried(at=self._agenda.timestamp(), only=only))


class History:
    """The course of one seed. Odd seeds have a board."""

    def __init__(self, seed: int) -> None:
        self._dice = random.Random(f"boots {seed}")  # noqa: S311  it is no secret
        self._bad_runs = [self._dice.random() < 1 / 2 for _ in range(PACKAGE_RUNS - 1)]
        self._updates, self._agenda, self._has_board = Updates(seed), Agenda(), bool(seed % 2)
        self.api = Api(
            clock=OwnClock(self._agenda),
            on_write=lambda *_: None,
            is_away=lambda: False,
            has_room=lambda _: True,
        )
        # Without a soak a history needs few polls. tests/fleet has firmware with soaks.
        self.api.board = replace(self.api.board, rules=replace(self.api.board.rules, soak=0.0))
        self.hosts = [self._add_host(name) for name in "ab"[: 1 + self._has_board]]
        self.mistakes: set[tuple[Mistake, Reason]] = set()
        self.log: list[str] = []
        self._tried: set[str] = set()
        self._identified: dict[str, tuple[str, Files]] = {}
        """Each bad part that has failed alone or was named, with the CNI and the files of then."""
        self._accidents: list[str] = []
        self._framed: set[str] = set()
        """The parts whose trial a part of the known-good has failed."""
        self._in_company: dict[str, Reason] = {}
        """The parts that have failed together with a change that no driver has noticed."""

    def _add_host(self, name: str) -> Host:
        host = Host(
            name,
            self._agenda,
            node_group="",
            reboot=lambda: None,
            api=self.api,
            is_server=False,
            observe=SoakObservation,
        )
        self.api.ready[name] = True
        host.image = host.node_group = self._updates.image
        host.starts(host.unpacks(self._updates.files))
        self._poll(host)
        host.is_judged(verdicts.SOUND)
        return host

    def play(self) -> set[tuple[Mistake, Reason]]:
        updates = self._updates
        self._settle()
        for number, is_bad in enumerate((*self._bad_runs, False)):
            self._agenda.seconds += 4 * DAY
            updates.done.clear()
            updates.draw(is_bad=is_bad)
            self.log.append(f"{', '.join(updates.done)}: {updates.files.installed}")
            for host in self.hosts:
                host.image = host.node_group = updates.image
                host.packages = (
                    Package(name="linux-firmware", architecture="all", version=str(number)),
                )
                host.unpacks(updates.files)
            self._settle()
            if not is_bad:
                self._check_kernel()
        return self.mistakes

    def _note(self, mistake: Mistake, reason: Reason = Reason.NONE) -> None:
        self.mistakes.add((mistake, reason))
        self.log.append(f"  MISTAKE: {mistake.value}; {reason.value}")

    def _settle(self) -> None:
        """Reboot each host for as long as the product wants a trial."""
        for _ in range(_MAX_ROUNDS):
            self._agenda.seconds += 7 * HOUR
            for host in self.hosts:
                host.looks()
                self._poll(host)
            if not sum(
                map(self._reboot_if_wanted, self._dice.sample(self.hosts, len(self.hosts)))
            ):
                self._check_known_goods()
                return
        self._note(Mistake.LOOP)

    def _poll(self, host: Host) -> bool:
        return not self._has_board or host.asks()

    def _reboot_if_wanted(self, host: Host) -> bool:
        if not (self._poll(host) and host.trial.phase is Phase.ARMED):
            return False
        boots = host.goes_down()
        self._agenda.seconds += 5 * MINUTE
        self._try(host, boots)
        self._poll(host)
        return True

    def _try(self, host: Host, boots: BootSetWithEntry) -> None:
        files, dice = host.files[boots.boot_set.fingerprint], self._dice
        bugs = self._updates.find_bugs(files)
        part = next((part for part, bug in bugs.items() if dice.random() < bug.chance), "")
        bug, is_noisy = bugs.get(part), dice.random() < 1 / 6
        accident = "" if bug else dice.choice(("power cut", "switch", *[""] * 28))
        new = self._updates.list_parts(files) - self._updates.list_parts(host.known_good)
        self.log.append(f"  {host.name} tries {sorted(new)}: {part} {bug or accident or 'passes'}")
        self._check_trial(bugs)
        if not (bug or accident):
            host.starts(boots)
            host.is_judged(verdicts.SOUND)
            return
        if len(new) == 1 and list_requested(files) - list_requested(host.known_good) - new:
            self._in_company |= dict.fromkeys(new, Reason.IDLE_FILE)
        self._remember_failure(new, part, bug)
        if accident == "power cut" or (bug and bug.symptom is Symptom.PANIC):
            host.starts(
                host.fails_to_start(boots, BootEndKind.PANIC if bug else BootEndKind.UNKNOWN)
            )
            is_noisy = False
        else:
            host.starts(boots)
            host.is_judged(verdicts.judge(bug, is_noisy=is_noisy))
            self._poll(host)
            host.starts(host.goes_down())
        self._agenda.seconds += 5 * MINUTE
        host.is_judged(verdicts.judge_known_good(is_noisy=is_noisy))
        if bug and bug.symptom is Symptom.INTENDED_LOSS:
            del self._updates.bugs[part]
            host.accepts()

    def _remember_failure(self, new: set[str], part: str, bug: Bug | None) -> None:
        if bug is None:
            self._accidents += new
        elif bug.chance < 1 and part not in new:
            self._framed |= new
        elif bug.always_fails and (new == {part} or bug.symptom is Symptom.NAMED_FILE):
            self._identified[part] = (self._updates.image, self._updates.files)

    # --- what must never happen -----------------------------------------------------------------

    def _check_trial(self, bugs: dict[str, Bug]) -> None:
        self._tried.update(bugs)
        for part, bug in bugs.items():
            is_missing = bug.symptom is Symptom.MISSING_FILE
            if is_missing and read_firmware(self._updates.files.installed, bug.name):
                self._note(Mistake.HIDDEN)
            elif part in self._identified:
                self._note(Mistake.AGAIN, self._explain_repetition(part, bug))

    def _explain_repetition(self, part: str, bug: Bug) -> Reason:
        image, then = self._identified[part]
        old, new = (
            {x: each.installed[x] for x in find_paths(each.installed, bug.name or "ice.pkg")}
            for each in (then, self._updates.files)
        )
        is_updated = read_firmware(old, "ice.pkg") != read_firmware(new, "ice.pkg")
        if bug.symptom is Symptom.BROKEN_CNI and image != self._updates.image:
            return Reason.NEW_CNI
        if part in self._in_company:
            return self._in_company[part]
        if old != new and bug.name.startswith("guc-") and self._has_board:
            return Reason.REPACKED
        return (
            Reason.NEW_FIRMWARE
            if is_updated and bug.symptom is Symptom.LOST_DEVICE
            else Reason.NONE
        )

    def _check_known_goods(self) -> None:
        """Look for a file that was accepted behind a stale initrd, and has never had a trial."""
        for host in self.hosts:
            rebuilt = replace(host.known_good, in_initrd=host.known_good.installed)
            bugs = self._updates.find_bugs(rebuilt)
            if any(bug.always_fails and x not in self._tried for x, bug in bugs.items()):
                self._note(Mistake.ACCEPTED)

    def _check_kernel(self) -> None:
        files = replace(self._updates.files, in_initrd=self._updates.files.installed)
        bugs = self._updates.find_bugs(files)
        kernel = f"kernel {files.kernel}"
        own = bugs.get(kernel)
        if own and own.symptom is not Symptom.INTENDED_LOSS:
            return
        for good in (x.known_good for x in self.hosts if x.known_good.kernel != files.kernel):
            asked = {name for names in good.drivers.values() for name in names}
            due = {kernel, *files.arguments}.difference(good.arguments)
            reasons = {
                Reason.BAD_ARGUMENT: bugs.keys() & {*files.arguments} - {*good.arguments},
                Reason.NEEDS_BAD_FILE: any(x.name and x.name not in asked for x in bugs.values()),
                Reason.FLAKY_KNOWN_GOOD: self._framed & due,
                Reason.TWO_ACCIDENTS: any(self._accidents.count(part) > 1 for part in due),
                Reason.NEEDS_HELD_FILE: kernel
                in self._updates.find_bugs(replace(good, kernel=files.kernel)),
            }
            self._note(Mistake.BEHIND, next(filter(reasons.get, reasons), Reason.NONE))
