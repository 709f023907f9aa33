"""Optional features, one folder each. The code that can reboot a node imports none of them.

A feature's `rules/` are pure, as `core/` is. pyproject.toml lists where the rest calls a feature.
"""
