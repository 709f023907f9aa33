"""Turns a parsed TOML file into the fields of a dataclass, and suggests corrections.

A field that is a dataclass itself is a section of the file.
"""

from collections.abc import Iterator, Mapping
from dataclasses import fields, is_dataclass
from typing import Any, Final, TypeVar, get_type_hints

from trialboot.core.formats import typo_suggestions
from trialboot.core.formats.toml_file import ConfigMistake, Key, TomlDocument
from trialboot.core.python_compat import TextEnum
from trialboot.core.text.secret_masking import MASK, mask_secrets

_MAX_SECONDS: Final = 31_536_000
"""One year. The limit also rejects inf and nan."""
_MAX_SHOWN: Final = 80
"""How many characters of a wrong value are shown: a missing quote can make it the whole file."""
_T = TypeVar("_T")


def read_settings(kind: Any, document: TomlDocument) -> tuple[dict[str, Any], list[ConfigMistake]]:
    """Return the values that a file sets, such as `{"verify.units": (...)}`, and its mistakes."""
    values: dict[str, Any] = {}
    mistakes: list[ConfigMistake] = []
    hints = dict(_iter_type_hints(kind))

    def read(table: Mapping[str, Any], section: Key) -> None:
        for name, value in table.items():
            key = (*section, name)
            hint = hints.get(".".join(key)) if "." not in name else None
            if is_dataclass(hint) and isinstance(value, Mapping):
                read(value, key)
            elif hint is None:
                mistakes.append(
                    ConfigMistake(
                        document.find_line_number(key), _describe_unknown_key(key, hints)
                    )
                )
            else:
                read_value(hint, value, key)

    def read_value(hint: Any, value: Any, key: Key) -> None:
        try:
            values[".".join(key)] = _convert_value(hint, value, ".".join(key))
        except ValueError as error:
            mistakes.append(ConfigMistake(document.find_line_number(key), str(error)))

    read(document.table, ())
    return values, mistakes


def build_settings_dataclass(kind: type[_T], values: Mapping[str, Any], section: str = "") -> _T:
    """Return the dataclass with these values, and its own defaults for all others."""
    hints = get_type_hints(kind)
    found: dict[str, Any] = {}
    for name, hint in hints.items():
        if is_dataclass(hint):
            found[name] = build_settings_dataclass(hint, values, f"{section}{name}.")  # type: ignore[arg-type]  # is_dataclass narrows to an instance too
        elif section + name in values:
            found[name] = values[section + name]
    return kind(**found)


def flatten_settings(settings: Any, section: str = "") -> Iterator[tuple[str, Any]]:
    """Yield each key of a filled dataclass with its value."""
    for each in fields(settings):
        value = getattr(settings, each.name)
        if is_dataclass(value):
            yield from flatten_settings(value, f"{section}{each.name}.")
        else:
            yield section + each.name, value


def _iter_type_hints(kind: Any, section: str = "") -> Iterator[tuple[str, Any]]:
    """Yield each key and section with the type of its value."""
    for name, hint in get_type_hints(kind).items():
        yield section + name, hint
        if is_dataclass(hint):
            yield from _iter_type_hints(hint, f"{section}{name}.")


def _describe_unknown_key(key: Key, hints: Mapping[str, Any]) -> str:
    *section, name = key
    prefix = "".join(f"{each}." for each in section)
    here = {
        each.removeprefix(prefix): hint
        for each, hint in hints.items()
        if each.startswith(prefix) and "." not in each.removeprefix(prefix)
    }
    elsewhere = [each for each in hints if each.rpartition(".")[2] == name]
    meant = typo_suggestions.find_closest_word(name, here)
    if elsewhere:
        sections = (each.rpartition(".")[0] for each in elsewhere)
        places = (f"below [{each}]" if each else "above the first section" for each in sections)
        advice = f"it belongs {' or '.join(places)}"
    elif meant:
        advice = f"write {f'[{prefix}{meant}]' if is_dataclass(here[meant]) else meant}"
    else:
        advice = f"known here: {', '.join(sorted(here))}"
    shown = ".".join(part if part.isprintable() else ascii(part) for part in key)
    return f"unknown key: {shown}; {advice}"


def _convert_value(hint: Any, value: Any, name: str) -> Any:
    """Convert a value to the field's type. Raises `ValueError` with a suggested correction."""
    if is_dataclass(hint):
        raise ValueError(f"{name} is a section: write [{name}]")
    if not _is_valid_for_type(hint, value):
        raise ValueError(f"{name} must be {_describe_expected_value(hint, value, name)}")
    if isinstance(value, list):
        return tuple(item.strip() for item in value)
    return value.strip() if hint is str else hint(value)


def _is_valid_for_type(hint: Any, value: Any) -> bool:
    if isinstance(hint, type) and issubclass(hint, TextEnum):
        return value in list(hint)
    if hint is float:
        return type(value) in {int, float} and 0 <= value <= _MAX_SECONDS
    if hint in {bool, str}:
        return type(value) is hint
    return isinstance(value, list) and all(isinstance(item, str) for item in value)


def _describe_expected_value(hint: Any, value: Any, name: str) -> str:
    """Return what a value must be, what it is instead, and what was probably meant."""
    meant: object
    if isinstance(hint, type) and issubclass(hint, TextEnum):
        wanted = " or ".join(f'"{word}"' for word in hint)
        meant = typo_suggestions.find_closest_word_with_same_initial(
            value, [str(word) for word in hint]
        )
    elif name.endswith("_days"):
        wanted, meant = "a number of days", typo_suggestions.guess_days(value)
    else:
        wanted, guess = {
            float: ("a number of seconds", typo_suggestions.guess_seconds),
            bool: ("true or false", typo_suggestions.guess_boolean),
            str: ("text in quotes", typo_suggestions.guess_string),
        }.get(hint, ("a list of names", typo_suggestions.guess_list))
        meant = guess(value)
    found = mask_secrets(typo_suggestions.format_toml_value(value))
    if MASK in found:  # a proposal would repeat the secret
        meant = None
    if len(found) > _MAX_SHOWN:
        found = f"{found[:_MAX_SHOWN]}..."
    proposal = "" if meant is None else f"; write {typo_suggestions.format_toml_value(meant)}"
    return f"{wanted}, not {found}{proposal}"
