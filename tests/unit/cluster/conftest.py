"""Gives the tests here an API server, and a host with a kubelet's credential for it."""

from tests.unit.cluster.fixtures import api, compared, host, server

__all__ = ["api", "compared", "host", "server"]
