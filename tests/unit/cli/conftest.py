"""Gives the tests of commands a shell."""

from tests.unit.cli.fixtures import node, shell

__all__ = ["node", "shell"]
