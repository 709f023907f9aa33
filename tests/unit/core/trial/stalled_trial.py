"""A trial that stands still, with its boot sets and its menu."""

from tests.unit.core.trial.flat import flat_trial
from tests.unit.core.verify.samples import boot_set
from trialboot.core.facts import EntryId
from trialboot.core.loaders.menu import KNOWN_GOOD, Menu, MenuEntry
from trialboot.core.trial.values import Choice
from trialboot.core.words import Phase

GOOD, NEW = boot_set("old"), boot_set("new")
OWN = MenuEntry(
    id=KNOWN_GOOD,
    title="known-good",
    place=(0,),
    arguments=f"ro trialboot.boot={GOOD.fingerprint}",
)
OTHER = MenuEntry(id=EntryId("new"), title="new", place=(1,), kernel="/vmlinuz", arguments="ro")
OLD = MenuEntry(id=EntryId("old"), title="old", place=(2,), kernel="/old", arguments="ro")
MENU = Menu(entries=(OWN, OTHER, OLD), default_spec="saved", saved=KNOWN_GOOD)
TRIAL = flat_trial(
    phase=Phase.ARMED,
    known_good=GOOD,
    pinned=True,
    candidate=Choice(entry=EntryId("new"), boot_set=NEW),
)
