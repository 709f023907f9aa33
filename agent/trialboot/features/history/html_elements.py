"""Builds HTML and SVG elements. All text in them is escaped when they are written."""

from typing import TypeAlias
from xml.etree import ElementTree as ET

from trialboot.core.text.safe_text import escape_unprintable

Element: TypeAlias = ET.Element


def make_element(kind: str, /, *inside: Element | str, **attributes: str) -> Element:
    """Return an element. In attribute names `_` becomes `-`, and a trailing `_` is dropped."""
    result = ET.Element(kind)
    for key, value in attributes.items():
        result.set(key.rstrip("_").replace("_", "-"), _escape_control_characters(value))
    last: Element | None = None
    for part in inside:
        if not isinstance(part, str):
            result.append(part)
            last = part
        elif last is None:
            result.text = (result.text or "") + _escape_control_characters(part)
        else:
            last.tail = (last.tail or "") + _escape_control_characters(part)
    return result


def _escape_control_characters(text: str) -> str:
    return escape_unprintable(text, kept="\n\t")


def serialize_page(page: Element) -> str:
    """Return a whole page as HTML."""
    text = ET.tostring(page, encoding="unicode", method="html")
    return f"<!DOCTYPE html>\n{text}\n"
