"""Registers the fixtures that last for a whole run, and that several folders use.

A second registration would set up the one real API server twice.
"""

from tests.unit.cluster.fixtures import keys, real, stranger

__all__ = ["keys", "real", "stranger"]
