"""Lays out text for a terminal."""
