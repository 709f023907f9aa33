"""Decides which events are sent, and what a program receives."""
