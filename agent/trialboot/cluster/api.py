"""A small HTTPS client for the API server: one connection, one credential, no general retries.

A request that fails is not repeated, because the daemon starts the calling worker again. There are
two exceptions. An overloaded server is asked again after its Retry-After. After a 401 the request
is repeated once, with the credential's files read again and its plugin run again: the server
checks an x509 credential with each request, so a rotated certificate shows as 401 on an open
connection.
"""

import http.client
import json
import os
import re
import ssl
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from math import inf
from pathlib import PurePosixPath
from typing import Any, Final, TypeAlias
from urllib.parse import urlencode, urlsplit

from trialboot.cluster.credential_plugin import with_credential_from_plugin
from trialboot.cluster.kubeconfig import Kubeconfig, Source
from trialboot.cluster.kubelet_credential import (
    find_kubeconfig,
    is_credential_rotated,
    read_certificate,
    read_credential,
)
from trialboot.core.errors import ClusterAwayError, ClusterError, HostError, RefusedError
from trialboot.core.text.secret_masking import mask_log_line
from trialboot.core.timestamp import Timestamp, to_timestamp
from trialboot.host.c_library import create_file_in_memory
from trialboot.host.host import Host

Body: TypeAlias = dict[str, Any]

JSON: Final = "application/json"
MERGE: Final = "application/merge-patch+json"
STRATEGIC: Final = "application/strategic-merge-patch+json"
TABLE: Final = "application/json;as=Table;v=v1;g=meta.k8s.io"
"""Asks for the columns that kubectl shows."""
AS_TABLE: Final = "includeObject=None"
"""A request with this query is answered with such a table, and without the objects."""

MANAGER: Final = "trialboot"
SOCKET_SECONDS: Final = 10.0
"""The timeout of each wait for the API server."""
_PATIENCE: Final = 4
"""The total wait for an overloaded server or for other clients, as a multiple of the timeout."""
_MAX_RETRY_AFTER_DIGITS: Final = 6
"""The number of digits of a Retry-After header that are read."""
_SERVER_TIMEOUT: Final = "5s"
_BODY_CAP: Final = 16 * 1024 * 1024
"""The maximum bytes of an answer: enough for a large node's pods and a minute of their events."""
_MESSAGE_CAP: Final = 300
_MASKED_PART: Final = 4096
"""How much of a message is masked before it is cut: a part of a secret may not be recognised."""
_NODE_NAME: Final = r'(?:system:node:|nodes? ")([a-z\d.-]+)'


class ConflictError(ClusterError):
    """Another client has changed the object meanwhile (409): read it again and decide again."""


class TooLargeError(ClusterError):
    """The answer is larger than this client reads. A list may still be read in pages."""


@dataclass(frozen=True, slots=True)
class ApiResponse:
    """The server's answer to one request: its status, and its JSON or its text as `message`."""

    status: int
    body: Body
    raw: bytes = b""
    again_in: float = 0.0
    """The server's Retry-After, in seconds; 0 if it is not overloaded or sent none."""

    @property
    def message(self) -> str:
        """The server's own message, masked and shortened."""
        return _quote_message(str(self.body.get("message", "")))


class ApiClient:
    """A client of the API server, with the credential of this host's kubelet."""

    def __init__(
        self, host: Host, kubeconfig: str | None = None, *, timeout: float = SOCKET_SECONDS
    ) -> None:
        self._host = host
        self._timeout = timeout
        self._credential = read_credential(host, find_kubeconfig(host, kubeconfig))
        self._connection: http.client.HTTPSConnection | None = None
        self._patient_until: float | None = None
        """The deadline for all waits, by `Host.monotonic`; None until the first wait."""
        self.answered = False
        """The API server itself has answered a request. A 5xx may come from a proxy."""
        self.received = 0
        """The bytes of all answers' bodies, as they were sent."""
        self._date = ""
        """The Date header of the server's last answer."""

    def __enter__(self) -> "ApiClient":  # noqa: PYI034  typing.Self came with Python 3.11
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def server_time(self) -> Timestamp:
        """Return the server's time at its last answer or, failing that, the host's time.

        A node compares the timestamps of other nodes with this time, because its own clock may be
        wrong after a boot.
        """
        try:
            return to_timestamp(parsedate_to_datetime(self._date))
        except (TypeError, ValueError):  # TypeError is for Python 3.10
            return self._host.timestamp()

    def close(self) -> None:
        """Close the connection; the next request opens a new one."""
        if self._connection is not None:
            self._connection.close()
        self._connection = None

    def sleep_before_retry(self, seconds: float) -> bool:
        """Wait before the next request; return False without waiting if there is no time left.

        All waits must end within `_PATIENCE` times the timeout, counted from the first one.
        """
        now = self._host.monotonic()
        if self._patient_until is None:
            self._patient_until = now + _PATIENCE * self._timeout
        if now + seconds > self._patient_until:
            return False
        self._host.sleep(seconds)
        return True

    def get(self, path: str) -> Body:
        """Return an object."""
        return raise_for_status(self.request("GET", path)).body

    def watch(self, path: str) -> Iterator[Body]:
        """Yield the events of a watch that ends by itself: each is a line of the answer."""
        return map(parse_body, raise_for_status(self.request("GET", path)).raw.splitlines())

    def patch(self, path: str, body: Body, kind: str) -> Body:
        """Change an object, and return it; `kind` is the content type of the patch."""
        return raise_for_status(self.request("PATCH", path, body, kind)).body

    def request(
        self,
        method: str,
        path: str,
        body: Body | None = None,
        kind: str = JSON,
        *,
        patience: float = inf,
    ) -> ApiResponse:
        """Send a request; return the answer, whatever its status. Raises if there is none.

        An overloaded server is asked again after its Retry-After, as long as there is time.
        `patience` limits the seconds that this one request spends on that.
        """
        self._get_refreshed_kubeconfig()
        answer = self._send_or_raise_cluster_error(method, path, body, kind)
        if answer.status == http.client.UNAUTHORIZED:
            self._renew_credential(is_refused=True)
            answer = self._send_or_raise_cluster_error(method, path, body, kind)
        while 0 < answer.again_in <= patience and self.sleep_before_retry(answer.again_in):
            patience -= answer.again_in
            answer = self._send_or_raise_cluster_error(method, path, body, kind)
        return answer

    def read_client_common_name(self) -> str | None:
        """Return the CN of the client certificate; None if it has none, or if this is a token."""
        source = self._get_refreshed_kubeconfig().certificate
        if source is not None:
            with suppress(OSError, ValueError):  # the first request reports the error
                return read_certificate(self._host, source).common_name or None
        return None

    @property
    def server_url(self) -> str:
        """The server's URL."""
        return self._credential.kubeconfig.server

    def _get_refreshed_kubeconfig(self) -> Kubeconfig:
        """Return the kubeconfig, after renewing an expired or rotated token or certificate."""
        until = self._credential.until
        has_ended = until < inf and until <= self._host.now().timestamp()
        if has_ended or is_credential_rotated(self._host, self._credential):
            self._renew_credential()
        return self._credential.kubeconfig

    def _renew_credential(self, *, is_refused: bool = False) -> None:
        self.close()
        credential = read_credential(self._host, self._credential.path)
        if credential.kubeconfig.plugin:
            credential = with_credential_from_plugin(self._host, credential, refresh=is_refused)
        self._credential = credential

    def _send_or_raise_cluster_error(
        self, method: str, path: str, body: Body | None, kind: str
    ) -> ApiResponse:
        try:
            answer = self._send(method, path, body, kind)
        except ssl.SSLCertVerificationError as error:
            self.close()
            why = f"{self.server_url} is not the server of the kubeconfig: {error.verify_message}"
            raise ClusterAwayError(why) from error
        except (OSError, http.client.HTTPException) as error:
            self.close()
            why = str(error) or type(error).__name__
            raise ClusterAwayError(f"{self.server_url} did not answer: {why}") from error
        if answer.status < http.client.INTERNAL_SERVER_ERROR:
            self.answered = True
        return answer

    def _send(self, method: str, path: str, body: Body | None, kind: str) -> ApiResponse:
        kubeconfig = self._credential.kubeconfig
        if self._connection is None:
            self._connection = _Connection(self._host, kubeconfig, self._timeout)
        data = None if body is None else json.dumps(body).encode()
        headers = _build_request_headers(self._host, kubeconfig)
        headers["Accept"] = TABLE if AS_TABLE in path else JSON
        if data is not None:
            headers["Content-Type"] = kind
        url = urlsplit(kubeconfig.server).path + _add_timeout_and_field_manager(method, path)
        self._connection.request(method, url, body=data, headers=headers)
        response = self._connection.getresponse()
        self._date = response.getheader("Date") or ""
        raw = response.read(_BODY_CAP + 1)
        self.received += len(raw)
        if response.getheader("Content-Encoding") == "gzip" and len(raw) <= _BODY_CAP:
            raw = _decompress(raw)
        if len(raw) > _BODY_CAP:
            self.close()
            raise TooLargeError(f"the answer to {method} {path} is larger than {_BODY_CAP} bytes")
        if response.length:  # with a limit, `read` does not raise for a truncated answer
            raise http.client.IncompleteRead(raw, response.length)
        again_in = _parse_retry_after(response.status, response.getheader("Retry-After") or "")
        return ApiResponse(response.status, parse_body(raw), raw, again_in)


def raise_for_status(answer: ApiResponse) -> ApiResponse:
    """Return the answer to a request that succeeded; else raise an error that says what to do."""
    status = answer.status
    if status < http.client.MULTIPLE_CHOICES:
        return answer
    why = f"the API server answered {status}: {answer.message}"
    if status == http.client.CONFLICT:
        raise ConflictError(why)
    if status == http.client.NOT_FOUND:
        raise ClusterAwayError(f"{why}; the node is not registered yet, or was deleted")
    if status == http.client.UNAUTHORIZED:
        raise ClusterAwayError(
            f"{why}; the kubelet's credential was reloaded and is still refused"
        )
    if status == http.client.TOO_MANY_REQUESTS or status >= http.client.INTERNAL_SERVER_ERROR:
        raise ClusterAwayError(why)
    raise RefusedError(why)


def _decompress(packed: bytes) -> bytes:
    """Return a gzip body, up to one byte more than the limit. Raises `HTTPException`."""
    stream = zlib.decompressobj(zlib.MAX_WBITS | 16)
    try:
        raw = stream.decompress(packed, _BODY_CAP + 1)
    except zlib.error as error:
        raise http.client.HTTPException(f"damaged gzip: {error}") from error
    if not stream.eof and len(raw) <= _BODY_CAP:
        raise http.client.IncompleteRead(raw)
    return raw


def _parse_retry_after(status: int, retry_after: str) -> float:
    """Return `ApiResponse.again_in`, for an overloaded, starting or stopping server."""
    if status not in {http.client.TOO_MANY_REQUESTS, http.client.SERVICE_UNAVAILABLE}:
        return 0.0
    digits = retry_after.strip()[:_MAX_RETRY_AFTER_DIGITS]
    return max(1.0, float(digits)) if digits.isascii() and digits.isdecimal() else 0.0


def parse_body(raw: bytes) -> Body:
    """Parse an answer, whatever its content type says: 504 is JSON that is declared as text.

    An answer that is text, such as 429, becomes the `message`.
    """
    try:
        body = json.loads(raw)
    except (ValueError, RecursionError):
        body = None
    if isinstance(body, dict):
        return body
    return {"message": _quote_message(raw[:_MASKED_PART].decode("utf-8", "replace").strip())}


def _quote_message(text: str) -> str:
    """Mask and shorten a message, which may come from a webhook or a proxy."""
    text = text[:_MASKED_PART]
    return mask_log_line(text, re.findall(_NODE_NAME, text))[:_MESSAGE_CAP]


def create_tls_context(host: Host, kubeconfig: Kubeconfig) -> ssl.SSLContext:
    """Return a context that trusts only the cluster's authority, with the client certificate."""
    # Not create_default_context: with an empty authority it would trust those of the system.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # CERT_REQUIRED and check_hostname are on
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    # This flag would refuse the authorities of EKS and old MicroK8s, which have no key identifier.
    # Chain, dates and host name are still checked.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    with _pem_as_file_path(host, kubeconfig.ca) as authority:
        context.load_verify_locations(authority)
    if kubeconfig.certificate is not None and kubeconfig.key is not None:
        with (
            _pem_as_file_path(host, kubeconfig.certificate) as certificate,
            _pem_as_file_path(host, kubeconfig.key) as key,
        ):
            context.load_cert_chain(certificate, key)
    return context


class _Connection(http.client.HTTPSConnection):
    """A connection to the kubeconfig's server, which the first request opens.

    The server's certificate may be issued for a name other than its address.
    """

    def __init__(self, host: Host, kubeconfig: Kubeconfig, timeout: float) -> None:
        """`timeout` is in seconds, for each wait on the socket."""
        try:
            self._tls = create_tls_context(host, kubeconfig)
        except (OSError, ValueError) as error:  # ssl.SSLError is an OSError
            raise ClusterError(f"the kubeconfig's certificates cannot be used: {error}") from error
        parts = urlsplit(kubeconfig.server)
        address, port = str(parts.hostname), parts.port or http.client.HTTPS_PORT
        super().__init__(address, port, timeout=timeout, context=self._tls)
        self._name = kubeconfig.tls_server_name or address

    def connect(self) -> None:
        """Connect to the address, and start TLS with the name."""
        http.client.HTTPConnection.connect(self)  # HTTPSConnection.connect checks the address
        self.sock = self._tls.wrap_socket(self.sock, server_hostname=self._name)


def _build_request_headers(host: Host, kubeconfig: Kubeconfig) -> dict[str, str]:
    headers = {"Accept-Encoding": "gzip", "User-Agent": MANAGER}
    token = kubeconfig.token
    if kubeconfig.token_file is not None:  # read for each request: the kubelet replaces it
        try:
            token = host.read_text(str(kubeconfig.token_file)).strip()
        except HostError as error:
            raise ClusterError(f"the kubeconfig's token cannot be read: {error}") from error
    if token:
        if not token.isascii() or not token.isprintable():
            raise ClusterError("the kubeconfig's token contains invalid characters")
        headers["Authorization"] = f"Bearer {token}"
    return headers


def _add_timeout_and_field_manager(method: str, path: str) -> str:
    query = {"timeout": _SERVER_TIMEOUT}
    if method not in {"GET", "DELETE"}:
        query["fieldManager"] = MANAGER
    return f"{path}{'&' if '?' in path else '?'}{urlencode(query)}"


@contextmanager
def _pem_as_file_path(host: Host, source: Source) -> Iterator[str]:
    """Return a file name for OpenSSL. Inline text becomes a file in memory, never on a disk."""
    if isinstance(source, PurePosixPath):
        yield str(host.path(str(source)))
        return
    descriptor = create_file_in_memory("trialboot")
    try:
        os.write(descriptor, source)
        yield f"/proc/self/fd/{descriptor}"
    finally:
        os.close(descriptor)
