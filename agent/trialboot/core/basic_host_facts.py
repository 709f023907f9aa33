"""Defines the facts about a host that the daemon also needs, and `Unknown(why)`."""

from dataclasses import dataclass, field
from typing import ClassVar, NewType, TypeVar

BootId = NewType("BootId", str)
"""`/proc/sys/kernel/random/boot_id`: new at each kernel start, the same after a soft-reboot."""

EntryId = NewType("EntryId", str)
"""The boot loader's name for a menu entry. GRUB joins the levels of submenus with `>`."""


@dataclass(frozen=True, slots=True)
class Unknown:
    """Something could not be read. This is never the same as «there is nothing»."""

    why: str


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Package:
    """One installed package of the package database."""

    name: str
    architecture: str
    version: str
    source: str = field(default="", compare=False)
    """The source package that it is built from; empty if that has its name, or is not known."""
    source_version: str = field(default="", compare=False)
    """The version of the source package; empty if it is the same, or is not known."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class BpfVerifierCost:
    """How many instructions the verifier has processed for a program; its limit is a million."""

    STORED_AS: ClassVar[str] = "ProgramSize"
    program: str
    verified_instructions: int
    """`bpf_prog_info.verified_insns` (kernel 5.16 and newer); 0 if the kernel shows none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiServerContact:
    """The API server as the node worker has seen it in this boot."""

    STORED_AS: ClassVar[str] = "ApiServer"
    address: str
    answered: bool
    """It gave any answer at all, even a refusal."""
    is_own: bool = False
    """It runs on this node, or is reached through it: its silence may be this boot's fault."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CrashRecorders:
    """What would keep evidence of a crash on this host."""

    pstore: str = ""
    """The backend of pstore; empty without one."""
    kdump: bool = False
    watchdog: bool = False
    """A watchdog has a boot status. Not every driver sets it."""
    lost: str = ""
    """Why a log that pstore or kdump saves does not arrive where trialboot reads it."""


_T = TypeVar("_T")


def empty_if_unknown(part: tuple[_T, ...] | Unknown) -> tuple[_T, ...]:
    """Return a part, or () if it is unknown. Only for notes, or if another check reports that."""
    return () if isinstance(part, Unknown) else part
