"""Decides which verdicts are kept, and how their samples are packed."""
