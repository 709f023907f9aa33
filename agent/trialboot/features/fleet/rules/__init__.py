"""Decides whether the fleet lets this node try its update: one node first, then the others."""
