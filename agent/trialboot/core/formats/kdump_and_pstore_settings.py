"""Parses the settings of kdump and systemd-pstore that decide where the log of a panic goes."""

import re
from typing import Final

_SETTING: Final = re.compile(r"""(?m)^[ \t]*(\w+)[ \t=]+["']?([^\s"'#]*)""")
_TARGETS: Final = ("SSH", "NFS", "FTP", "ssh", "nfs", "raw", "virtiofs", "ext4", "xfs", "btrfs")
"""A server or a device of its own: in capitals for Debian's kdump-tools, else for kdump.conf."""
_FOLDERS: Final = ("KDUMP_COREDIR", "KDUMP_SAVEDIR", "path")


def find_setting_that_redirects_kdump(text: str) -> str:
    """Return the name of a setting that keeps kdump's log out of /var/crash; empty if none."""
    for name, value in _parse_settings(text).items():
        is_moved = name in _FOLDERS and value.removeprefix("file://").rstrip("/") != "/var/crash"
        if value and (name in _TARGETS or is_moved or (name, value) == ("KDUMP_DUMP_DMESG", "0")):
            return name
    return ""


def does_pstore_discard_logs(text: str) -> bool:
    """Return whether systemd-pstore deletes the kernel's records without archiving them."""
    settings = _parse_settings(text)
    keeps = settings.get("Unlink", "").lower() in {"0", "no", "n", "false", "f", "off"}
    return settings.get("Storage") == "journal" and not keeps


def _parse_settings(text: str) -> dict[str, str]:
    return dict(_SETTING.findall(text))
