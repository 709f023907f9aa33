"""Declares the records of what earlier verifications have observed."""

from dataclasses import dataclass
from typing import Any, ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.preexisting_faults import PreexistingFaults
from trialboot.core.daemon_paths import STATE
from trialboot.core.sample.network_facts import BpfObjects, NodeSample
from trialboot.core.timestamp import Timestamp
from trialboot.host.records import Record

OLD_FAULTS: Final = Record(f"{STATE}/old-faults.json", PreexistingFaults)
SETTLED: Final = Record(f"{STATE}/settled.json", float)
"""The seconds that the last sound trial needed for its verdict."""
NETWORK: Final = Record(f"{STATE}/network.json", NodeSample)
"""The last sample, from which the verdict was made; for people."""
_OBJECTS_OR_WHY_NOT: Any = BpfObjects | Unknown
EBPF: Record[BpfObjects | Unknown] = Record(f"{STATE}/ebpf.json", _OBJECTS_OR_WHY_NOT)
"""The eBPF programs that are loaded, and what is kept of them; for people."""


@dataclass(frozen=True, slots=True, kw_only=True)
class UsualKernelErrors:
    """What the kernel logged in the last boot that was sound."""

    STORED_AS: ClassVar[str] = "UsualErrors"
    boot: str
    at: Timestamp
    lines: tuple[str, ...]


USUAL_ERRORS: Final = Record(f"{STATE}/kernel-errors.json", UsualKernelErrors)
