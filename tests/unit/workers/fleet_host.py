"""A folder that looks like a node with GRUB, an armed candidate, and a machine that goes down."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from tests.fakes.kernel_images import kernel_image
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import OLD, SIMPLE, Node, make_node
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.menu import KNOWN_GOOD, ResolvedEntry, resolve_next_boot_entry
from trialboot.core.rollout.board import (
    BoardMembership,
    LastBoardAnswer,
    OneShotAwaitingTurn,
    Permission,
)
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.actions import Action, BootOnce, Keep, PinKnownGood
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.loaders.grub import Grub
from trialboot.records import fleet_records, trial_records
from trialboot.snapshot.boot_set_details import HashingContext, read_boot_set
from trialboot.workers import pin

REBOOT = "  412 reboot.target start waiting\n"
RELEASES = ("6.1.0-56-amd64", "6.12.117-amd64")
GO = Permission(answer=BoardAnswer.GO, why="this node tries it first", must_report_turn=True)
WAIT = Permission(answer=BoardAnswer.WAIT, why="worker-1 tries it first")


@dataclass
class ArmedNode:
    """A node whose known-good is pinned, and whose newer kernel is armed."""

    node: Node
    jobs: str = REBOOT

    @property
    def host(self) -> Host:
        return replace(self.node.host, run=self._run)

    def _run(self, argv: Sequence[str], **options: object) -> str:
        if argv[0] == "systemctl":
            assert list(argv) == ["systemctl", "list-jobs", "--no-legend", "reboot.target"]
            return self.jobs
        return self.node.mkconfig(argv, **options)

    @property
    def candidate(self) -> BootSetWithEntry:
        return BootSetWithEntry(entry=EntryId(SIMPLE), boot_set=self.boot_set(SIMPLE))

    def boot_set(self, entry: str) -> BootSet:
        """Return what an entry would load now."""
        entries = Grub(self.host).state().entries
        source = HashingContext(host=self.host, cache={})
        found = read_boot_set(source, next(each for each in entries if each.id == entry))
        assert isinstance(found, BootSet), found
        return found

    def boots(self) -> str:
        """Return the entry that GRUB would boot now."""
        found = resolve_next_boot_entry(Grub(self.host).state())
        assert isinstance(found, ResolvedEntry), found
        return found.entry.id

    def arm(self, *, seen: bool) -> Trial:
        """Arm the newer kernel as daemon and pin worker do, on a node with a fleet or without."""
        records.save(self.host, fleet_records.MEMBERSHIP, BoardMembership(seen=seen))
        good, candidate = self.boot_set(OLD), self.candidate
        todo: tuple[Action, ...] = (
            Keep(good, EntryId(OLD)),
            PinKnownGood(good),
            Keep(candidate.boot_set, candidate.entry),
            BootOnce(candidate.entry),
        )
        trial = flat_trial(
            phase=Phase.ARMED,
            known_good=good,
            pinned=True,
            candidate=candidate,
            boot=self.host.boot_id(),
            running=BootSetWithEntry(entry=KNOWN_GOOD, boot_set=good),
        )
        trial_records.save_decision(self.host, Decision(trial=trial, todo=todo))
        pin.work(self.host)
        trial_records.save_decision(self.host, Decision(trial=trial))
        return trial

    def waiting(self) -> object:
        return records.load(self.host, fleet_records.WAITING, OneShotAwaitingTurn)

    def is_told(self, permission: Permission) -> None:
        """Leave an answer for this reboot."""
        fingerprint = self.candidate.boot_set.fingerprint
        records.save(
            self.host,
            fleet_records.PERMISSION,
            LastBoardAnswer(at="t", permission=permission, fingerprint=fingerprint),
        )


def armed_node(root: Path) -> ArmedNode:
    """Make a node with two real kernel images, whose next boot is the newer one."""
    node = make_node(root)
    node.write("/etc/trialboot/trialboot.toml", 'mode = "armed"\n')
    node.write("/proc/sys/kernel/random/boot_id", "b\n")
    for release in RELEASES:
        node.write(f"/boot/vmlinuz-{release}", "").write_bytes(kernel_image(release))
        node.write(f"/lib/modules/{release}/kernel/a.ko", f"a module of {release}")
    return ArmedNode(node)
