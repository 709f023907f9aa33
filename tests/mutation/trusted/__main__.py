"""Prints the files of the trusted `modules`, or their `tests`, for `make test`."""

import sys

from tests.mutation.trusted import MODULES, TESTS

_FILES = [f"agent/trialboot/{name.replace('.', '/')}.py" for name in MODULES]
print(*{"modules": _FILES, "tests": TESTS}[sys.argv[1]])
