"""Answers questions about a trial for commands, screens and metrics; changes nothing."""
