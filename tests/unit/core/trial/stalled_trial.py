"""A trial that stands still, with its boot sets and its menu."""

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_trial
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.menu import KNOWN_GOOD, Menu, MenuEntry
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state_types import BootSetWithEntry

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
    candidate=BootSetWithEntry(entry=EntryId("new"), boot_set=NEW),
)
