"""Compiles a package's Python files natively, which takes an emulated guest minutes.

The package's own postinst still runs py3compile, and finds each file up to date.
"""

import io
import os
import shutil
import tarfile
import tempfile
from pathlib import Path
from typing import Final

from tests.vm import command

PACKAGE_FOLDER: Final = "/usr/lib/python3/dist-packages/trialboot"
_DATACLASSES: Final = Path(__file__).with_name("compiled_dataclasses.py")
_AT_EACH_START: Final = "import compiled_dataclasses; compiled_dataclasses.use_table()"


def compile_package(package: Path, version: str) -> bytes | None:
    """Return a .tar.gz of the bytecode for a Python such as 3.11; None if this host lacks it."""
    python = _find_python(version)
    if python is None:
        return None
    packed = io.BytesIO()
    with tempfile.TemporaryDirectory() as tree, tarfile.open(fileobj=packed, mode="w:gz") as tar:
        command.output("dpkg-deb", "--extract", package, tree)
        source = Path(f"{tree}{PACKAGE_FOLDER}")
        local = Path(tree, f"usr/local/lib/python{version}/dist-packages")
        _compile_dataclasses(python, source, local)
        options = ("-q", "--invalidation-mode=timestamp", "-s", tree, "-p", "/")
        command.output(python, "-I", "-m", "compileall", *options, source, local, timeout=300)
        for folder in (local, *sorted(source.rglob("__pycache__"))):
            tar.add(folder, folder.relative_to(tree))
    return packed.getvalue()


def _compile_dataclasses(python: Path, source: Path, local: Path) -> None:
    """Put the table of `compiled_dataclasses` and its reader into a folder of local modules."""
    local.mkdir(parents=True)
    script = shutil.copy(_DATACLASSES, local)
    command.output(python, "-I", "-B", script, source.parent, timeout=300)
    (local / "compiled_dataclasses.pth").write_text(f"{_AT_EACH_START}\n")


def dataclasses_script(site: str) -> str:
    """Return shell commands with which a guest makes that table itself, for a newer Python."""
    return f"""\
set -e
local=/usr/local/lib/$(readlink /usr/bin/python3)/dist-packages
mkdir -p "$local" && cd "$local"
cat > compiled_dataclasses.py << 'FILE'
{_DATACLASSES.read_text()}FILE
python3 -I compiled_dataclasses.py {site}
python3 -m py_compile compiled_dataclasses.py
echo '{_AT_EACH_START}' > compiled_dataclasses.pth
"""


def _find_python(version: str) -> Path | None:
    system = Path("/usr/bin").glob(f"python{version}")
    root = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    pyenv = root.glob(f"versions/{version}.*/bin/python")
    return next(iter((*system, *pyenv)), None)
