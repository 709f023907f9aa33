"""Parses the sections of systemd's configuration files (systemd.syntax(7))."""

from typing import NamedTuple


class ConfigSection(NamedTuple):
    """One section. Another one of the same name may follow."""

    name: str
    settings: list[tuple[str, str]]
    """Each key with its value, in order. A key may be repeated."""


def parse_systemd_sections(text: str) -> list[ConfigSection]:
    """Return the sections of one file. Like systemd, ignore what stands before the first."""
    lines = (line.strip() for line in text.removeprefix("\ufeff").split("\n"))
    content = "".join(f"{line}\n" for line in lines if not line.startswith(("#", ";")))
    sections: list[ConfigSection] = []
    for line in content.replace("\\\n", " ").split("\n"):
        key, equals, value = line.partition("=")
        if line.startswith("["):
            sections.append(ConfigSection(line.strip("[] "), []))
        elif equals and sections:
            sections[-1].settings.append((key.strip(), value.strip()))
    return sections


def parse_systemd_boolean(value: str) -> bool | None:
    """Return what a value means; None if it is no boolean."""
    if value.lower() in {"1", "yes", "y", "true", "t", "on"}:
        return True
    return False if value.lower() in {"0", "no", "n", "false", "f", "off"} else None
