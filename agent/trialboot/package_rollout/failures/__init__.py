"""What counts against a node's package runs, and what frees their versions again."""
