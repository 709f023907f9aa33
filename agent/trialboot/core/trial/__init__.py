"""Decides when a boot set is tried, accepted and rolled back."""
