"""Parses boot menus, and finds the entry that a loader would boot."""
