"""The rows that several screens show."""
