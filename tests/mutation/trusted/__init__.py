"""Lists the trusted code with side effects, which needs full coverage and survives no mutant.

Each group has `MODULES` (below `trialboot`), `TESTS` (folders and files) and `EQUIVALENT`
(mutants that no test can kill, each with the reason).
"""

from tests.mutation.trusted import boot_store, daemon, loaders, workers

GROUPS = {"daemon": daemon, "loaders": loaders, "boot_store": boot_store, "workers": workers}
MODULES = [name for group in GROUPS.values() for name in group.MODULES]
TESTS = sorted({place for group in GROUPS.values() for place in group.TESTS})
