"""A distribution's archive that lists only its newest versions, and its snapshot archive.

Both are served on the loopback interface of a root's own network, the second under its public
name and in its documented layout. A snapshot has the last state before its time.
"""

import hashlib
import re
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.fakes.folder import write
from tests.vm import command

MIRROR: Final = "mirror.invalid"
_NAMES: Final = (MIRROR, "snapshot.ubuntu.com", "snapshot.debian.org")
_SERVER: Final = r"""
import http.server, os, re, ssl, sys, threading

class Handler(http.server.SimpleHTTPRequestHandler):
    def translate_path(self, path):
        folder = "/srv/www/" + self.headers["Host"]
        dated = re.fullmatch(r"(.*)/(\d{8}T\d{6}Z)/(.*)", path)
        if dated and os.path.isdir(folder + dated[1]):
            earlier = [x for x in os.listdir(folder + dated[1]) if x <= dated[2]]
            path = f"{dated[1]}/{max(earlier, default='none')}/{dated[3]}"
        return folder + path

    def log_message(self, *_):
        pass

plain, secure = (http.server.ThreadingHTTPServer(("127.0.0.1", x), Handler) for x in (80, 443))
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/srv/tls.pem", "/srv/tls.key")
secure.socket = tls.wrap_socket(secure.socket, server_side=True)
if os.fork():
    os._exit(0)
threading.Thread(target=plain.serve_forever).start()
secure.serve_forever()
"""
SERVE: Final = "python3 /srv/serve.py >/dev/null 2>&1"
"""Returns once the archives answer. The server ends with the command that has started it."""


@dataclass(frozen=True)
class Distribution:
    """Where a distribution publishes its updates, and where their snapshots are."""

    origin: str
    suite: str
    snapshots: str


UBUNTU: Final = Distribution("Ubuntu", "jammy-updates", "snapshot.ubuntu.com/ubuntu")
DEBIAN: Final = Distribution("Debian", "bookworm", "snapshot.debian.org/archive/debian")
DEBIAN_SECURITY: Final = Distribution(
    "Debian", "bookworm-security", "snapshot.debian.org/archive/debian-security"
)


def make_keys(folder: Path) -> Path:
    """Make the archives' key and the servers' certificate in a folder, and return it."""
    gpg = ("gpg", "--homedir", folder, "--batch", "--passphrase", "")
    folder.chmod(0o700)
    command.output(*gpg, "--quick-generate-key", "toy archive", "ed25519", "sign", "never")
    command.output(*gpg, "--output", folder / "archive.gpg", "--export")
    names = ",".join(f"DNS:{name}" for name in _NAMES)
    command.output(
        *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=toys"),
        *("-addext", f"subjectAltName={names}"),
        *("-keyout", folder / "tls.key", "-out", folder / "tls.pem"),
    )
    return folder


def stop_key_agent(keys: Path) -> None:
    command.output("gpgconf", "--homedir", keys, "--kill", "gpg-agent")


class DatedArchive:
    """One suite of a distribution, which the apt of a root follows."""

    def __init__(self, place: Path, keys: Path, distribution: Distribution) -> None:
        self._place, self._keys, self._distribution = place, keys, distribution
        for name in ("tls.key", "tls.pem"):
            write(place, f"/srv/{name}", (keys / name).read_bytes())
        write(place, "/etc/apt/trusted.gpg.d/toys.gpg", (keys / "archive.gpg").read_bytes())
        write(place, "/srv/serve.py", _SERVER)
        write(place, "/etc/hosts", f"127.0.0.1 localhost {' '.join(_NAMES)}\n")
        # The root's own settings name a proxy, and ignore Valid-Until.
        write(
            place, "/etc/apt/apt.conf.d/99mmdebstrap", 'Acquire::https::CAInfo "/srv/tls.pem";\n'
        )
        source = f"deb http://{MIRROR}/{distribution.suite} {distribution.suite} main\n"
        write(place, f"/etc/apt/sources.list.d/{distribution.suite}.list", source)

    def publish(self, at: str, *packages: str | Path) -> None:
        """Replace the suite at a time of the form 20250101T000000Z.

        A package is a file, or «NAME VERSION» with more lines for the fields of its control file.
        """
        www, suite = self._place / "srv/www", self._distribution.suite
        snapshot, live = www / self._distribution.snapshots / at, www / MIRROR / suite
        (snapshot / "pool").mkdir(parents=True, exist_ok=True)
        files = (
            _pack(snapshot, each)
            if isinstance(each, str)
            else shutil.copy(each, snapshot / "pool")
            for each in packages
        )
        index = "".join(_describe(Path(file)) for file in files)
        shutil.rmtree(live, ignore_errors=True)
        shutil.copytree(snapshot, live)
        self._write_index(snapshot, index, "Valid-Until: Thu, 02 Jan 2025 00:00:00 UTC\n")
        self._write_index(live, index, "")
        for old in (self._place / "var/lib/apt/lists").glob(f"{MIRROR}_{suite}_*"):
            old.unlink()  # apt would not notice two changes within a second

    def _write_index(self, folder: Path, index: str, expiry: str) -> None:
        origin, suite = self._distribution.origin, self._distribution.suite
        name = f"main/binary-{command.output('dpkg', '--print-architecture').strip()}/Packages"
        write(folder, f"dists/{suite}/{name}", index)
        release = write(
            folder,
            f"dists/{suite}/Release",
            f"Origin: {origin}\nLabel: {origin}\nSuite: {suite}\nComponents: main\n{expiry}"
            "Date: Wed, 01 Jan 2025 00:00:00 UTC\n"
            f"SHA256:\n {hashlib.sha256(index.encode()).hexdigest()} {len(index)} {name}\n",
        )
        signed = ("--output", release.with_name("InRelease"), "--clearsign", release)
        command.output("gpg", "--homedir", self._keys, "--batch", *signed)


def _pack(folder: Path, package: str) -> Path:
    """Build a package into an archive's pool, and return its file."""
    name, version, fields = re.split(r"\s", f"{package}\n", maxsplit=2)
    control = (
        f"Package: {name}\nVersion: {version}\n{fields}Architecture: all\n"
        "Maintainer: trialboot tests <nobody@invalid>\nDescription: a toy\n"
    )
    tree, path = folder / "tree", f"pool/{name}_{version.rpartition(':')[2]}_all.deb"
    write(tree, "DEBIAN/control", control)
    build = ("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, folder / path)
    command.output("env", "SOURCE_DATE_EPOCH=1", *build)
    shutil.rmtree(tree)
    return folder / path


def _describe(file: Path) -> str:
    """Return the index's entry for a file in the pool."""
    control, deb = command.output("dpkg-deb", "--field", file), file.read_bytes()
    digest = hashlib.sha256(deb).hexdigest()
    return f"{control}Filename: pool/{file.name}\nSize: {len(deb)}\nSHA256: {digest}\n\n"
