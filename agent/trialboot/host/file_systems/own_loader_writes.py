"""Lets the daemon tell trialboot's writes to the boot loader from those of other programs.

inotify does not say who has written. Most of our files are renamed from a draft, which has a name
of ours. A write in place is announced by a file of the same name in another watched folder.
"""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from trialboot.core.daemon_paths import RUN
from trialboot.host.host import Host

ANNOUNCEMENTS: Final = f"{RUN}/writing"
_DRAFT: Final = re.compile(r"\..+\.draft|grub\.cfg\.trialboot(\.new)?")


def is_own_temporary_file(name: str) -> bool:
    """Return whether a file's name is that of one of our drafts."""
    return _DRAFT.fullmatch(name) is not None


@contextmanager
def announce_own_loader_write(host: Host, path: Path) -> Iterator[None]:
    """Announce that this block writes a file in place. A failure only costs a snapshot."""
    note = host.path(ANNOUNCEMENTS) / path.name
    if not os.path.isdir(note.parent):  # noqa: PTH112  Path.is_dir may raise
        yield
        return
    with suppress(OSError):
        note.write_bytes(b"")
    try:
        yield
    finally:
        with suppress(OSError):
            note.unlink()
