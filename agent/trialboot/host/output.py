"""Writes to standard output and standard error: a terminal, a pipe, or the journal of a worker.

Nothing else writes there, so that each line of text passes through `core.text.safe_text`. The one
exception is the constant answer of `cli.idle_sentinel`.
"""

import os
import sys
from typing import TextIO

from trialboot.core.errors import HostError
from trialboot.core.text.safe_text import escape_to_single_line


def print_line(text: str) -> None:
    """Write one line to standard output."""
    write_and_flush(sys.stdout, f"{escape_to_single_line(text)}\n")


def print_error(text: str) -> None:
    """Write one line to standard error."""
    write_and_flush(sys.stderr, f"{escape_to_single_line(text)}\n")


def write_and_flush(stream: TextIO, text: str) -> None:
    """Write text that is safe to show. Raises `HostError` if output is lost, as on a full disk.

    A reader that closes the pipe early, such as `head`, is not an error.
    """
    try:
        stream.write(text)
        stream.flush()
    except BrokenPipeError:
        _redirect_to_devnull(stream)
    except OSError as error:
        _redirect_to_devnull(stream)
        if stream is not sys.stderr:
            raise HostError(f"the output cannot be written: {error.strerror}") from error


def _redirect_to_devnull(stream: TextIO) -> None:
    """Redirect a stream to /dev/null, or flushing its buffer would fail again at exit."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, stream.fileno())
    os.close(nowhere)
