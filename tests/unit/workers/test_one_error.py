"""One file operation of a worker that points the boot loader fails, and the worker goes on."""

import itertools
import re
import shutil
from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.fakes.kernel_images import kernel_image
from tests.unit.boot_hosts import block
from tests.unit.loaders import machines, test_every_carrier
from tests.unit.loaders.host_folder import failing_once
from tests.unit.workers.fleet_host import GO, RELEASES, WAIT
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.gate.board import Asked, Membership
from trialboot.core.loaders.menu import KNOWN_GOOD
from trialboot.core.trial import actions as act
from trialboot.core.trial.values import Choice, Decision, Trial
from trialboot.core.words import Phase
from trialboot.nextboot.detail import HashedFiles, read_boot_set
from trialboot.workers import pin, take_turn, uninstall
from trialboot.writers import store
from trialboot.writers.vault import boot_sets

NEW = "the candidate"
KEPT = [
    ("pin", [], KNOWN_GOOD),
    ("tidy", ["pin"], KNOWN_GOOD),
    ("secure", ["pin"], KNOWN_GOOD),
    ("repair", ["pin", "lose a file"], KNOWN_GOOD),
]
"""What is done, what was done before, and what boots in the end."""
ONCE = [
    ("arm", ["pin"], NEW),
    ("go", ["pin"], NEW),
    ("take back", ["pin", "arm"], KNOWN_GOOD),
    ("secure", ["pin", "arm", "change the default"], KNOWN_GOOD),
    ("wait", ["pin", "arm", "change the default"], KNOWN_GOOD),
    ("disarm", ["pin", "arm"], NEW),
    ("remove", ["pin", "arm"], NEW),
]
"""The same with a one-shot, which some hosts carry otherwise."""
CASES = [
    *itertools.product(machines.MAKERS, (*KEPT, *ONCE)),
    *itertools.product(test_every_carrier.MAKERS, ONCE),
]
STEP = 11
"""With 1 each place fails, by each way that leads there: that takes minutes."""
TOLD = "this reboot tries|may boot without|is not known|cannot be read|may not be the known-good"
"""How a shutdown says that the candidate boots, or may."""


class Node:
    """A host whose older kernel is good. By itself it boots the newer one, the candidate."""

    def __init__(self, make, root):
        made = make(root)
        self.root, self.machine = root, made
        if make in test_every_carrier.MAKERS:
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
        found = read_boot_set(HashedFiles(host=self.host, cache={}), entry)
        return Choice(entry=name, boot_set=found)

    def boots(self):
        """Return what boots next; fail if its files are missing."""
        return {KNOWN_GOOD: KNOWN_GOOD, self.machine.new: NEW}[self.machine.boots().id]

    def decide(self, job):
        """Store what is decided, and return the worker that does it."""
        good, new = self.good.boot_set, self.new.boot_set
        phase, *todo = {
            "pin": (Phase.STEADY, act.Keep(good, self.good.entry), act.PinKnownGood(good)),
            "tidy": (Phase.TRIAL, act.ForgetOnce(spent=True)),
            "secure": (Phase.CONDEMNED, act.Secure(good)),
            "repair": (Phase.STEADY, act.Repair(good)),
            "arm": (Phase.ARMED, act.Keep(new, self.new.entry), act.BootOnce(self.new.entry)),
            "take back": (Phase.ARMED, act.ForgetOnce()),
            "disarm": (Phase.STEADY, act.ForgetOnce(), act.Unpin()),
        }.get(job, (Phase.ARMED,))
        trial = Trial(phase=phase, known_good=good, pinned=True, candidate=self.new, boot="b")
        trial = replace(trial, running=Choice(entry=KNOWN_GOOD, boot_set=good))
        store.save_decision(self.host, Decision(trial=trial, todo=tuple(todo)))
        if job == "lose a file":
            kept = self.root / "usr/lib/trialboot/kept" / good.fingerprint
            (kept / "firmware/nic/fw.bin").unlink()
        if job == "change the default":
            self.machine.loader.make_default(self.machine.new)
        if job in {"go", "wait"}:
            permission = GO if job == "go" else WAIT
            asked = Asked(at="t", permission=permission, fingerprint=new.fingerprint)
            store.save(self.host, store.MEMBERSHIP, Membership(seen=True))
            store.save(self.host, store.PERMISSION, asked)
        return {"remove": uninstall, "go": take_turn, "wait": take_turn}.get(job, pin)

    def do(self, job):
        self.decide(job).work(self.host)

    def files(self):
        """Return all files but our records."""
        files = machines.tree(self.root)
        return {path: files[path] for path in files if self.root / "var" not in path.parents}


@pytest.mark.deep
def test_after_one_error_the_host_boots_what_it_did_or_what_was_decided(tmp_path, capsys):
    seen, wrong = set(), []
    for number, (make, (job, before, end)) in enumerate(CASES):
        root, copy = tmp_path / f"{number}", tmp_path / f"{number} as it was"
        root.mkdir()
        node = Node(make, root)
        own = node.files()
        for each in before:
            node.do(each)
        start = node.boots()
        shutil.copytree(root, copy, symlinks=True)
        while what := fail(node, job, seen, capsys):
            found = (*faults(node, job, what, start, end), *after_all(node, job, end, own))
            wrong += [(make.__name__, job, *what, why) for why in found]
            shutil.rmtree(root)
            shutil.copytree(copy, root, symlinks=True)
    assert wrong == []


def fail(node, job, seen, capsys):
    """Do this with one error; return what has failed and what was said. Nothing if none came."""
    worker, said = node.decide(job), ""
    capsys.readouterr()
    with failing_once(node.root, seen, step=STEP) as failure:
        try:
            worker.work(node.host)
        except (TrialbootError, OSError) as error:
            said = str(error)
    return failure.what and (failure.what, said + capsys.readouterr().out)


def faults(node, job, what, start, end):
    """Say what is wrong right after an error."""
    (failed, said), boots = what, node.boots()
    if boots not in {start, end, KNOWN_GOOD}:
        yield f"boots {boots}"
    if boots != end and not said and not node.host.exists(store.WAITING):
        yield f"boots {boots}, and says nothing"
    # Where the kernel does not show a device, that counts as one that has left.
    is_told = "/sys/devices/" in failed or re.search(TOLD, said)
    if job in {"go", "wait"} and boots == NEW and not is_told:
        yield "boots a candidate that has no permission"


def after_all(node, job, end, own):
    """Do the same again, then give the host back; say what is not as it should be."""
    node.do(job)
    if node.boots() != end:
        yield f"boots {node.boots()} at last"
    node.do("disarm")
    for each in (node.good, node.new):
        boot_sets.drop(node.host, each.boot_set.fingerprint)
    now = node.files()
    yield from (f"{path} is another" for path in {*now, *own} if now.get(path) != own.get(path))
