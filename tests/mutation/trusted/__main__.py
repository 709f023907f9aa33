"""Prints the files of the trusted `modules`, or their `tests`, for `make test`."""

import sys

from tests.mutation.trusted import MODULES, TESTS

# The core has a coverage run of its own.
_OUTSIDE_CORE = [name for name in MODULES if not name.startswith("core.")]
_FILES = [f"agent/trialboot/{name.replace('.', '/')}.py" for name in _OUTSIDE_CORE]
print(*{"modules": _FILES, "tests": TESTS}[sys.argv[1]])
