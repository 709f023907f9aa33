"""Gets a credential from the program that a kubeconfig names, as the kubelet does.

The program runs as root, so it must be writable by root only. It gets the environment that systemd
gives the kubelet: its proxy, its PATH, its cloud profile. The issued credential is cached for
later workers.
"""

import base64
import hashlib
import json
import os
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import PurePosixPath
from typing import Any, ClassVar, Final

from trialboot.cluster.kubeconfig import ExecPlugin, Kubeconfig
from trialboot.cluster.kubelet_credential import KubeletCredential, require_writable_only_by_root
from trialboot.core.errors import ClusterAwayError, ClusterError, HostError
from trialboot.core.formats.environment_file import parse_environment_file
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.text.secret_masking import mask_log_line
from trialboot.host.files import write_durably
from trialboot.host.host import Host

KEPT: Final = "/run/trialboot/issued.json"
"""The cached credential. It is secret: only root can read it, and a reboot clears it."""
SECONDS: Final = 30.0
HOME: Final = "/run/trialboot/plugin-home"
"""Where plugins keep their caches: the sandbox has no other writable home folder."""

_EXPIRY_MARGIN: Final = 60.0
"""Seconds before its expiry at which a credential is no longer used."""
_DEFAULT_LIFETIME: Final = 600.0
"""Seconds for which a credential without an expiry is used."""
_FRACTION: Final = re.compile(r"\.\d+")
_SYSTEMD: Final = "org.freedesktop.systemd1"
_PROPERTIES: Final = "org.freedesktop.DBus.Properties"
_UNITS: Final = ("kubelet.service", "snap.kubelet-eks.daemon.service")
_SEARCH_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_MAX_STDOUT_BYTES: Final = 1 << 18
_MAX_STDERR_BYTES: Final = 1000
"""How much is kept of the end of the program's standard error, including its exit code."""
_SEPARATE_STREAMS: Final = (
    # Standard output first; then a zero byte, the end of standard error, and the exit code.
    'exec 3>&1; said=$({ "$@" 2>&1 >&3 3>&-; echo " $?"; } | /usr/bin/tail -c "$0"); '
    'printf "\\0%s" "$said"'
)


@dataclass(frozen=True, slots=True, kw_only=True)
class PluginCredential:
    """A token, a client certificate with its key, or both."""

    STORED_AS: ClassVar[str] = "Issued"

    until: float
    """Unix time until which it is used."""
    token: str = ""
    certificate: str = ""
    """PEM text, as is the key."""
    key: str = ""
    asked: str = ""
    """A hash of the server and the `exec` stanza. The credential is reused only if they match."""


def with_credential_from_plugin(
    host: Host, credential: KubeletCredential, *, refresh: bool = False
) -> KubeletCredential:
    """Return the credential, completed by the token or certificate that its plugin issues.

    A cached one is used until it expires. Set `refresh` if the API server has refused it.
    """
    kubeconfig = credential.kubeconfig
    if kubeconfig.plugin is None:
        return credential
    asked = hashlib.sha256(repr((kubeconfig.server, kubeconfig.plugin)).encode()).hexdigest()
    issued = None if refresh else _load_cached_credential(host, asked)
    if issued is None:
        cluster = _build_cluster_info(host, kubeconfig) if kubeconfig.plugin.tells_cluster else {}
        output = run_plugin(host, kubeconfig.plugin, cluster)
        now = host.now().timestamp()
        issued = parse_exec_credential(output, kubeconfig.plugin.api_version, now=now, asked=asked)
        with suppress(OSError):  # if caching fails, the next worker runs the plugin again
            content = json.dumps(to_json_value(issued)).encode()
            write_durably(host.path(KEPT), content, mode=0o600)
    complete = replace(
        kubeconfig,
        token=issued.token or None,
        certificate=issued.certificate.encode() or None,
        key=issued.key.encode() or None,
    )
    return replace(credential, kubeconfig=complete, until=issued.until)


def _build_cluster_info(host: Host, kubeconfig: Kubeconfig) -> dict[str, Any]:
    """Return the cluster in the format of `spec.cluster` of an `ExecCredential`."""
    authority = kubeconfig.ca
    if isinstance(authority, PurePosixPath):
        try:
            authority = host.path(str(authority)).read_bytes()
        except OSError as error:
            raise ClusterError(f"{error.filename} cannot be read: {error.strerror}") from error
    name = kubeconfig.tls_server_name
    return {
        "server": kubeconfig.server,
        "certificate-authority-data": base64.b64encode(authority).decode(),
        **({"tls-server-name": name} if name else {}),
    }


def parse_exec_credential(
    output: bytes, api_version: str, *, now: float, asked: str = ""
) -> PluginCredential:
    """Parse an `ExecCredential`. Raises `ClusterError`, which never quotes the secret."""
    try:
        answer = json.loads(output)
    except (ValueError, RecursionError):
        answer = None
    if not isinstance(answer, dict) or answer.get("kind") != "ExecCredential":
        raise ClusterError("the kubeconfig's program returned no ExecCredential")
    if answer.get("apiVersion") != api_version:
        raise ClusterError(f"the kubeconfig's program has not answered in {api_version}")
    status = answer.get("status")
    if not isinstance(status, dict):
        raise ClusterError("the kubeconfig's program has answered without a status")
    names = ("token", "clientCertificateData", "clientKeyData")
    token, certificate, key = (_get_ascii_field(status, name) for name in names)
    if bool(certificate) != bool(key) or not (token or key):
        raise ClusterError("the kubeconfig's program has issued neither a token nor a key pair")
    end = _get_ascii_field(status, "expirationTimestamp")
    until = _parse_expiry(end) - _EXPIRY_MARGIN if end else now + _DEFAULT_LIFETIME
    return PluginCredential(
        until=until, token=token, certificate=certificate, key=key, asked=asked
    )


def _load_cached_credential(host: Host, asked: str) -> PluginCredential | None:
    """Return the cached credential, if it was issued for the same request and has not expired."""
    try:
        kept = parse_record(PluginCredential, json.loads(host.path(KEPT).read_bytes()))
    except (OSError, ValueError, RecursionError):
        return None
    return kept if kept.asked == asked and kept.until > host.now().timestamp() else None


def _get_ascii_field(status: dict[str, Any], name: str) -> str:
    value = status.get(name) or ""
    if not isinstance(value, str) or not value.isascii():
        raise ClusterError(f"the kubeconfig's program has issued a {name} that is not a string")
    return value


def _parse_expiry(moment: str) -> float:
    """Return the Unix time of an RFC 3339 text."""
    try:
        read = datetime.fromisoformat(_FRACTION.sub("", moment).replace("Z", "+00:00"))
    except ValueError:
        read = None
    if read is None or read.tzinfo is None:
        raise ClusterError("the kubeconfig's program has issued an invalid expirationTimestamp")
    return read.timestamp()


# --- the program --------------------------------------------------------------------------------


def run_plugin(host: Host, plugin: ExecPlugin, cluster: Mapping[str, Any]) -> bytes:
    """Run the program; return its standard output, which is secret.

    Raises `ClusterAwayError` if it fails, as it does while its identity provider is unreachable,
    and `ClusterError` if it cannot or must not be run.
    """
    kubelet_environment = read_kubelet_environment(host)
    program = _find_executable(host, plugin.command, kubelet_environment.get("PATH", _SEARCH_PATH))
    require_writable_only_by_root(host, program, by_root_alone=True)
    command = (str(host.path(str(program))), *plugin.arguments)
    environment = {
        "HOME": _create_plugin_home(host),
        **kubelet_environment,
        **dict(plugin.environment),
        "KUBERNETES_EXEC_INFO": _format_exec_info(plugin, cluster),
    }
    ran = host.run_check(
        ("/bin/sh", "-c", _SEPARATE_STREAMS, str(_MAX_STDERR_BYTES), *command),
        seconds=SECONDS,
        most_bytes=_MAX_STDOUT_BYTES + _MAX_STDERR_BYTES,
        environment=environment,
    )
    name = f"{program}, from which the kubeconfig takes its credential,"
    if ran.code is None:
        raise ClusterAwayError(f"{name} took more than {SECONDS:.0f} s")
    if len(ran.output) > _MAX_STDOUT_BYTES:
        raise ClusterError(f"{name} answered more than {_MAX_STDOUT_BYTES} bytes")
    output, _, end = ran.output.rpartition(b"\0")
    stderr, _, code = end.decode(errors="replace").rpartition(" ")
    if code != "0":
        raise ClusterAwayError(f"{name} ended with {code}: {_last_stderr_line(stderr)}")
    return output


def _format_exec_info(plugin: ExecPlugin, cluster: Mapping[str, Any]) -> str:
    """Return the `ExecCredential` that is passed to the program as its request."""
    spec: dict[str, Any] = {"interactive": False}
    if plugin.tells_cluster:
        spec["cluster"] = cluster
    return json.dumps({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec})


def _last_stderr_line(stderr: str) -> str:
    *_, last = stderr.strip().splitlines() or ["it said nothing"]
    return mask_log_line("".join(filter(str.isprintable, last)))


def _find_executable(host: Host, command: str, search_path: str) -> PurePosixPath:
    """Return the path of the program. Raises `ClusterError` if it is not there."""
    folders = [""] if "/" in command else search_path.split(":")
    for folder in folders:
        path = PurePosixPath(folder) / command
        file = host.path(str(path))
        if path.is_absolute() and file.is_file() and os.access(file, os.X_OK):
            return path
    where = "" if "/" in command else f" in {search_path}"
    raise ClusterError(
        f"the kubeconfig takes its credential from {command}, which is not a program{where}; "
        "below /home and /root the node worker sees /home/kubernetes/bin alone"
    )


def _create_plugin_home(host: Host) -> str:
    folder = host.path(HOME)
    with suppress(OSError):  # without it the program has no cache, and may still answer
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    return str(folder)


def read_kubelet_environment(host: Host) -> dict[str, str]:
    """Return the variables that the kubelet's unit sets; none if systemd does not answer.

    /proc/PID/environ is not used, because reading it requires the capability to trace every
    process. Raises `ClusterError` if anyone but root can write an environment file.
    """
    manager, interface = "/org/freedesktop/systemd1", f"{_SYSTEMD}.Manager"
    try:
        found = _parse_assignments(
            host.call(_SYSTEMD, manager, _PROPERTIES, "Get", interface, "Environment")
        )
        for unit in _UNITS:
            path = host.call(_SYSTEMD, manager, interface, "LoadUnit", unit)
            service = host.call(_SYSTEMD, path, _PROPERTIES, "GetAll", f"{_SYSTEMD}.Service")
            found |= _parse_assignments(service.get("Environment", ()))
            for file, _ in service.get("EnvironmentFiles", ()):
                found |= _read_environment_file(host, PurePosixPath(str(file)))
    except HostError:
        return {}
    return found


def _parse_assignments(settings: Iterable[Any]) -> dict[str, str]:
    """Return `NAME=VALUE` strings as a dict."""
    rows = (str(setting).partition("=") for setting in settings)
    return {name: value for name, _, value in rows}


def _read_environment_file(host: Host, path: PurePosixPath) -> dict[str, str]:
    if not host.exists(str(path)):
        return {}  # its service does not start without it, unless it is optional
    require_writable_only_by_root(host, path, by_root_alone=True)
    return parse_environment_file(host.read_text(str(path)))
