"""Decides at shutdown, from the fleet's stored answer, whether the candidate is tried."""
