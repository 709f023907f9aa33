"""Builds a node's entry on the board from its reports."""
