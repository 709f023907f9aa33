"""Decides what a host can survive, and what to do about it."""
