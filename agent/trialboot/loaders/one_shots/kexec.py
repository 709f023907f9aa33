"""Carries one-shots by Linux itself: the reboot starts the candidate, by kexec.

For hosts on which neither GRUB nor the firmware can clear a one-shot. The loader's default stays
the known-good, so each reset of a candidate leads back to it. kexec does not reset devices, and
some drivers fail then: the operator must allow it (`boot.by_kexec`).

`workers/stage_kexec.py` consumes the one-shot when the machine shuts down.
"""

import re
from contextlib import suppress
from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.config import read_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError, HostError, LoaderError
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.menus.menu import KEXEC, KEXEC_WORD
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.file_systems.mounts import find_mount_for_path
from trialboot.host.host import Host
from trialboot.loaders.boot_files import GRUB_FOLDER
from trialboot.loaders.one_shots.trial_env_file import ONCE, TrialEnvCarrier

KNOWN_BY: Final = "trialboot_token"
"""The token of the kernel that kexec has started; it is set when the one-shot is consumed."""

_STAGED: Final = "/sys/kernel/kexec_loaded"
_DISABLED: Final = "/proc/sys/kernel/kexec_load_disabled"
_TOOLS: Final = "/etc/default/kexec"
_TOOLS_DROP_INS: Final = "/etc/default/kexec.d"
_TOOLS_PROGRAM: Final = "/sbin/kexec"
_TOOLS_LOAD: Final = re.compile(
    r"^[ \t]*(?:export[ \t]+)?LOAD_KEXEC=[\"']?([^\s\"';#]*)", re.MULTILINE
)
_SNIPPET: Final = re.compile(r"[A-Za-z0-9_-]+")
"""The names that run-parts(8) accepts."""
_STARTED_BY: Final = "/proc/sys/kernel/bootloader_type"


def why_kexec_tools_conflict(host: Host) -> str:
    """Return a reason if kexec-tools load their own kernel at each reboot; otherwise empty.

    Their script sources all these files, and tests for the value `true`. It does nothing without
    the program: the settings of a removed package stay until it is purged.
    """
    if not host.exists(_TOOLS_PROGRAM):
        return ""
    names = sorted(path.name for path in host.path(_TOOLS_DROP_INS).glob("*"))
    snippets = (f"{_TOOLS_DROP_INS}/{name}" for name in names if _SNIPPET.fullmatch(name))
    enabled_in = ""
    for path in (_TOOLS, *snippets):
        with suppress(HostError):  # it is not there
            if values := _TOOLS_LOAD.findall(host.read_text(path)):
                enabled_in = path if values[-1] == "true" else ""
    return f"LOAD_KEXEC is on in {enabled_in}" if enabled_in else ""


@dataclass(frozen=True, slots=True)
class KexecCarrier(TrialEnvCarrier):
    """The block that names the candidate for the shutdown, next to GRUB's menu.

    Any process that may read the menu may read the block.
    """

    folder: str = GRUB_FOLDER
    kind: ClassVar[str] = KEXEC
    is_marked: ClassVar[bool] = False

    @property
    def description(self) -> str:
        """A description for the operator."""
        return "kexec at the next clean reboot, which resets no device"

    def why_unusable(self) -> tuple[str, ...]:
        """Return why a reboot of this host would start no candidate by kexec."""
        try:
            if not read_config(self.host).boot.by_kexec:
                return ("boot.by_kexec is not set",)
        except ConfigError as error:
            return (f"whether kexec is allowed is not known: {error}",)
        why = (
            self._why_kernel_cannot_kexec()
            or why_kexec_tools_conflict(self.host)
            or self._why_folder_not_writable()
        )
        return (why,) if why else ()

    def consume_one_shot(self, token: str) -> None:
        """Clear the one-shot for the reboot that starts it; `token` identifies the new kernel.

        The next one-shot deletes the token.
        """
        self.write({ONCE: "", KNOWN_BY: token})
        if self.read_one_shot_entry_or_raise():
            raise LoaderError(f"{self.place} still has the one-shot that was used")

    def why_one_shot_uncertain(self) -> str:
        """Return an empty reason: the block is where the menu is."""
        return ""

    def was_kernel_started_by_our_kexec(self, kernel: Kernel) -> bool | Unknown:
        """Return whether a shutdown of ours has started this kernel by kexec, as the one-shot.

        A token is valid for one start: the next one-shot replaces it. If an operator copies a
        command line with the token, the same kernel starts with the same arguments.
        """
        token = get_argument_value(kernel.command_line, KEXEC_WORD)
        if not kernel.by_kexec or isinstance(token, Unknown):
            return False
        try:
            values = self.read()
        except OSError as error:
            return Unknown(f"{self.place}: {error.strerror}")
        return values if isinstance(values, Unknown) else values.get(KNOWN_BY) == token

    def _why_kernel_cannot_kexec(self) -> str:
        """Return what the running kernel lacks (Documentation/admin-guide/sysctl/kernel.rst)."""
        if not self.host.exists(_STARTED_BY):
            return "only x86 kernels report what started them"
        if not self.host.exists(_STAGED):
            return "the running kernel has no kexec"
        try:
            disabled = self.host.read_text(_DISABLED).strip() != "0"
        except HostError as error:
            return str(error)
        return "kernel.kexec_load_disabled is set" if disabled else ""

    def _why_folder_not_writable(self) -> str:
        mount = find_mount_for_path(self.host, self.folder)
        if isinstance(mount, Unknown):
            return mount.why
        return f"{mount.place} is mounted read-only" if mount.is_read_only else ""
