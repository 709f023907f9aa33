"""Creates regular expressions that are compiled when they are first used.

A short command uses only one in four of the expressions that it imports.
"""

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    regex = re.compile
else:

    class regex:  # noqa: N801  it is called like `re.compile`
        """A lazily compiled regular expression with the methods of `re.Pattern`."""

        def __init__(self, text, flags=0):
            self._made_from = text, flags

        def __getattr__(self, name):
            """Look up a method in the compiled expression, and store it for the next time."""
            found = getattr(re.compile(*self._made_from), name)
            setattr(self, name, found)
            return found
