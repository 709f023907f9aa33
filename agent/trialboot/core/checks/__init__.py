"""Decides whether a boot keeps the node's baseline."""
