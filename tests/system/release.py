"""Signing keys and apt repositories, made by the scripts that make a release."""

import shutil
import tempfile
from pathlib import Path
from typing import Final

from tests.vm import command
from tests.vm.node import REPOSITORY

PACKAGING: Final = REPOSITORY / "packaging"
_MAKE_KEY: Final = """
trap 'gpgconf --kill gpg-agent' EXIT
gpg="gpg --batch --quiet --pinentry-mode=loopback"
file=$1 passphrase=$2 life=$3
shift 3
$gpg --passphrase "$passphrase" "$@" --quick-generate-key 'trialboot tests' ed25519 sign "$life"
$gpg --passphrase "$passphrase" --armor --output "$file" --export-secret-keys
"""


def make_key(file: Path, *options: str, passphrase: str = "", life: str = "never") -> Path:
    """Write a new secret key to a file, and return its path. The options are those of gpg."""
    with tempfile.TemporaryDirectory() as home:
        shell = ("env", f"GNUPGHOME={home}", "sh", "-ec", _MAKE_KEY, "sh")
        command.output(*shell, file, passphrase, life, *options)
    return file


def make_repository(folder: Path, package: Path, key: Path, *, stamp: int = 1_700_000_000) -> Path:
    """Make a new folder the signed apt repository of one package, and return it."""
    folder.mkdir()
    shutil.copy(package, folder)
    script = PACKAGING / "build-apt-repository"
    command.output("env", f"SOURCE_DATE_EPOCH={stamp}", script, folder, key)
    return folder
