"""Carries one-shots: one module per carrier in the table of docs/operations/platforms.md."""
