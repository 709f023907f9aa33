"""Copies the kubectl plugin into a folder of the operator's own, for which he needs no sudo."""

import filecmp
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

from .outcome import Outcome
from .release_files import PLUGIN, parse_version

_FOLDER: Final = "~/.local/bin"


def install_plugin(release: Path, *, is_dry: bool) -> Outcome:
    """Install the plugin, or replace an older one in that folder. The nodes do not need it."""
    source, target = release / PLUGIN, Path(_FOLDER, PLUGIN).expanduser()
    in_path = shutil.which(PLUGIN)
    present = Path(in_path) if in_path else target
    if not source.is_file():
        note = f"The plugin is not installed, because there is no {PLUGIN} beside this play."
        return Outcome((note,) * (not present.exists()))
    is_wanted = not present.exists() or _is_older(present, source)
    if is_wanted and (present.is_symlink() or present.parent.resolve() != target.parent.resolve()):
        return Outcome((f"The plugin {present} is older than this release's: replace it.",))
    if is_wanted and not is_dry:
        try:
            _copy(source, target)
        except OSError as error:
            return Outcome((f"The plugin could not be installed: {error}",))
    if not in_path and target.parent not in map(Path, os.get_exec_path()):
        note = f"The plugin is in {_FOLDER}. Add that folder to your PATH for 'kubectl trialboot'."
        return Outcome((note,), is_wanted)
    note = f"The plugin is in {_FOLDER}: 'kubectl trialboot status' shows the cluster."
    return Outcome((note,) * is_wanted, is_wanted)


def _copy(source: Path, target: Path) -> None:
    draft = target.with_name(f".{target.name}.new")
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(source, draft)
    draft.chmod(0o755)
    draft.replace(target)


def _is_older(present: Path, source: Path) -> bool:
    return not filecmp.cmp(present, source) and _read_version(present) < _read_version(source)


def _read_version(plugin: Path) -> list[int]:
    """Ask with this Python: a download has no right to be executed, and python3 may be too old."""
    words = (sys.executable, plugin, "--version")
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    return parse_version(done.stdout.decode(errors="replace"))
