"""Mutation tests: docs/testing.md describes them."""
