"""Finds the changed packages that ship some lost services."""

import re
from collections.abc import Iterable
from dataclasses import replace

from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.packages.transaction import Journal, Transaction
from trialboot.core.verdict import SERVICE


def select_shippers_of_services(runs: Iterable[Transaction], losses: Iterable[str]) -> Journal:
    """Return the runs that changed a source of these losses' services, with only those changes."""
    names = [loss.removeprefix(SERVICE) for loss in losses if loss.startswith(SERVICE)]
    files = {*names, *(re.sub(r"@.*(?=\.service$)", "@", name) for name in names)}
    found = []
    for run in runs:
        sources = {source for file, source in run.services if file in files}
        rows = tuple(x for x in empty_if_unknown(run.changes) if (x.source or x.name) in sources)
        found += [replace(run, changes=rows, changed=None)] if rows else []
    return tuple(found)
