"""Parses the settings that name other hosts."""
