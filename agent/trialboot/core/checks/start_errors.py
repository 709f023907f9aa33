"""Recognises the errors of container runtimes that point at the pod or its image.

The kubelet gives the same reason for a broken runtime and for a mistake in a pod, so only the
message tells them apart. What is not recognised here counts as the node's fault. A long message
has lost its middle, where it has «…», and a mask may hide a closing quote.
"""

import re
from typing import Final

_OF_THE_HOST: Final = re.compile(
    r" hook[ :]|stderr: |nvidia-container-cli|file creation failed"
    r"|fork/exec |unable to retrieve OCI runtime error|failed to start shim"
    r'|exec: \\*"(?:[^\s"]*/)?(?:runc|crun|conmon|apparmor_parser|containerd-shim[\w-]*)\\*"'
)
"""A program of the host is missing or has failed, whatever the message goes on to say."""
_LOOKUP: Final = re.compile(r'exec: \\*"')
"""How Go names a program that it cannot run, be it one of the host or of the image."""
_STARTS_CONTAINER: Final = re.compile(r'(?:^|…|process:|init:|caused:?) ?\\*"?$')
"""What runc says just before that, if it has looked in the image."""
_NOT_FOUND: Final = re.compile(r'executable file .*not found|…(?:.*":)? stat /')
"""The words of crun, and what is left of runc's after a long name."""

_MOUNTS_KERNEL_FOLDER: Final = re.compile(
    r'(?:at \\*"|dst=|`|/rootfs|/merged|mount \w+:)/?(?:proc|sys|dev)(?![\w.-]|/termination-log)'
)
"""The runtime mounts these for each container, so no volume explains their failure."""
_WRONG_MOUNT: Final = re.compile(
    r"/volume-subpaths/.*: no such file or directory"
    r"|(?:mount|/rootfs/|/merged/|flags[:=]|(?:mkdir|creating) `).*: (?:not|is) a directory"
    r"|(?:mountpoint|/rootfs/\S|/merged/\S|mkdir `).*: read-only file system"
    r'|generate spec: failed to mkdir "(?!/var/lib/|/run/)',
    re.IGNORECASE,
)
_WRONG_SETTING: Final = re.compile(
    # Its user, and its working directory.
    r"no (?:users|groups) found|unable to find (?:user|group) |no matching entries in "
    r"|chdir to cwd |chdir(?: to `[^`]*`)?: (?:no such file|not a directory|permission denied)"
    # Its program is there, but cannot run.
    r"|exec format error|open executable: |missing dynamic library"
    r"|no command specified|argument list too long"
    # Its sysctls, unlike those that the runtime sets or reads for each pod.
    r"|/proc/sys/(?!\S*(?:unprivileged_port|ping_group|cap_last))\S+: (?:invalid arg|no such file)"
    r"|sysctl \S+ (?:is not in a separate kernel namespace|not allowed in host)"
    # Its limits. A pod cannot set an rlimit.
    r"|memory limit (?:could be )?too low|unable to set memory limit to "
    r"|cpu\.(?:max|cfs_quota_us)`?: invalid argument",
    re.IGNORECASE,
)


def does_image_lack_program(message: str) -> bool:
    """Return whether an error says that a container's own program is not in its image."""
    if _OF_THE_HOST.search(message):
        return False
    if lookup := _LOOKUP.search(message):
        return bool(_STARTS_CONTAINER.search(message[: lookup.start()]))
    return bool(_NOT_FOUND.search(message))


def is_mistake_in_pod(message: str) -> bool:
    """Return whether an error names a mount, user or other setting that the pod has asked for."""
    is_wrong_mount = _WRONG_MOUNT.search(message) and not _MOUNTS_KERNEL_FOLDER.search(message)
    is_wrong = is_wrong_mount or _WRONG_SETTING.search(message)
    return bool(is_wrong) and not _OF_THE_HOST.search(message)
