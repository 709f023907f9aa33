"""Builds systemd-boot's menu, and finds the entry that loader.conf and EFI variables select.

It follows src/boot/boot.c of https://github.com/systemd/systemd. A unified kernel image (type 2)
that is not understood stays in the menu: if a setting may select it, the result is unknown.
"""

import json
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from typing import Final

from trialboot.core.architecture import X86_64
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.menus.bls import (
    BootEntry,
    EntryFile,
    has_no_tries_left,
    parse_entry,
    parse_key_values,
    sort_entries,
    strip_boot_counters,
)
from trialboot.core.menus.entry_id_patterns import escape_glob, matches_pattern, parse_glob_pattern
from trialboot.core.menus.menu import (
    KNOWN_GOOD,
    OUR_ENTRIES,
    SYSTEMD_BOOT,
    Menu,
    MenuEntry,
    known_good_fingerprint,
)
from trialboot.core.menus.uki import ImageFile
from trialboot.core.text.secret_masking import mask_secrets

LOADER_VENDOR: Final = "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
"""The vendor GUID of the EFI variables (https://systemd.io/BOOT_LOADER_INTERFACE/)."""
VARIABLE_LIMIT: Final = 8192
"""The maximum size of an EFI variable, in bytes."""
OURS: Final = f"{KNOWN_GOOD}.conf"
"""The file name of the known-good entry, which systemd-boot also uses as its id."""
ENTRY_DEFAULT: Final = 1 << 2
ENTRY_ONE_SHOT: Final = 1 << 3
ENTRY_PREFERRED: Final = 1 << 19
"""Bits of LoaderFeatures, each for the support of one variable.

LoaderEntryPreferred exists since version 260, and takes precedence over the default.
"""

_SAVED: Final = "@saved"
_TIMEOUT: Final = re.compile(r"menu-(?:force|hidden|disabled)|[0-9]{1,10}", re.ASCII)
_WAIT_FOREVER: Final = frozenset({"menu-force", "4294967295"})
"""The timeouts that make the menu wait for a key; bootctl writes the number."""
_AUTOMATIC: Final = "auto-"
"""The id prefix of entries that systemd-boot detects: Windows, a shell, firmware settings."""
_VERSION: Final = re.compile(r"systemd-boot (\d{1,4})", re.ASCII)
_COUNTED_UNTIL, _PLAIN_SINCE = 256, 259
"""The last version whose ids contain boot counters, and the first whose ids never do.

257 and 258 got the change as a patch (https://github.com/systemd/systemd/pull/38897).
"""
_REBOOTS_SINCE: Final = 258
"""The first version that supports `reboot-on-error` in loader.conf."""
_YES: Final = frozenset({"yes", "y", "true", "t", "on", "1"})
_NOT_YES: Final = frozenset({"no", "n", "false", "f", "off", "0", "auto"})
_PATTERNS_SINCE: Final = 250
"""The first version that accepts patterns in its variables; older ones need an id."""
_ATTRIBUTES_SIZE: Final = 4
_FEATURES_SIZE: Final = 12
"""The size of LoaderFeatures, in bytes: the attributes and a 64-bit number."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OriginalLoaderSettings:
    """The host's original settings, which `remove` restores. Each is empty if it was not set."""

    default: str = ""
    """LoaderEntryDefault."""
    last: str = ""
    """LoaderEntryLastBooted: the loader deletes it while a default is set."""
    preferred: str = ""
    """LoaderEntryPreferred."""


NOTHING_BEFORE: Final = OriginalLoaderSettings()


@dataclass(frozen=True, slots=True, kw_only=True)
class EntrySelectionSettings:
    """The settings that choose an entry: ids or patterns; empty if not set."""

    file: str = ""
    """`default` of loader.conf."""
    default: str = ""
    """LoaderEntryDefault."""
    once: str = ""
    """LoaderEntryOneShot."""
    last: str = ""
    """LoaderEntryLastBooted: what `@saved` stands for."""
    booted: str = ""
    """LoaderEntrySelected: the entry of this boot."""
    preferred: str = ""
    """LoaderEntryPreferred, if supported: it overrides the default, but skips bad entries."""
    file_preferred: str = ""
    """`preferred` of loader.conf."""
    is_counted: bool | None = None
    """Whether the loader's ids contain boot counters; None if that is not known."""
    before: OriginalLoaderSettings = NOTHING_BEFORE
    """Replaces `default`, `last` and `preferred` while those are ours."""
    waits: str = ""
    """Why the loader waits at its menu instead of booting by itself; empty if it does not."""
    architecture: str = X86_64.efi
    """The EFI architecture name. The loader hides entries for other architectures."""


_EITHER: Final = EntrySelectionSettings()
"""Settings for a loader whose ids may or may not contain boot counters."""


def parse_string_variable(raw: bytes) -> str | Unknown:
    """Parse an EFI variable that holds a string, as efivarfs shows it.

    Four bytes of attributes, then UTF-16LE up to the first NUL
    (Documentation/filesystems/efivarfs.rst).
    """
    if len(raw) < _ATTRIBUTES_SIZE or len(raw) > VARIABLE_LIMIT:
        return Unknown("its size is invalid for this variable")
    try:
        return raw[_ATTRIBUTES_SIZE:].decode("utf-16-le").partition("\0")[0]
    except UnicodeDecodeError:
        return Unknown("it is not UTF-16")


def encode_string_variable(value: str) -> bytes:
    """Encode a string variable, without attributes. Raises `UnicodeEncodeError`."""
    return value.encode("utf-16-le") + b"\0\0"


def parse_entry_ids(raw: bytes) -> tuple[str, ...]:
    """Parse LoaderEntries: the ids of all entries, each terminated by a NUL."""
    return tuple(filter(None, raw[_ATTRIBUTES_SIZE:].decode("utf-16-le", "replace").split("\0")))


def ids_have_boot_counters(info: str, names: Sequence[str]) -> bool | None:
    """Return whether a loader's ids contain boot counters; None if that is not known.

    `info` is LoaderInfo, `names` are the ids of LoaderEntries.
    """
    version = _VERSION.match(info)
    if any(name != strip_boot_counters(name) for name in names):
        return True
    if version is None or _COUNTED_UNTIL < int(version[1]) < _PLAIN_SINCE:
        return None
    return int(version[1]) <= _COUNTED_UNTIL


def parse_loader_features(raw: bytes) -> int | Unknown:
    """Parse LoaderFeatures: a 64-bit number after the attributes."""
    if len(raw) != _FEATURES_SIZE:
        return Unknown("LoaderFeatures is not eight bytes long")
    return int.from_bytes(raw[_ATTRIBUTES_SIZE:], "little")


def parse_original_settings(text: str) -> OriginalLoaderSettings | Unknown:
    """Parse the output of `format_original_settings`."""
    try:
        record = json.loads(text)
        default, last = str(record["default"]), str(record["last"])
        return OriginalLoaderSettings(
            default=default, last=last, preferred=str(record.get("preferred", ""))
        )
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return Unknown("it is not what trialboot wrote")


def format_original_settings(before: OriginalLoaderSettings) -> str:
    """Return the host's own settings as JSON."""
    return json.dumps(asdict(before)) + "\n"


def format_known_good_entry(
    release: str, files: Sequence[tuple[str, str]], options: str, entry: EntryId = KNOWN_GOOD
) -> str:
    """Return the text of our entry. The known-good sorts first, and boots without variables.

    `files` are the keys and paths of the files that it loads; paths are relative to the boot
    partition. Raises `ValueError` if a line would be parsed differently than it was written.
    """
    lines = [
        ("title", f"{entry.replace('-', ': ', 1)} {release} (kept)"),
        ("version", release),
        ("sort-key", f"0{OUR_ENTRIES.index(entry)}-trialboot"),
        *files,
        ("options", options),
    ]
    text = "# Written by trialboot; it is written again when it is changed.\n"
    text += "".join(f"{key} {value}\n" for key, value in lines)
    if list(parse_key_values(text)) != lines:
        raise ValueError(f"no boot entry can say: {mask_secrets(options)}")
    return text


def parse_loader_conf_setting(text: str, setting: str = "default") -> str:
    """Return the last value of a setting in loader.conf, ignoring an unknown `@name`."""
    values = [value for key, value in parse_key_values(text) if key == setting]
    known = [v for v in values if not v.startswith("@") or v.lower() == _SAVED]
    return known[-1] if known else ""


def why_menu_waits_for_key(settings: str, variable: str) -> str:
    """Return why the loader waits at its menu for a key; empty if it boots by itself.

    `settings` is loader.conf, `variable` is LoaderConfigTimeout, which takes precedence.
    """
    written = [value for key, value in parse_key_values(settings) if key == "timeout"]
    timeouts = [("loader.conf", value) for value in written if _TIMEOUT.fullmatch(value)]
    if _TIMEOUT.fullmatch(variable):
        timeouts.append(("LoaderConfigTimeout", variable))
    where, timeout = timeouts[-1] if timeouts else ("", "")
    return (
        f"{where} says timeout {timeout}: the menu waits for a key"
        if timeout in _WAIT_FOREVER
        else ""
    )


def supports_reboot_on_error(info: str) -> bool:
    """Return whether a loader supports the setting `reboot-on-error`. `info` is LoaderInfo."""
    version = _VERSION.match(info)
    return version is not None and int(version[1]) >= _REBOOTS_SINCE


def is_reboot_on_error_enabled(settings: str) -> bool:
    """Return whether loader.conf requests a reboot after each entry that cannot be loaded.

    Without that setting, the reboot depends on the tries that the entry has left.
    """
    written = [
        value.lower() for key, value in parse_key_values(settings) if key == "reboot-on-error"
    ]
    known = [value for value in written if value in _YES | _NOT_YES]
    return bool(known) and known[-1] in _YES


def entry_image_path(file: EntryFile) -> str:
    """Return the file that an entry starts, as a path of the host; empty if that is not known.

    systemd-boot hides an entry whose image is missing, so the caller omits such entries.
    """
    entry = parse_entry(file)
    if not isinstance(entry, BootEntry) or entry.kind == "uki-url":
        return ""
    return _to_host_path(entry, entry.image)


def build_menu(
    files: Sequence[EntryFile], images: Sequence[ImageFile], choices: EntrySelectionSettings
) -> Menu:
    """Return the menu of the files in `loader/entries` and `EFI/Linux`.

    The position of an unreadable file is unknown, so it is listed first. A setting that may select
    it is then uncertain, but a setting that names another entry is not.
    """
    parsed = [
        *(
            (file.name, parse_entry(file))
            for file in files
            if _is_entry_file_name(file.name, ".conf")
        ),
        *(
            (file.name, _entry_from_uki(file))
            for file in images
            if _is_entry_file_name(file.name, ".efi")
        ),
    ]
    known = [entry for _, entry in parsed if isinstance(entry, BootEntry)]
    placed = sort_entries(known, is_counted=choices.is_counted is not False)
    unread = [
        _make_placeholder_entry(name, entry.why)
        for name, entry in parsed
        if isinstance(entry, Unknown)
    ]
    own = {"", choices.architecture}
    entries = [
        *(entry for entry in unread if not has_no_tries_left(entry.name)),
        *(_to_menu_entry(entry) for entry in placed if entry.architecture.lower() in own),
        *(entry for entry in unread if has_no_tries_left(entry.name)),
        *_auto_detected_entries(choices),
    ]
    single = _flag_ambiguous_ids(_without_duplicate_entries(entries))
    numbered = [replace(e, place=(n,)) for n, e in enumerate(single)]
    return _build_menu_with_default_entry(numbered, choices)


def _without_duplicate_entries(entries: Sequence[MenuEntry]) -> list[MenuEntry]:
    """Drop each entry that has the same id and loads the same as an earlier one.

    systemd 252's kernel-install writes a file with a new counter next to the blessed one whenever
    the initrd is rebuilt. Both boot the same boot set.
    """
    first: dict[tuple[object, ...], MenuEntry] = {}
    for entry in entries:
        loads = (entry.id, entry.files, entry.arguments, entry.image, entry.uncertainty)
        first.setdefault(loads, entry)
    return list(first.values())


def _flag_ambiguous_ids(entries: Sequence[MenuEntry]) -> list[MenuEntry]:
    """Mark entries that differ only in their counters: blessing one may affect another."""
    times = Counter(entry.id for entry in entries)
    uncertainty = "two boot entries have this name but for the counter of tries: remove one"
    return [
        replace(e, uncertainty=e.uncertainty or uncertainty) if times[e.id] > 1 else e
        for e in entries
    ]


def _entry_from_uki(file: ImageFile) -> BootEntry | Unknown:
    """Return the entry that systemd-boot makes from a unified image (`boot_entry_add_type2`)."""
    image = file.image
    if isinstance(image, Unknown):
        return Unknown(f"this unified kernel image is not understood: {image.why}")
    return BootEntry(
        name=file.name,
        folder=file.folder,
        kind="uki",
        image=f"EFI/Linux/{file.name}",
        unified=image,
        title=image.title,
        version=image.version,
        sort_key=image.sort_key,
        options=image.command_line,
    )


def _is_entry_file_name(name: str, ending: str) -> bool:
    lower = name.lower()
    return lower.endswith(ending) and not lower.startswith((".", _AUTOMATIC))


def _make_placeholder_entry(name: str, uncertainty: str) -> MenuEntry:
    return MenuEntry(
        id=_id_from_file_name(name),
        name=name.lower(),
        title=name,
        place=(),
        uncertainty=uncertainty,
    )


def _id_from_file_name(name: str) -> EntryId:
    """Return an entry's id: its file name without boot counters."""
    lower = strip_boot_counters(name.lower())
    return next((ours for ours in OUR_ENTRIES if lower == f"{ours}.conf"), EntryId(lower))


def _auto_detected_entries(choices: EntrySelectionSettings) -> list[MenuEntry]:
    before = choices.before
    asked = (
        *(choices.once, choices.default, choices.file, choices.preferred, choices.file_preferred),
        *(before.default, before.preferred),
    )
    named = sorted({name.lower() for name in asked if name.lower().startswith(_AUTOMATIC)})
    return [
        _make_placeholder_entry(name, "only systemd-boot knows whether it finds this entry")
        for name in named
    ]


def _to_menu_entry(entry: BootEntry) -> MenuEntry:
    understood = entry.kind == "linux" or entry.unified is not None
    return MenuEntry(
        id=_id_from_file_name(entry.name),
        name=entry.name.lower(),
        title=entry.title or entry.name,
        place=(),
        kernel=_to_host_path(entry, entry.image) if understood else "",
        initrds=tuple(_to_host_path(entry, path) for path in entry.initrds),
        devicetree=_to_host_path(entry, entry.devicetree) if entry.devicetree else "",
        arguments=entry.options,
        image=entry.unified,
        uncertainty="" if understood else f"what it starts is not understood yet: {entry.image}",
    )


def _to_host_path(entry: BootEntry, path: str) -> str:
    """Return the host's path of a file that an entry names with slashes or backslashes."""
    return "/".join((entry.folder, path.replace("\\", "/").lstrip("/")))


def _build_menu_with_default_entry(
    entries: Sequence[MenuEntry], choices: EntrySelectionSettings
) -> Menu:
    """Return the menu, with the settings applied as in `config_select_default_entry`."""
    booted = [entry.id for entry in entries if entry.id == _id_from_file_name(choices.booted)]
    return Menu(
        entries=tuple(entries),
        default_spec=_select_default_entry(entries, choices),
        saved=choices.last.lower(),
        once=_find_entry_id_by_glob(entries, choices.once, choices),
        host_default=_default_entry_without_trialboot(entries, choices),
        known_good=known_good_fingerprint(entries),
        loader=SYSTEMD_BOOT,
        booted="".join(booted[:1]),
        waits=choices.waits,
    )


def _select_default_entry(entries: Sequence[MenuEntry], choices: EntrySelectionSettings) -> str:
    """Return the entry that the settings select. A preferred entry is skipped if it is bad."""
    good = [entry for entry in entries if not has_no_tries_left(entry.name)]
    settings = (
        *((good, value) for value in (choices.preferred, choices.file_preferred)),
        *((entries, value) for value in (choices.default, choices.file)),
    )
    found = (
        _find_entry_id_by_glob(among, choices.last if value.lower() == _SAVED else value, choices)
        for among, value in settings
    )
    return next(filter(None, found), "")


def _default_entry_without_trialboot(
    entries: Sequence[MenuEntry], choices: EntrySelectionSettings
) -> str:
    """Return the host's own default; empty if neither an entry nor the default is ours."""
    others = [entry for entry in entries if entry.id not in OUR_ENTRIES]
    is_ours = choices.default.lower() == OURS
    if len(others) == len(entries) and not is_ours:
        return ""
    own = choices
    if is_ours:
        own = replace(own, default=choices.before.default, last=choices.before.last)
    if choices.preferred.lower() == OURS:
        own = replace(own, preferred=choices.before.preferred)
    first = others[0].id if others else ""
    return _select_default_entry(others, own) or first


def glob_for_entry_id(entries: Sequence[MenuEntry], entry: MenuEntry, info: str = "") -> str:
    """Return a pattern that matches an entry whether or not the loader's ids have counters.

    Return the file name instead if the pattern would also match another entry, or if the loader
    (`info` is LoaderInfo) does not support patterns.
    """
    plain, version = strip_boot_counters(entry.name), _VERSION.match(info)
    if plain == entry.name or (version and int(version[1]) < _PATTERNS_SINCE):
        return entry.name
    stem, _, ending = plain.rpartition(".")
    pattern = f"{escape_glob(stem)}*.{ending}"
    fitting = [known for known in entries if _find_entry_id_by_glob([known], pattern, _EITHER)]
    return pattern if fitting == [entry] else entry.name


def _find_entry_id_by_glob(
    entries: Sequence[MenuEntry], pattern: str, choices: EntrySelectionSettings
) -> str:
    """Return the first entry whose systemd-boot id matches a pattern; empty if none does."""
    wanted = parse_glob_pattern(pattern.lower()) if pattern else None
    if wanted is None:
        return ""
    for entry in entries:
        by_name = choices.is_counted is not False and matches_pattern(wanted, entry.name)
        if by_name or (
            choices.is_counted is not True
            and matches_pattern(wanted, strip_boot_counters(entry.name))
        ):
            return entry.id
    return ""
