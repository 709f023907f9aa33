"""Extends the model of a host by firmware and microcode that a trial leaves behind.

FIRST is the host's own entry: a new kernel with a bad file or bad microcode. SECOND is that kernel
with the known-good's version, which exists only in the boot store and boots by our second entry.
The product's rules choose between them. Every other law holds in these worlds too.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from itertools import product
from typing import Final

from tests.unit.core.trial.model import Model, Step
from tests.unit.core.trial.model_menu import menu_of
from tests.unit.core.trial.world import FIRST, GOOD, SECOND, SETS, Family, Nature, Stage, World
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.menu import CANDIDATE, CANDIDATE_WORD, MenuEntry
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial import held_back_firmware
from trialboot.core.trial.actions import Action, BootOnce, Unpin
from trialboot.core.trial.events import Event, Judgement
from trialboot.core.trial.execution import known_good_pinning
from trialboot.core.trial.held_back_firmware import FirmwareFailure, InstalledFirmware
from trialboot.core.trial.state import Trial, is_failed_boot_set
from trialboot.core.trial.state_machine.failure_list import assign_blame_where_missing
from trialboot.core.update.changed_parts import list_requests_for_changed_firmware
from trialboot.core.update.update import Update

PARTS: Final = {Nature.WORSE: "firmware nic.bin 1", Nature.HUNG: "microcode cpu 0x2"}
"""A bad file breaks the network, and the kernel names it. Bad microcode hangs without a word."""
FAMILIES: Final = (Family.LIFE, Family.DISK, Family.LOADER, Family.BOOT_STORE, Family.FORGETS)
_ENTRY: Final = MenuEntry(
    id=CANDIDATE, title="", place=(9,), arguments=f"{CANDIDATE_WORD}={SETS[SECOND].fingerprint}"
)


class FirmwareModel(Model):
    """What can happen while a bad firmware package is installed."""

    def __init__(self) -> None:
        super().__init__()
        self._substitutes = cache(self._ask_rules)

    def roots(self) -> Iterator[Step]:
        for family, first, second in product(FAMILIES, PARTS, (Nature.SOUND, Nature.WORSE)):
            world = self._installed(first, second, Trial(), one_entry=False)
            world = self.calm(self.calm(world._replace(family=family)))
            world = self.calm(world._replace(wanted=FIRST))
            told = f"{PARTS[first]} is bad, the kernel is {second}; {family.value}"
            yield f"{told}; both are armed", world
            world = world._replace(failed_elsewhere=first is Nature.HUNG)
            world = self._settled(world if world.failed_elsewhere else self.start(world))
            self.demand(world.once == CANDIDATE, "the kernel is not tried without the firmware")
            yield f"{told}; the kernel alone is armed", world
            yield f"{told}; it has started", self.calm(self.start(world))
            yield f"{told}; its trial is over", self._settled(self.start(world))

    def reach(self, _world: World, depth: int) -> int:
        return depth

    def _settled(self, world: World) -> World:
        for _ in range(6):
            world = self.calm(world)
        return world

    @staticmethod
    def entry(_world: World, name: str) -> EntryId:
        return CANDIDATE if name == SECOND else EntryId(name)

    @staticmethod
    def loads(world: World, entry: EntryId) -> str:
        return SECOND if entry == CANDIDATE else Model.loads(world, entry)

    def packages(self, world: World) -> Iterator[Step]:
        other = FIRST if world.wanted == GOOD else GOOD
        yield f"packages: the host now wants {other}", world._replace(wanted=other)
        told = "forgets" if world.failed_elsewhere else "reports"
        flipped = world._replace(failed_elsewhere=not world.failed_elsewhere)
        yield f"the board {told} a failure of the firmware", flipped

    def _by_hand(self, world: World) -> Iterator[Step]:
        is_there = world.second_entry and SECOND in world.boot_store
        return (step for step in super()._by_hand(world) if is_there or step[1].running != SECOND)

    def tell(self, world: World, words: str, event: Event) -> list[Step]:
        is_worse = isinstance(event, Judgement) and event.verdict.outcome is Outcome.WORSE
        if is_worse and world.running == FIRST:
            event = replace(
                event, verdict=replace(event.verdict, kernel_errors=("nic.bin is bad",))
            )
        return super().tell(world, words, event)

    def seen(self, world: World):
        is_replaced = world.wanted == FIRST and self._substitutes(
            world.stored, PARTS[world.first], elsewhere=world.failed_elsewhere
        )
        return super().seen(world._replace(wanted=SECOND) if is_replaced else world)

    def _ask_rules(self, stored: int, part: str, *, elsewhere: bool) -> bool:
        trial, own = self.shelf.decisions[stored].trial, SETS[FIRST]
        if not trial.pinned or trial.known_good == own:
            return False
        update = Update(
            parts=(part, "kernel"), requests=list_requests_for_changed_firmware([part])
        )
        trial = assign_blame_where_missing(trial, {own.fingerprint: update})
        other = FirmwareFailure(parts=(part,), is_proven=True, release="", node="another")
        failures = [
            *held_back_firmware.list_own_firmware_failures(trial, update.parts),
            *[other] * elsewhere,
        ]
        installed = InstalledFirmware(changed=frozenset([part]), used=frozenset([part]))
        return bool(
            held_back_firmware.choose_firmware_to_hold_back(
                failures, installed, trial.known_good, own
            )
        )

    def _pinned(self, world: World, action: Action) -> World:
        if isinstance(action, BootOnce) and known_good_pinning.boot_set_for_candidate_entry(
            self.trial(world)
        ):
            world = world._replace(second_entry=True)
        if isinstance(action, Unpin):
            world = world._replace(second_entry=False)
        return super()._pinned(world, action)

    def _forgotten(self, world: World, needed: frozenset[str]) -> World:
        if world.second_entry:
            menu = replace(menu_of(world.default, world.once), entries=(_ENTRY,))
            is_obsolete = known_good_pinning.is_candidate_entry_obsolete(self.trial(world), menu)
            world = world._replace(second_entry=not is_obsolete)
        return super()._forgotten(world, needed)

    def check_state(self, world: World) -> None:
        super().check_state(world)
        is_there = world.second_entry and SECOND in world.boot_store
        is_due = world.once == CANDIDATE and world.stage is Stage.OPEN
        self.demand(is_there or not is_due, "unbootable: a one-shot leads to a missing entry")

    def check_calm(self, world: World) -> None:
        super().check_calm(world)
        trial = self.trial(world)
        is_free = (
            world.family is Family.LIFE and self.acts(world) and trial.known_good == SETS[GOOD]
        )
        is_due = world.failed_elsewhere and world.wanted == FIRST and world.running == GOOD
        if is_free and is_due and trial.phase is not Phase.STRANDED:
            self.demand(world.once != FIRST, "firmware that is known to fail is tried")
            is_tried = world.once == CANDIDATE or is_failed_boot_set(trial, SETS[SECOND])
            self.demand(is_tried, "bad firmware costs the kernel its trial")
