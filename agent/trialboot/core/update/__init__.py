"""Compares two boots, and rates the risk of each change."""
