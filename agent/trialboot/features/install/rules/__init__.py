"""Decides which files are installed where."""
