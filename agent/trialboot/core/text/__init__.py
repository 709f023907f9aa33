"""Makes text from other programs safe to show and to store."""
