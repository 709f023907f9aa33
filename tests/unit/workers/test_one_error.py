"""One file operation of a worker that points the boot loader fails, and the worker goes on."""

import itertools
import re
import shutil

import pytest

from tests.unit.loaders import carriers, machines
from tests.unit.loaders.host_folder import failing_once
from tests.unit.workers.pinned_node import NEW, Node
from trialboot.core.errors import TrialbootError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.records import fleet_records
from trialboot.writers.boot_store import boot_sets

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
    *itertools.product(carriers.MAKERS, ONCE),
]
STEP = 11
"""With 1 each place fails, by each way that leads there: that takes minutes."""
TOLD = "this reboot tries|may boot without|is not known|cannot be read|may not be the known-good"
"""How a shutdown says that the candidate boots, or may."""


@pytest.mark.deep
@pytest.mark.long
def test_single_io_error_leaves_next_boot_either_unchanged_or_as_intended(tmp_path, capsys):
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
    if boots != end and not said and not node.host.exists(fleet_records.WAITING):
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
        boot_sets.delete_boot_set(node.host, each.boot_set.fingerprint)
    now = node.files()
    yield from (f"{path} is another" for path in {*now, *own} if now.get(path) != own.get(path))
