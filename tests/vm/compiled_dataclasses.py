"""Gives `dataclasses` the methods that it generates as bytecode, which is looked up by their text.

Compiling them is half of a worker's imports. This file runs by itself once, to make the table, and
is imported at each start of Python in an emulated guest, which only reads it. Text that is not in
the table is compiled as usual.
"""

# ruff: noqa: S102, S302  it runs what `dataclasses` would run, from a table that it has written

import contextlib
import dataclasses
import marshal
import sys
from typing import Any

_TABLE = __file__.removesuffix(".py") + ".marshal"


def use_table() -> None:
    """Make `dataclasses` run the table's bytecode in place of compiling the same text."""
    with open(_TABLE, "rb") as file:  # noqa: PTH123  pathlib would be one more import
        table = marshal.loads(file.read())

    def run(text: str, *namespaces: Any) -> None:
        exec(marshal.loads(table[text]) if text in table else text, *namespaces)

    vars(dataclasses)["exec"] = run


def _write_table(site: str) -> None:
    """Import each module of the trialboot in a folder, and store what `dataclasses` compiles."""
    import pkgutil  # noqa: PLC0415  the guest does not need it

    table = {}

    def run(text: str, *namespaces: Any) -> None:
        table[text] = marshal.dumps(compile(text, "<string>", "exec"))
        exec(text, *namespaces)

    vars(dataclasses)["exec"] = run
    sys.path.insert(0, site)
    for module in pkgutil.walk_packages([f"{site}/trialboot"], "trialboot."):
        if not module.name.endswith("__main__"):
            with contextlib.suppress(ImportError):  # this Python may lack a library
                __import__(module.name)
    with open(_TABLE, "wb") as file:  # noqa: PTH123  as above
        marshal.dump(table, file)


if __name__ == "__main__":
    _write_table(sys.argv[1])
