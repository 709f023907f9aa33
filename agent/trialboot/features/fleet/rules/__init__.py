"""Decides whether the fleet lets this node try its candidate: one node first, then the others."""
