"""The board's text and settings, and what its reports say about an update."""
