"""Defines the baseline, and learns it from the samples of a sound boot."""
