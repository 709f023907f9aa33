"""Decides at shutdown, from the fleet's stored answer, whether the update is tried."""
