"""Sample trials on probation."""

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.verify.samples import boot_set
from trialboot.core.facts import BootId, EntryId
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.values import Choice, Policy, Probation

EARLIER, AT, LATER = (Timestamp(f"2026-01-{day}T00:00:00Z") for day in ("09", "10", "20"))
POLICY = Policy(armed=True, probation_seconds=7 * 86400.0)
OLD, NEW, NEXT = (Choice(entry=EntryId(n), boot_set=boot_set(n)) for n in ("old", "new", "next"))
BOOT = BootId("b")
BLESSED = flat_trial(
    boot=BOOT,
    running=NEW,
    known_good=NEW.boot_set,
    previous=OLD.boot_set,
    pinned=True,
    probation=Probation(blessed=NEW, since=AT),
)
GUARDED = flat_replace(BLESSED, probation=Probation(blessed=NEW, since=AT, guard=NEW.entry))
