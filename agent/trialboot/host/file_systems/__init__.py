"""Mounts, trees of files, their hashes, and changes to them."""
