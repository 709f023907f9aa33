"""Answers whether this boot keeps the node's baseline."""
