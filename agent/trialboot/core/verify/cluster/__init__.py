"""Checks what the API server reports of the node and its pods."""
