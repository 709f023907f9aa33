"""A node on which the workers point the boot loader, for each loader and carrier."""

from dataclasses import replace

from tests.fakes.folder import write
from tests.fakes.kernel_images import kernel_image
from tests.unit.boot_hosts import block
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders import carriers, machines
from tests.unit.workers.fleet_host import GO, RELEASES, WAIT
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer
from trialboot.core.status_enums import Phase
from trialboot.core.trial import actions as act
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.host import records
from trialboot.records import fleet_records, trial_records
from trialboot.snapshot.boot_set_details import HashingContext, read_boot_set
from trialboot.workers import pin, take_turn, uninstall

NEW = "the candidate"


class Node:
    """A host whose older kernel is good. By itself it boots the newer one, the candidate."""

    def __init__(self, make, root):
        made = make(root)
        self.root, self.machine = root, made
        if make in carriers.MAKERS:
            self.machine = machines.of_debian(made)
        self.host = replace(made.host, run=self._run)
        if (root / "boot/grub").exists():
            write(root, "boot/grub/grubenv", block(colour="blue"))
            for name in RELEASES:
                write(root, f"boot/vmlinuz-{name}", kernel_image(name))
                write(root, f"lib/modules/{name}/kernel/a.ko")
        if not (root / "etc/trialboot").exists():
            write(root, "etc/trialboot/trialboot.toml", 'mode = "armed"\n')
        write(root, "proc/sys/kernel/random/boot_id", "b\n")
        self.machine.loader.make_default(self.machine.new)
        self.good, self.new = map(self._choice, (self.machine.old, self.machine.new))

    def _run(self, argv, **options):
        try:
            return self.machine.host.run(argv, **options)
        except OSError as error:
            raise HostError(f"{argv[0]}: {error}") from error

    def _choice(self, name):
        entry = next(each for each in self.machine.loader.state().entries if each.id == name)
        found = read_boot_set(HashingContext(host=self.host, cache={}), entry)
        return BootSetWithEntry(entry=name, boot_set=found)

    def boots(self):
        """Return what boots next; fail if its files are missing."""
        return {KNOWN_GOOD: KNOWN_GOOD, self.machine.new: NEW}[self.machine.boots().id]

    def decide(self, job):
        """Store what is decided, and return the worker that does it."""
        good, new = self.good.boot_set, self.new.boot_set
        phase, *todo = {
            "pin": (Phase.STEADY, act.Keep(good, self.good.entry), act.PinKnownGood(good)),
            "tidy": (Phase.TRIAL, act.ForgetOnce(spent=True)),
            "secure": (Phase.CONDEMNED, act.SecureRollback(good)),
            "repair": (Phase.STEADY, act.Repair(good)),
            "arm": (Phase.ARMED, act.Keep(new, self.new.entry), act.BootOnce(self.new.entry)),
            "take back": (Phase.ARMED, act.ForgetOnce()),
            "disarm": (Phase.STEADY, act.ForgetOnce(), act.Unpin()),
        }.get(job, (Phase.ARMED,))
        tried = None if phase is Phase.STEADY else self.new
        trial = flat_trial(phase=phase, known_good=good, pinned=True, candidate=tried, boot="b")
        trial = replace(trial, running=BootSetWithEntry(entry=KNOWN_GOOD, boot_set=good))
        trial_records.save_decision(self.host, Decision(trial=trial, todo=tuple(todo)))
        if job == "lose a file":
            kept = self.root / "usr/lib/trialboot/kept" / good.fingerprint
            (kept / "firmware/nic/fw.bin").unlink()
        if job == "change the default":
            self.machine.loader.make_default(self.machine.new)
        if job in {"go", "wait"}:
            permission = GO if job == "go" else WAIT
            asked = LastBoardAnswer(at="t", permission=permission, fingerprint=new.fingerprint)
            records.save(self.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
            records.save(self.host, fleet_records.PERMISSION, asked)
        return {"remove": uninstall, "go": take_turn, "wait": take_turn}.get(job, pin)

    def do(self, job):
        self.decide(job).work(self.host)

    def files(self):
        """Return all files but our records."""
        files = machines.tree(self.root)
        return {path: files[path] for path in files if self.root / "var" not in path.parents}
