"""A simulated node whose snapshots derive the wanted boot set from its files, as the product's."""

from dataclasses import replace
from functools import lru_cache

from tests.fleet.member import Member
from tests.histories.files import Files, make_tree
from trialboot.core.basic_host_facts import EntryId, Package
from trialboot.core.boot_set import Fingerprint
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.trial.boot_set_to_try import FirmwareFacts, derive_wanted_boot
from trialboot.core.trial.held_back_firmware import FirmwareFailure
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import usable_previous_known_good
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.changed_parts import describe_update, list_current_dependency_versions
from trialboot.core.update.firmware_changes import firmware_changes
from trialboot.core.update.firmware_in_initrd import BootSetWithInitrdFirmware
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.update_identity import identify_changed_parts
from trialboot.features.fleet.rules.trials.failed_firmware import list_firmware_failures


class FilesMember(Member):
    """A member of a fleet with files on its disk."""

    own: Files
    image = "1"
    """That of the CNI's agent."""
    packages: tuple[Package, ...] = ()
    _elsewhere: tuple[FirmwareFailure, ...] = ()
    _inputs: tuple[object, ...] = ()
    _changed: tuple[str, ...] = ()

    def __init__(self, *given, **named) -> None:
        super().__init__(*given, **named)
        self.files: dict[Fingerprint, Files] = {}

    def unpacks(self, own: Files) -> BootSetWithEntry:
        """Install files, and return the host's own entry."""
        self.own, entry = own, self.add_entry(own)
        self.installs(entry, self._parts[entry.boot_set.fingerprint])
        return entry

    def add_entry(self, files: Files) -> BootSetWithEntry:
        boot_set = files.detail.boot_set
        name = boot_set.fingerprint
        self.files[name], self._parts[name] = files, (name,)
        return self._menu.setdefault(
            EntryId(name), BootSetWithEntry(entry=EntryId(name), boot_set=boot_set)
        )

    def poll(self, **options: bool) -> LastBoardAnswer:
        asked = super().poll(**options)
        if not self._api.is_away():
            now = self._agenda.timestamp()
            board = self._api.read(self._this_node(self._known()), now)
            found = list_firmware_failures(board, self.name, now)
            if found != self._elsewhere:
                self._elsewhere = found
                self._snapshot()
                self.wake()
        return asked

    def _kind(self):
        return super()._kind(), self._elsewhere

    def _is_waiting_for_news(self) -> bool:
        """Keep polling while firmware is held back, because the board may end that."""
        return self.wanted.boot_set == self.own.detail.boot_set and super()._is_waiting_for_news()

    def _snapshot(self) -> None:
        trial = self.trial
        if good := trial.known_good:
            inputs = (self.own, good, trial.condemned, trial.forgiven, self._elsewhere, self.image)
            if inputs != self._inputs:
                self._inputs, self._derived = inputs, self._derive(self.files[good.fingerprint])
            self.wanted, self._changed = self._derived
            self._menu[self.wanted.entry] = self.wanted
        super()._snapshot()

    def _read_next_boot(self) -> NextBoot:
        return replace(super()._read_next_boot(), parts=self._changed)

    def _identify(self, *boots_and_rows) -> BoardUpdate:
        return BoardUpdate(
            parts=identify_changed_parts(*boots_and_rows, self.packages),
            node_group=self.node_group,
        )

    def _apply(self, plan) -> Files:
        return self.own.with_plan(plan, self.files[plan.source.fingerprint]) if plan else self.own

    def _derive(self, good: Files) -> tuple[BootSetWithEntry, tuple[str, ...]]:
        """Return the wanted boot set, and its parts on the board."""
        previous, loaded = usable_previous_known_good(self.trial), good.loaded
        unpacked = (*good.unpacked, *self.own.unpacked)
        facts = FirmwareFacts(
            entry=EntryId("own"),
            own=with_copies(self.own, unpacked),
            good=with_copies(good, unpacked),
            loaded=loaded,
            elsewhere=self._elsewhere,
            read_previous=lambda: previous and with_copies(self.files[previous.fingerprint]),
            identify=self._identify,
            hash_initrds=lambda plan, _: self._apply(plan).detail.boot_set.initrd,
        )
        wanted = derive_wanted_boot(self.trial, facts)
        entry, boots = self.add_entry(self._apply(wanted.plan)), (wanted.base, wanted.detail)
        assert entry.boot_set == wanted.detail.boot_set, "the boot store would refuse it"
        rows = tuple(firmware_changes(*boots, loaded))
        present = list_current_dependency_versions(
            facts.own.detail, loaded, [("cilium-agent", self.image)]
        )
        update = describe_update(*boots, rows, loaded, present)
        return replace(entry, update=update), self._identify(*boots, rows).parts


@lru_cache(maxsize=256)
def with_copies(
    files: Files, unpacked: tuple[tuple[str, str], ...] = ()
) -> BootSetWithInitrdFirmware:
    return BootSetWithInitrdFirmware(
        replace(files.detail, unpacked=unpacked), make_tree(files.in_initrd), files.early
    )
