"""Gives the tests of features an empty host, and a shell for their commands."""

from tests.unit.cli.fixtures import node, shell
from tests.unit.writers.fixtures import host

__all__ = ["host", "node", "shell"]
