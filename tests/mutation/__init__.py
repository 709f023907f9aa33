"""Mutation tests: docs/dev/testing.md describes them."""
