"""Reads what the next boot would load, and what that changes."""
