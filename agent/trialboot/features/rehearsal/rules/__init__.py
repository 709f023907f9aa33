"""Decides what a rehearsal tests, and judges its result."""
