"""Registers the fixtures that last for a whole run, and that several folders use.

A second registration would set up the one real API server twice.
"""

import os

from tests.unit.cluster.fixtures import keys, real, stranger

__all__ = ["keys", "real", "stranger"]

# Commands are run by root on the hosts of these tests, which are only folders. A test that needs
# root's real rights asks `os.getuid`.
if os.getuid():
    os.geteuid = lambda: 0
