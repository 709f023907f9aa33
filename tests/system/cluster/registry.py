"""A registry on the switch, from which the nodes pull their images."""

import hashlib
import json
import platform
import re
import threading
from collections.abc import Mapping
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final

from tests.system.switch import SERVER, Switch

PORT: Final = 5000
ADDRESS: Final = f"{SERVER}:{PORT}"
_TYPE: Final = "application/vnd.oci.image"
_ARCHITECTURES: Final = {"x86_64": "amd64", "aarch64": "arm64"}
_PATH: Final = re.compile(
    r"/v2/(?:library/)?(?P<image>[^/]+)/(?:manifests|blobs)/(?P<reference>[^?]+).*"
)


class Registry:
    """Serves images between `start` and `stop`; one whose name has no tag, under every tag."""

    def __init__(self, switch: Switch, layers: Mapping[str, Path]) -> None:
        self.switch = switch
        self._server: ThreadingHTTPServer | None = None
        self._blobs: dict[str, bytes] = {}
        self._manifests = {name: self._add_image(name, layer) for name, layer in layers.items()}
        self._blobs |= {_digest(manifest): manifest for manifest in self._manifests.values()}

    def start(self) -> None:
        handler = partial(_Handler, self)
        self._server = self.switch.do(partial(ThreadingHTTPServer, (SERVER, PORT), handler))
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def stop(self) -> None:
        if self._server:
            self._server.shutdown()
            self._server.server_close()
        self._server = None

    def tag(self, name: str, image: str) -> None:
        """Let a name with its tag point to another image, as a push does."""
        self._manifests[name] = self._manifests[image]

    def find(self, path: str) -> bytes | None:
        """Return the manifest or blob at a path of the distribution API, if there is one."""
        asked = _PATH.fullmatch(path)
        if asked is None:
            return None
        image, reference = asked["image"], asked["reference"]
        if reference.startswith("sha256:"):
            return self._blobs.get(reference)
        return self._manifests.get(f"{image}:{reference}") or self._manifests.get(image)

    def _add_image(self, name: str, file: Path) -> bytes:
        layer = self._add_blob("layer.v1.tar", file.read_bytes())
        config = {
            "architecture": _ARCHITECTURES[platform.machine()],
            "os": "linux",
            "config": {"Env": ["PATH=/usr/sbin:/usr/bin"], "Cmd": [f"/{name.partition(':')[0]}"]},
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
        }
        manifest = {
            "schemaVersion": 2,
            "mediaType": f"{_TYPE}.manifest.v1+json",
            "config": self._add_blob("config.v1+json", json.dumps(config).encode()),
            "layers": [layer],
        }
        return json.dumps(manifest).encode()

    def _add_blob(self, kind: str, content: bytes) -> dict[str, Any]:
        digest = _digest(content)
        self._blobs[digest] = content
        return {"mediaType": f"{_TYPE}.{kind}", "digest": digest, "size": len(content)}


class _Handler(BaseHTTPRequestHandler):
    def __init__(self, registry: Registry, *connection: Any) -> None:
        self._registry = registry
        super().__init__(*connection)

    def do_HEAD(self) -> None:
        self._send_headers()

    def do_GET(self) -> None:
        self.wfile.write(self._send_headers())

    def log_message(self, *_words: object) -> None:
        """Log nothing."""

    def _send_headers(self) -> bytes:
        content = self._registry.find(self.path)
        if content is None:
            self.send_error(HTTPStatus.NOT_FOUND)
            return b""
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Length", str(len(content)))
        if "/manifests/" in self.path:
            self.send_header("Content-Type", f"{_TYPE}.manifest.v1+json")
            self.send_header("Docker-Content-Digest", _digest(content))
        self.end_headers()
        return content


def _digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"
