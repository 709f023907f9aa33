"""Recognises the few errors of container runtimes that say more than a control does.

The kubelet gives the same reason for a broken runtime and for a mistake in a pod. What tells them
apart is whether the same template has started here before (`started_templates.py`). Words decide
only where that cannot: for what changes under a template, and for a template that is new here.

A long message has lost its middle, where it has «…», and a mask may hide a closing quote.
"""

import re
from typing import Final

_OF_THE_NODE: Final = re.compile(
    # A program of the host is missing, or does not fit its driver.
    r"fork/exec |unable to retrieve OCI runtime error|failed to start shim|nvml error"
    r'|exec: \\*"(?:[^\s"]*/)?(?:runc|crun|conmon|apparmor_parser|containerd-shim[\w-]*)\\*"'
    # What any container gets: a filter, the token's folder, and files from the kubelet.
    r"|error loading seccomp filter|/rootfs/var/run: not a directory"
    r'|failed to mkdir "[^"]*/pods/[\da-f-]{32,36}/(?!volume)'
)
_LOOKUP: Final = re.compile(r'exec: \\*"')
"""How Go names a program that it cannot run, be it one of the host or of the image."""
_STARTS_CONTAINER: Final = re.compile(r'(?:^|…|process:|init:|caused:?) ?\\*"?$')
"""What runc says just before that, if it has looked in the image."""
_NOT_FOUND: Final = re.compile(r'executable file .*not found|…(?:.*":)? stat /')
"""The words of crun, and what is left of runc's after a long name."""
_WRONG_CONTENT: Final = re.compile(
    # The image behind a tag can no longer run its program, or has lost its user.
    r"exec format error|open executable: |the path `.*(?:not executable|not a regular file)"
    r"|no (?:users|groups) found|unable to find (?:user|group) "
    # A Secret or ConfigMap has a value that fits no variable, or has lost the key of a subPath.
    r"|contains invalid UTF-8|invalid environment variable"
    r"|/volume-subpaths/.*: (?:no such file or|not a|is a) directory",
    re.IGNORECASE,
)


def is_fault_of_node(message: str) -> bool:
    """Return whether an error names something on the node that no pod has asked for."""
    return bool(_OF_THE_NODE.search(message))


def is_fault_of_content(message: str) -> bool:
    """Return whether an error names the content of an image, a Secret or a ConfigMap.

    Those change under a template that stays the same, even between two starts of one pod.
    """
    is_wrong = _does_image_lack_program(message) or _WRONG_CONTENT.search(message)
    return bool(is_wrong) and not is_fault_of_node(message)


def _does_image_lack_program(message: str) -> bool:
    if lookup := _LOOKUP.search(message):
        return bool(_STARTS_CONTAINER.search(message[: lookup.start()]))
    return bool(_NOT_FOUND.search(message))
