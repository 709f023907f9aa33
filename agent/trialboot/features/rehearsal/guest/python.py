"""Adds the running interpreter to an initramfs, with the modules that a program imports."""

import sys
from pathlib import Path
from typing import Final

from trialboot.features.rehearsal.guest.initramfs_files import InitramfsBuilder
from trialboot.host.host import Host

# Modules that are imported lazily: codecs, and standard modules that our functions import.
_LAZY_IMPORTS: Final = ("encodings.ascii", "encodings.latin_1", "encodings.idna", "subprocess")
_LIST_IMPORTS: Final = """
import importlib, sys
sys.path[:] = sys.argv[1].split(":")
for name in sys.argv[2:]:
    importlib.import_module(name)
print(*{getattr(m, "__file__", None) or "" for m in [*sys.modules.values()]}, sep="\\n")
"""


def add_python_program(
    files: InitramfsBuilder, host: Host, module: str, path: str = "/init"
) -> None:
    """Add a program that calls `main` of a module of ours. Raises `HostError`."""
    interpreter = str(Path(sys.executable).resolve())
    places = [place for place in sys.path if place and Path(place).is_dir()]
    command = [
        sys.executable,
        "-I",
        "-S",
        "-c",
        _LIST_IMPORTS,
        ":".join(places),
        module,
        *_LAZY_IMPORTS,
    ]
    for line in host.run(command).splitlines():
        _add_python_module(files, host, line)
    files.add_host_file(interpreter)
    start = f"import sys\nsys.path[:] = {places!r}\nfrom {module} import main\nmain()\n"
    files.add_file(path, f"#!{interpreter} -IS\n{start}".encode(), 0o755)


def _add_python_module(files: InitramfsBuilder, host: Host, path: str) -> None:
    """Add a module as bytecode without its source, if it has been compiled.

    Then nothing is compiled in the guest, and no timestamp has to match.
    """
    source = Path(path)
    if source.suffix != ".py":
        if path:
            files.add_host_file(path)
        return
    tag = sys.implementation.cache_tag
    cached = host.path(str(source.parent / "__pycache__" / f"{source.stem}.{tag}.pyc"))
    try:
        files.add_file(str(source.with_suffix(".pyc")), cached.read_bytes())
    except OSError:
        files.add_host_file(path)
