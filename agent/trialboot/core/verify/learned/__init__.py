"""Defines the contract, and learns it from the samples of a sound boot."""
