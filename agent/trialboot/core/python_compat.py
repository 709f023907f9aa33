"""Adds what Python 3.10 lacks: an enum that prints as its value."""

from enum import Enum


class TextEnum(str, Enum):
    """An enum that is written as its value, in text, in JSON and in the journal."""

    __str__ = str.__str__
