"""Carries one-shots: one module per carrier in the table of docs/operations/one-shots.md."""
