"""Defines a path whose tests raise if they cannot tell, in every version of Python."""

import errno
import stat
from pathlib import PosixPath
from typing import Final

_ABSENT: Final = (errno.ENOENT, errno.ENOTDIR, errno.EBADF, errno.ELOOP)


class StrictPath(PosixPath):
    """Since Python 3.14, `Path` takes a file behind a closed folder or a bad disk for absent."""

    __slots__ = ()

    def _read_kind(self, *, follow_symlinks: bool) -> int | None:
        try:
            return stat.S_IFMT(self.stat(follow_symlinks=follow_symlinks).st_mode)
        except ValueError:  # a null byte
            return None
        except OSError as error:
            if error.errno in _ABSENT:
                return None
            raise

    def exists(self, *, follow_symlinks: bool = True) -> bool:
        """Return whether it exists. Raises `OSError`, as the other tests do."""
        return self._read_kind(follow_symlinks=follow_symlinks) is not None

    def is_dir(self, *, follow_symlinks: bool = True) -> bool:
        """Return whether it is a folder."""
        return self._read_kind(follow_symlinks=follow_symlinks) == stat.S_IFDIR

    def is_file(self, *, follow_symlinks: bool = True) -> bool:
        """Return whether it is a regular file."""
        return self._read_kind(follow_symlinks=follow_symlinks) == stat.S_IFREG

    def is_symlink(self) -> bool:
        """Return whether it is a symbolic link."""
        return self._read_kind(follow_symlinks=False) == stat.S_IFLNK
