"""Prints the files of the trusted modules, for `coverage report`."""

from tests.mutation.trusted import MODULES

print(*(f"agent/trialboot/{name.replace('.', '/')}.py" for name in MODULES))
