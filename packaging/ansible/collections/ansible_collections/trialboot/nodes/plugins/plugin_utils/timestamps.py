"""Reads the times of Kubernetes and trialboot, and writes them for the operator."""

from datetime import datetime


def parse_time(text: str) -> datetime:
    """Return the time of a text such as 2027-01-09T14:05:00Z."""
    return datetime.strptime(text, "%Y-%m-%dT%H:%M:%S%z")


def format_local_time(text: str) -> str:
    """Return such a time in the operator's zone, as in 'Sat 2027-01-09 15:05 CET'."""
    return f"{parse_time(text).astimezone():%a %Y-%m-%d %H:%M %Z}"
