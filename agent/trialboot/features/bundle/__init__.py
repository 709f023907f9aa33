"""Bundles: keeps what a verdict was made from, and replays it on any machine."""
