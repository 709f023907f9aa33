"""Turns the daemon's values into the state."""
