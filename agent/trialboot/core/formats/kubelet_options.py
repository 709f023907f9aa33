"""Parses the options by which k3s, RKE2 and a plain kubelet move their folders.

k3s and RKE2 turn their configuration files into options, and put those before the command line's.
So the command line wins over the files, and the files over the environment (k3s-io/k3s:
pkg/configfilearg/parser.go).
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import dropwhile, pairwise
from typing import Final

_ROLES: Final = frozenset({"server", "agent"})


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeletOptions:
    """The paths that one service is told to use; empty for those that keep their default."""

    data_dir: str = ""
    root_dir: str = ""
    kubeconfig: str = ""


def parse_plain_kubelet_options(words: Sequence[str]) -> KubeletOptions:
    """Parse the command line of a kubelet that is a service of its own."""
    return KubeletOptions(
        root_dir=_find_last_value(words, "root-dir"),
        kubeconfig=_find_last_value(words, "kubeconfig"),
    )


def starts_node(words: Sequence[str]) -> bool:
    """Return whether a command of k3s or RKE2 runs a node, and not a backup, for example."""
    return not _ROLES.isdisjoint(words)


def find_config_file(program: str, words: Sequence[str], environment: Mapping[str, str]) -> str:
    """Return the configuration file of `k3s` or `rke2`. Here the environment wins."""
    named = (
        environment.get(f"{program.upper()}_CONFIG_FILE"),
        *_list_values(words, "config", "c"),
    )
    return next(filter(None, named), f"/etc/rancher/{program}/config.yaml")


def parse_rancher_options(
    program: str,
    words: Sequence[str],
    environment: Mapping[str, str],
    files: Iterable[Mapping[object, object]],
) -> KubeletOptions:
    """Parse the settings of `k3s` or `rke2`; `files` are its configuration and its drop-ins."""
    own = dropwhile(lambda word: word not in _ROLES, words)
    options = [*_convert_files_to_options(files), *own]
    for_kubelet = [f"--{x.removeprefix('--')}" for x in _list_values(options, "kubelet-arg")]
    return KubeletOptions(
        data_dir=_find_last_value(options, "data-dir", "d")
        or environment.get(f"{program.upper()}_DATA_DIR", ""),
        root_dir=_find_last_value(for_kubelet, "root-dir"),
    )


def _convert_files_to_options(files: Iterable[Mapping[object, object]]) -> list[str]:
    """Return the files' texts as options. A key replaces earlier values, and `key+` adds."""
    merged: dict[str, list[object]] = {}
    for key, value in (item for file in files for item in file.items()):
        name = str(key).removesuffix("+")
        earlier = merged.get(name, []) if name != key else []
        merged[name] = [*earlier, *(value if isinstance(value, list) else [value])]
    return [f"--{key}={x}" for key, values in merged.items() for x in values if isinstance(x, str)]


def _find_last_value(words: Sequence[str], *names: str) -> str:
    return "".join(_list_values(words, *names)[-1:])


def _list_values(words: Sequence[str], *names: str) -> list[str]:
    """Return the values of an option, after `=` or in the next word. One dash does for two."""
    spellings = {f"{dashes}{name}" for name in names for dashes in ("-", "--")}
    values = []
    for word, following in pairwise((*words, "")):
        option, equals, value = word.partition("=")
        if option in spellings:
            values.append(value if equals else following)
    return values
