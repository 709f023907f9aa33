"""No unit or script waits for all file systems: one of them may be a volume that hangs."""

import re

from tests.unit.packaging.scripts import ROOT

CALL = re.compile(r"(?:^\s*|[&|;{'] *)sync\b( -[df] )?", re.MULTILINE)


def test_packaged_scripts_never_run_global_sync() -> None:
    """Without -d or -f, Rust's coreutils ignore the operands. Ubuntu 26.04 has them."""
    files = (
        path for top in ("systemd", "packaging", "debian") for path in (ROOT / top).rglob("*")
    )
    calls = [
        (path.name, option)
        for path in files
        if path.is_file() and path.suffix != ".pyc"
        for option in CALL.findall(path.read_text(errors="replace"))
    ]
    assert calls
    assert [name for name, option in calls if not option] == []
