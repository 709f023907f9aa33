"""Decides which files to install on a host without trialboot's package, and what happens to each.

The wheel contains these files under the same paths as the repository.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown

Digests: TypeAlias = Mapping[str, frozenset[str]]
"""Paths of files that we wrote, each with the SHA-256 of what we wrote there."""


@dataclass(frozen=True, slots=True)
class FileDestination:
    """Where files of the wheel go.

    Folders that belong to a distribution's packages are only used if there is no local one.
    """

    source: str
    """A folder of the wheel."""
    files: str
    """A pattern for the file names in it; `**/*` matches all files, including subfolders."""
    target: str
    """A folder of the host, or a pattern that selects all matching folders that exist."""
    needs: str = ""
    """A folder that must exist, as a sign that the host has a program that reads these files."""


_OURS: Final = "/usr/lib/trialboot"
_UNITS: Final = "/etc/systemd/system"
DOCUMENTS: Final = "/usr/local/share/doc/trialboot"
_APT: Final = "/etc/apt/apt.conf.d"
_DPKG: Final = "/etc/dpkg/dpkg.cfg.d"
_DNF5: Final = "/etc/dnf/libdnf5-plugins/actions.d"
_NEEDRESTART: Final = "/etc/needrestart/conf.d"
_DRACUT: Final = "/usr/lib/dracut/modules.d"
_INITRAMFS_TOOLS: Final = "/etc/initramfs-tools"
_BASH: Final = "/usr/local/share/bash-completion/completions"
_FISH: Final = "/usr/local/share/fish/vendor_completions.d"
_ZSH: Final = "/usr/local/share/zsh/site-functions"
_WATCHDOG: Final = "packaging/node/watchdog"

PLACES: Final = (
    # Before the services, so that none of them is ever installed without it.
    FileDestination("systemd", "trialboot-.service.d/*.conf", _UNITS),
    FileDestination("systemd", "*.service", _UNITS),
    FileDestination("systemd", "*.socket", _UNITS),
    FileDestination("systemd", "*.timer", _UNITS),
    FileDestination("systemd", "*.example", DOCUMENTS),
    FileDestination("systemd/tmpfiles.d", "*", "/etc/tmpfiles.d"),
    FileDestination("docs/operations", "*", DOCUMENTS),
    FileDestination("docs", "terminology.md", DOCUMENTS),
    FileDestination("docs", "life-of-a-trial.svg", DOCUMENTS),
    FileDestination("docs", "incidents.md", DOCUMENTS),
    FileDestination("docs", "support-matrix.md", DOCUMENTS),
    FileDestination("docs/dev", "*.md", DOCUMENTS),
    FileDestination(".", "SECURITY.md", DOCUMENTS),
    FileDestination(".", "CHANGELOG.md", DOCUMENTS),
    FileDestination("docs/man", "*.md", DOCUMENTS),
    FileDestination("packaging/ansible", "**/*", f"{DOCUMENTS}/ansible"),
    FileDestination("packaging/examples", "**/*", DOCUMENTS),
    FileDestination("packaging/cluster/grafana", "*", DOCUMENTS),
    FileDestination("packaging/cluster/kubernetes", "*", DOCUMENTS),
    FileDestination("packaging/cluster/prometheus", "*", DOCUMENTS),
    FileDestination("packaging/node", "trialboot.toml", "/etc/trialboot"),
    FileDestination("packaging/node/dbus", "*", "/etc/dbus-1/system.d"),
    FileDestination("packaging/node/boot", "*", _OURS),
    FileDestination("packaging/node/dpkg", "package-*", _OURS),
    FileDestination("packaging/node/local", "*", _OURS),
    FileDestination("packaging/node/initramfs", "**/*", f"{_OURS}/initramfs"),
    FileDestination("packaging/node/generators", "*", "/etc/systemd/system-generators"),
    FileDestination("packaging/node/kexec", "*", "/usr/lib/systemd/system-shutdown"),
    FileDestination("packaging/node/apt", "*", _APT, needs=_APT),
    FileDestination("packaging/node/dpkg", "trialboot", _DPKG, needs=_DPKG),
    FileDestination(
        "packaging/node/dpkg", "zzz-trialboot", "/etc/initramfs/post-update.d", needs=_DPKG
    ),
    FileDestination("packaging/node/dpkg", "zzz-trialboot", "/etc/kernel/postinst.d", needs=_DPKG),
    FileDestination("packaging/node/dpkg", "zzz-trialboot", "/etc/kernel/postrm.d", needs=_DPKG),
    FileDestination(
        "packaging/node/kernel-install", "*", "/etc/kernel/install.d", needs="/usr/lib/kernel"
    ),
    FileDestination(
        "packaging/node/dnf", "trialboot.py", "/usr/lib/python3*/*-packages/dnf-plugins"
    ),
    FileDestination("packaging/node/dnf", "dnf5-hook", _OURS, needs=_DNF5),
    FileDestination("packaging/node/dnf", "trialboot.actions", _DNF5, needs=_DNF5),
    FileDestination("packaging/node/grub", "09_trialboot", "/etc/grub.d", needs="/etc/grub.d"),
    FileDestination(
        "packaging/node/grub", "trialboot.cfg", "/etc/default/grub.d", needs="/etc/grub.d"
    ),
    FileDestination("packaging/node/motd", "*", "/etc/update-motd.d", needs="/etc/update-motd.d"),
    FileDestination("packaging/node/needrestart", "*", _NEEDRESTART, needs=_NEEDRESTART),
    FileDestination(
        "packaging/node/completion/bash", "*", _BASH, needs="/usr/share/bash-completion"
    ),
    FileDestination("packaging/node/completion/fish", "*", _FISH, needs="/usr/share/fish"),
    FileDestination("packaging/node/completion/zsh", "*", _ZSH, needs="/usr/share/zsh"),
    FileDestination(_WATCHDOG, "trialboot-watchdog", f"{_OURS}/watchdog"),
    FileDestination(
        f"{_WATCHDOG}/90trialboot-watchdog",
        "*",
        f"{_DRACUT}/90trialboot-watchdog",
        needs=_DRACUT,
    ),
    FileDestination(
        f"{_WATCHDOG}/hooks", "*", f"{_INITRAMFS_TOOLS}/hooks", needs=_INITRAMFS_TOOLS
    ),
    FileDestination(
        f"{_WATCHDOG}/scripts", "**/*", f"{_INITRAMFS_TOOLS}/scripts", needs=_INITRAMFS_TOOLS
    ),
)

CHECK_FOLDERS: Final = (
    *(f"/etc/trialboot/checks.d/{name}.d" for name in ("required", "wanted")),
    "/etc/trialboot/notify.d",
)
"""Folders that are created empty, for the operator's own checks and notifiers."""

_OUR_ACTIONS_SINCE: Final = (5, 2, 10)


def is_dnf5_plugin_version_supported(version: str) -> bool:
    """Return whether this version of dnf5's actions plugin knows all words of our file.

    One word that it does not know makes every run of dnf5 fail.
    """
    return (
        tuple(int(part) for part in version.split(".") if part.isdecimal()) >= _OUR_ACTIONS_SINCE
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class FileChanges:
    """What an installation does to the files of a host."""

    write: tuple[str, ...]
    remove: tuple[str, ...]
    """Files that an earlier installation wrote and this one no longer has."""
    left: tuple[str, ...]
    """Files that are left alone, because somebody else wrote or changed them."""
    listed: Digests
    """All our files after the installation."""


def plan_file_changes(
    wanted: Mapping[str, str], present: Mapping[str, str], listed: Digests
) -> FileChanges:
    """Return the changes that an installation must make.

    `wanted` and `present` map paths to their SHA-256. `present` also covers the files in `listed`.
    """
    old = {path: digest for path, digest in present.items() if digest != wanted.get(path)}
    ours = {path for path, digest in old.items() if digest in listed.get(path, ())}
    left = old.keys() - ours
    return FileChanges(
        write=tuple(path for path in wanted if path in ours or path not in present),
        remove=tuple(sorted(ours - wanted.keys())),
        left=tuple(sorted(left)),
        listed={
            **{path: frozenset({wanted[path]}) for path in wanted if path not in left},
            **{path: digests for path, digests in listed.items() if path in left},
        },
    )


def merge_file_digests(one: Digests, other: Digests) -> Digests:
    """Merge two lists of files, keeping all digests of each path."""
    paths = sorted({*one, *other})
    return {path: one.get(path, frozenset()) | other.get(path, frozenset()) for path in paths}


_FOLDER: Final = "folder"


def format_installed_files_list(files: Digests, folders: Iterable[str]) -> str:
    """Return the text of a list, which packaging/node/local/remove-local-files reads as well.

    `folders` are the folders that we created. They come last, the deepest first, for `rmdir`.
    """
    rows = [(digest, path) for path in sorted(files) for digest in sorted(files[path])]
    rows += [(_FOLDER, folder) for folder in sorted(folders, key=lambda f: (-f.count("/"), f))]
    return "".join(f"{mark} {path}\n" for mark, path in rows)


def parse_installed_files_list(text: str) -> tuple[Digests, frozenset[str]] | Unknown:
    """Return the files and folders of a list."""
    files: dict[str, frozenset[str]] = {}
    folders = set()
    for line in text.splitlines():
        mark, _, path = line.partition(" ")
        if not path.startswith("/"):
            return Unknown(f"«{line[:100]}» names no file")
        if mark == _FOLDER:
            folders.add(path)
        else:
            files[path] = files.get(path, frozenset()) | {mark}
    return files, frozenset(folders)
