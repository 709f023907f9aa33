"""Decides what a screen says about a node, and what it tells the operator to do."""
