"""Gives the tests of writers an empty host, and one with GRUB."""

from tests.unit.loaders.host_folder import node
from tests.unit.writers.fixtures import host

__all__ = ["host", "node"]
