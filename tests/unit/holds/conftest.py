"""Gives the tests here an API server."""

from tests.unit.cluster.fixtures import server

__all__ = ["server"]
