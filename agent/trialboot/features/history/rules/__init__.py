"""Builds the history from trials, and finds one trial in it."""
