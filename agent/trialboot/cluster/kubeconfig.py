"""Parses the kubeconfig of a kubelet: the server, its authority, and the client's credential."""

import base64
import re
from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_address
from pathlib import PurePosixPath
from typing import Any, Final, TypeAlias
from urllib.parse import urlsplit

from trialboot.core.errors import ClusterError
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.host.kubernetes.yaml_tables import parse_yaml_table

_LABEL: Final = re.compile(r"[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?", re.ASCII | re.IGNORECASE)
_MAX_NAME_LENGTH: Final = 253
_PLUGIN_API_GROUP: Final = "client.authentication.k8s.io"
_NOT_IN_ARGUMENT: Final = re.compile("[\0\ud800-\udfff]")
"""Matches the characters that an argument of a program cannot contain."""

Source: TypeAlias = PurePosixPath | bytes
"""PEM text: its path on the host, or the text itself (the `-data` keys)."""
_Table: TypeAlias = Mapping[str, Any]


@dataclass(frozen=True, slots=True, kw_only=True)
class ExecPlugin:
    """An `exec` stanza: the program that issues the credential, and its input."""

    api_version: str
    command: str
    """A name to be found in PATH, or an absolute path."""
    arguments: tuple[str, ...] = ()
    environment: tuple[tuple[str, str], ...] = ()
    tells_cluster: bool = False
    """`provideClusterInfo`: whether the program receives the details of the cluster."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Kubeconfig:
    """The current context of a kubeconfig, with absolute paths."""

    server: str
    tls_server_name: str | None
    ca: Source
    certificate: Source | None
    key: Source | None
    token: str | None
    token_file: PurePosixPath | None
    plugin: ExecPlugin | None = None
    """The program that issues a token or certificate, if the kubeconfig has neither."""

    def files(self) -> tuple[PurePosixPath, ...]:
        """Return all files that the kubeconfig refers to."""
        sources = (self.ca, self.certificate, self.key, self.token_file)
        return tuple(source for source in sources if isinstance(source, PurePosixPath))


def parse_kubeconfig(text: str, base: PurePosixPath) -> Kubeconfig:
    """Parse the current context of a kubeconfig; relative paths are relative to `base`.

    Raises `ClusterError`, whose message never contains a secret.
    """
    config = _load_yaml(text)
    kind = _get_optional_string(config, "kind") or "Config"
    if kind != "Config":  # OpenShift keeps the kubelet's settings at kubeadm's kubeconfig path
        raise NoKubeconfigError(
            f"this is a {kind:.100} and not the kubeconfig; set `kubeconfig` in the "
            "configuration to the file that the kubelet's option --kubeconfig names"
        )
    context = _find_named_entry(config, "context", _get_required_string(config, "current-context"))
    cluster = _find_named_entry(config, "cluster", _get_required_string(context, "cluster"))
    user = _find_named_entry(config, "user", _get_required_string(context, "user"))
    _reject_unsupported_settings(cluster, user)
    ca = _parse_pem_data_or_path(cluster, "certificate-authority", base)
    if ca is None:
        raise ClusterError("the kubeconfig names no certificate authority for its cluster")
    certificate, key = (
        _parse_pem_data_or_path(user, f"client-{half}", base) for half in ("certificate", "key")
    )
    if (certificate is None) != (key is None):
        raise ClusterError("the kubeconfig's user has only one half of a client certificate pair")
    token, token_file = (
        _get_optional_string(user, "token"),
        _get_optional_string(user, "tokenFile"),
    )
    return Kubeconfig(
        server=_parse_server_url(cluster),
        tls_server_name=_parse_tls_server_name(cluster),
        ca=ca,
        certificate=certificate,
        key=key,
        token=token,
        token_file=base / token_file if token_file else None,
        plugin=None if certificate or token or token_file else _parse_exec_plugin(user, base),
    )


class NoKubeconfigError(ClusterError):
    """The file declares a kind other than a kubeconfig."""


def _load_yaml(text: str) -> _Table:
    try:
        return parse_yaml_table(text)
    except ValueError as error:
        raise ClusterError(f"the kubeconfig {error}") from error


def _reject_unsupported_settings(cluster: _Table, user: _Table) -> None:
    if cluster.get("insecure-skip-tls-verify"):
        raise ClusterError(
            "the kubeconfig sets insecure-skip-tls-verify: a server that is not checked is "
            "refused; put the cluster's certificate-authority there instead"
        )
    if cluster.get("proxy-url"):
        raise ClusterError("the kubeconfig sets proxy-url, which is not supported yet")
    if user.get("auth-provider"):
        raise ClusterError(
            "the kubeconfig's user has an auth-provider, which Kubernetes has replaced by `exec`; "
            "set `kubeconfig` in the configuration to one without it"
        )


# --- the server ---------------------------------------------------------------------------------


def _parse_server_url(cluster: _Table) -> str:
    server = _get_required_string(cluster, "server")
    if not _is_valid_https_url(server):
        shown = mask_secrets(server)
        raise ClusterError(f"the kubeconfig's server is not an https address: {shown:.100}")
    return server.rstrip("/")


def _parse_tls_server_name(cluster: _Table) -> str | None:
    name = _get_optional_string(cluster, "tls-server-name")
    if name and not _is_valid_host(name):
        why = "the kubeconfig's tls-server-name is not the name of a host"
        raise ClusterError(f"{why}: {name:.100}")
    return name


def _is_valid_https_url(server: str) -> bool:
    """Return whether this is an https address with a host, and with a port that exists."""
    if not server.isascii() or " " in server:
        return False
    try:
        address = urlsplit(server)
        has_port = address.port != 0
    except ValueError:
        return False
    is_plain = not (address.query or address.fragment or address.username)
    return (
        address.scheme == "https"
        and has_port
        and is_plain
        and _is_valid_host(address.hostname or "")
    )


def _is_valid_host(name: str) -> bool:
    """Return whether this is an IP address or a valid DNS name."""
    try:
        ip_address(name.partition("%")[0])
    except ValueError:
        labels = name.removesuffix(".").split(".")
        return len(name) <= _MAX_NAME_LENGTH and all(map(_LABEL.fullmatch, labels))
    return True


# --- a program that issues the credential -------------------------------------------------------


def _parse_exec_plugin(user: _Table, base: PurePosixPath) -> ExecPlugin:
    if not user.get("exec"):
        raise ClusterError(
            "the kubeconfig's user holds neither client certificate nor token, and names no "
            "program that issues them"
        )
    stanza = _require_mapping(user["exec"], "exec")
    api_version, command = (
        _get_required_string(stanza, "apiVersion"),
        _get_required_string(stanza, "command"),
    )
    if not api_version.startswith(f"{_PLUGIN_API_GROUP}/"):
        raise ClusterError(
            f"the kubeconfig's exec has an apiVersion other than {_PLUGIN_API_GROUP}"
        )
    if stanza.get("interactiveMode") == "Always":
        raise ClusterError(f"the kubeconfig's program {command} needs an interactive terminal")
    return ExecPlugin(
        api_version=api_version,
        command=str(base / command) if "/" in command else command,
        arguments=tuple(
            _require_string_usable_as_argument(each, "args")
            for each in _get_optional_list(stanza, "args")
        ),
        environment=tuple(map(_parse_env_variable, _get_optional_list(stanza, "env"))),
        tells_cluster=stanza.get("provideClusterInfo") is True,
    )


def _get_optional_list(stanza: _Table, key: str) -> list[Any]:
    value = stanza.get(key) or []
    if not isinstance(value, list):
        raise ClusterError(f"the kubeconfig's exec has {key} that are not a list")
    return value


def _require_string_usable_as_argument(value: object, key: str) -> str:
    """Return a value as a string that can be passed to a program."""
    if not isinstance(value, str) or _NOT_IN_ARGUMENT.search(value):
        raise ClusterError(f"the kubeconfig's exec has a value in {key} that is not a string")
    return value


def _parse_env_variable(value: object) -> tuple[str, str]:
    table = _require_mapping(value, "exec: env")
    name = _get_required_string(table, "name")
    if "=" in name:
        raise ClusterError(f"the kubeconfig's exec has a variable named {name!r}")
    return name, _require_string_usable_as_argument(table.get("value") or "", "env")


# --- values of the right type -------------------------------------------------------------------


def _require_mapping(value: object, what: str) -> _Table:
    if not isinstance(value, Mapping):
        raise ClusterError(f"{what} is not a table of keys in the kubeconfig")
    return value


def _get_required_string(table: _Table, key: str) -> str:
    """Return a required string."""
    value = _get_optional_string(table, key)
    if not value:
        raise ClusterError(f"the kubeconfig has no {key}")
    return value


def _get_optional_string(table: _Table, key: str) -> str | None:
    """Return a string of printable characters; None if it is missing or empty."""
    value = table.get(key)
    if value is None:
        return None
    if not isinstance(value, str):
        raise ClusterError(f"the kubeconfig's {key} is not text")
    if not value.isprintable():
        raise ClusterError(f"the kubeconfig's {key} holds characters that cannot be printed")
    return value or None


def _find_named_entry(config: _Table, kind: str, name: str) -> _Table:
    """Return the context, cluster or user of this name."""
    entries = config.get(f"{kind}s")
    for entry in entries if isinstance(entries, list) else ():
        if isinstance(entry, Mapping) and entry.get("name") == name:
            return _require_mapping(entry.get(kind), f"{kind} {name}")
    raise ClusterError(f"the kubeconfig has no {kind} named {name!r}")


def _parse_pem_data_or_path(table: _Table, key: str, base: PurePosixPath) -> Source | None:
    inline = table.get(f"{key}-data")
    if inline:  # like client-go, prefer the data to the path
        if not isinstance(inline, str):
            raise ClusterError(f"the kubeconfig's {key}-data is not text")
        try:
            return base64.b64decode("".join(inline.split()), validate=True)
        except ValueError as error:  # binascii.Error is a ValueError
            raise ClusterError(f"the kubeconfig's {key}-data is not base64") from error
    path = _get_optional_string(table, key)
    return base / path if path else None
