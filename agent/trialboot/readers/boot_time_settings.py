"""Reads the settings that files will apply at the next boot: sysctl, modprobe, modules and others.

sysctl.d(5), modprobe.d(5) and modules-load.d(5) share one rule: of files with the same name only
the one in the first folder counts, and files are read in the order of their names. A link to
/dev/null, or anything else that is not a regular file, only hides the files of the same name.
"""

import re
import stat
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.update.modules_and_devices import BootTimeSetting
from trialboot.host.file_systems.file_trees import list_tree_files
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host

_FOLDERS: Final = ("/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib")
_PERSISTENT_FOLDERS: Final = tuple(top for top in _FOLDERS if top != "/run")
"""A reboot empties /run, so its files say nothing about the next boot."""
_MAX_BYTES: Final = 1 << 20
"""The maximum size of a settings file, in bytes."""

_HASHED: Final = (
    *("/etc/fstab", "/etc/crypttab", "/etc/default/grub", "/etc/network/interfaces"),
    *("/etc/network/interfaces.d", "/etc/netplan", "/etc/systemd/network", "/etc/cni/net.d"),
    *("/etc/modprobe.d", "/etc/initramfs-tools", "/etc/dracut.conf.d"),
    *("/etc/NetworkManager", "/etc/sysconfig/network-scripts", "/etc/firewalld"),
)
"""Files that are compared by their hash, and folders of such files."""

_SOCKET_CHOICES: Final = ("Listen", "IPAddress", "BindToDevice", "FileDescriptorName")
_SHIPPED_ADDRESS: Final = "ListenStream=127.0.0.1:9477"

_LOADS_NOTHING: Final = re.compile(r"(?:\S*/)?(?:false|true)")
_SWAPPED: Final = str.maketrans("./", "/.")


def read_boot_time_settings(host: Host) -> tuple[BootTimeSetting, ...] | Unknown:
    """Read what this host's files will set at the next boot, sorted.

    | kind | subject | value |
    |---|---|---|
    | `sysctl` | key with dots; a dot within a part is a `/` | value; empty: not set |
    | `blacklist` | module | `blacklist`, or `install /bin/false` where it never loads |
    | `modprobe option` | module | all of its options |
    | `load at boot` | module | `load` |
    | `file` | path | SHA-256 |

    A key of sysctl may be a pattern (`net.ipv4.conf.*.rp_filter`) and is returned as written. If
    one file cannot be read, the result is Unknown.
    """
    try:
        settings = (
            *_read_effective_settings(host, "sysctl.d", "sysctl", parse_sysctl_conf),
            *_read_modprobe_settings(host),
            *_read_effective_settings(
                host, "modules-load.d", "load at boot", parse_modules_load_conf
            ),
            *_hash_config_files(host),
        )
        return tuple(sorted(settings))
    except HostError as error:
        return Unknown(str(error))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")


def find_systemd_conf_that_sets(host: Host, key: str) -> str:
    """Return the file that sets one of systemd's own settings; empty if none does.

    The last drop-in by name wins, whatever its folder (systemd-system.conf(5)). Raises
    `HostError`.
    """
    sets = re.compile(rf"^[ \t]*{re.escape(key)}[ \t]*=", re.MULTILINE)
    with reraise_oserror_as(HostError):
        files = _list_conf_with_drop_ins(host, "systemd/system.conf")
        return next(
            (
                path
                for path in reversed(files)
                if sets.search(_read_regular_file_or_empty(host, path))
            ),
            "",
        )


def list_files_that_choose_metrics_clients(host: Host) -> tuple[str, ...]:
    """Return the files that change where the metrics socket listens, or whom it admits.

    These are drop-ins, also of «systemctl set-property», and edited copies of the unit. Raises
    `HostError`.
    """
    unit = "trialboot-metrics.socket"
    with reraise_oserror_as(HostError):
        files = (
            *_list_drop_ins(host, f"systemd/system.control/{unit}.d", _FOLDERS),
            *_list_drop_ins(host, f"systemd/system/{unit}.d", _FOLDERS),
        )
        choices = {x: _read_socket_choices(host, x) for x in files}
        copy = f"/etc/systemd/system/{unit}"
        choices[copy] = _read_socket_choices(host, copy) - {_SHIPPED_ADDRESS}
    return tuple(path for path, lines in choices.items() if lines)


def _read_socket_choices(host: Host, path: str) -> set[str]:
    lines = _non_comment_lines(_read_regular_file_or_empty(host, path), "#;")
    return {line for line in lines if line.startswith(_SOCKET_CHOICES)}


def read_networkd_conf(host: Host) -> dict[str, str]:
    """Return the text of networkd.conf(5) and its drop-ins, in order. Raises `HostError`."""
    with reraise_oserror_as(HostError):
        paths = _list_conf_with_drop_ins(host, "systemd/networkd.conf")
        return {path: _read_regular_file_or_empty(host, path) for path in paths}


def _list_conf_with_drop_ins(host: Host, name: str) -> tuple[str, ...]:
    mains = [*filter(host.exists, (f"{top}/{name}" for top in _FOLDERS))]
    return (*mains[:1], *_list_drop_ins(host, f"{name}.d", _FOLDERS))


def read_network_files(host: Host) -> dict[str, list[str]]:
    """Return the text of each .network file, and then of its drop-ins. Raises `HostError`.

    Those in /run count, because netplan writes them anew at each boot. An empty file is masked.
    """
    files = {}
    with reraise_oserror_as(HostError):
        for path in _list_drop_ins(host, "systemd/network", _FOLDERS, ".network"):
            folder = f"systemd/network/{path.rpartition('/')[2]}.d"
            parts = (path, *_list_drop_ins(host, folder, _FOLDERS))
            files[path] = [_read_regular_file_or_empty(host, part) for part in parts]
    return {path: texts for path, texts in files.items() if texts[0]}


def parse_sysctl_conf(text: str) -> tuple[tuple[str, str], ...]:
    """Return key and value of each line, as systemd-sysctl reads it (its sysctl.c).

    A `-` before an assignment means that its failure is ignored. A `-` before a key without a
    value means that the key is not set. Other lines are skipped, as systemd-sysctl does.
    """
    pairs = []
    for line in _non_comment_lines(text, "#;"):
        key, equals, value = line.partition("=")
        if equals or line.startswith("-"):
            pairs.append(
                (_normalize_sysctl_key(key.strip().removeprefix("-")), " ".join(value.split()))
            )
    return tuple((key, value) for key, value in pairs if key)


def parse_modprobe_conf(text: str) -> tuple[tuple[str, str, str], ...]:
    """Return command, module and value of each line of modprobe.d(5) about one module.

    These lines prevent the module from loading (`blacklist`, `install`) or set its `options`. A
    line with a backslash at its end continues on the next one. An `install` that runs anything but
    `true` or `false` is left out.
    """
    rules = []
    for line in _non_comment_lines(text.replace("\\\n", " "), "#"):
        command, module, value = (*line.split(maxsplit=2), "", "")[:3]
        never_loads = command == "install" and _LOADS_NOTHING.fullmatch(value)
        if module and (never_loads or command in {"blacklist", "options"}):
            words = "" if command == "blacklist" else " ".join(value.split())
            rules.append((command, _normalize_module_name(module), words))
    return tuple(rules)


def parse_modules_load_conf(text: str) -> tuple[tuple[str, str], ...]:
    """Return each module in a file of modules-load.d(5), with `_` for `-`, and the word `load`."""
    return tuple((_normalize_module_name(line), "load") for line in _non_comment_lines(text, "#;"))


def _read_effective_settings(
    host: Host, folder: str, kind: str, parse: Callable[[str], Iterable[tuple[str, str]]]
) -> Iterable[BootTimeSetting]:
    """Read the files of one folder name; a later value of a subject replaces the earlier one."""
    settings: dict[str, BootTimeSetting] = {}
    for path in _list_drop_ins(host, folder, _PERSISTENT_FOLDERS):
        for subject, value in parse(_read_regular_file_or_empty(host, path)):
            settings[subject] = BootTimeSetting(
                kind=kind, subject=subject, value=value, source=path
            )
    return settings.values()


def _read_modprobe_settings(host: Host) -> Iterable[BootTimeSetting]:
    settings: dict[tuple[str, str], BootTimeSetting] = {}
    for path in _list_drop_ins(host, "modprobe.d", _PERSISTENT_FOLDERS):
        for command, module, words in parse_modprobe_conf(_read_regular_file_or_empty(host, path)):
            kind = "modprobe option" if command == "options" else "blacklist"
            before = settings[kind, module].value if (kind, module) in settings else ""
            if command == "options":  # options of one module add up
                value = f"{before} {words}".strip()
            elif command == "install":
                value = f"install {words}"
            elif before.startswith("install "):  # `install` already blocks the module
                continue
            else:
                value = "blacklist"
            settings[kind, module] = BootTimeSetting(
                kind=kind, subject=module, value=value, source=path
            )
    return settings.values()


def _hash_config_files(host: Host) -> Iterator[BootTimeSetting]:
    for name in _HASHED:
        top = host.path(name)
        paths = {name: top}
        if _file_type(top) == stat.S_IFDIR:
            paths = {f"{name}/{below}": top / below for below in list_tree_files(top)}
        for shown, path in paths.items():
            if _file_type(path) == stat.S_IFREG:  # also through a link
                yield BootTimeSetting(kind="file", subject=shown, value=file_sha256(path))


def _list_drop_ins(
    host: Host, folder: str, tops: Iterable[str], ending: str = ".conf"
) -> tuple[str, ...]:
    """Return the files of one kind in the order in which they are read. Raises `OSError`."""
    chosen: dict[str, str] = {}
    for top in tops:
        place = host.path(f"{top}/{folder}")
        paths = place.iterdir() if _file_type(place) == stat.S_IFDIR else ()
        for name in (path.name for path in paths):
            if name.endswith(ending) and not name.startswith("."):
                chosen.setdefault(name, f"{top}/{folder}/{name}")
    return tuple(chosen[name] for name in sorted(chosen))


def _read_regular_file_or_empty(host: Host, path: str) -> str:
    """Read a file of settings; empty if it is not a regular file. Raises `OSError`."""
    place = host.path(path)
    if _file_type(place) != stat.S_IFREG:
        return ""
    return read_with_size_limit(place, _MAX_BYTES).decode(errors="replace")


def _file_type(path: Path) -> int:
    """Return a path's type (S_IFREG ...) after links; 0 if nothing is there. Raises `OSError`."""
    try:
        return stat.S_IFMT(path.stat().st_mode)
    except (FileNotFoundError, NotADirectoryError):
        return 0


def _non_comment_lines(text: str, comments: str) -> Iterator[str]:
    lines = (line.strip() for line in text.split("\n"))
    return (line for line in lines if line and line[0] not in comments)


def _normalize_sysctl_key(key: str) -> str:
    """Return a key with dots. If its first separator is a slash, slashes and dots are swapped."""
    first = re.search(r"[./]", key)
    dotted = key.translate(_SWAPPED) if first and first.group() == "/" else key
    return dotted.strip(".")


def _normalize_module_name(name: str) -> str:
    return name.replace("-", "_")
