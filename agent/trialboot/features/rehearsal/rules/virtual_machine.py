"""Defines the small virtual machine of a rehearsal: what QEMU boots, and what it reports."""

import json
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.architecture import X86_64, Architecture
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.record_codec import parse_record
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.features.load_test.rules.result import LoadTestResults
from trialboot.features.rehearsal.rules.root_disk import CONTROLLERS

MEMORY: Final = 768
"""The guest's memory, in MiB. Pages that the guest does not touch cost the host nothing."""
FOLDER: Final = "/var/lib/trialboot/rehearsal"
"""Holds the guest's input and output files. It is deleted after each rehearsal."""
PLAN: Final = "/plan.json"
"""The path of the `GuestTestPlan` in the guest."""

# A panic ends QEMU at once (-no-reboot). Mitigations only cost time.
_KERNEL_ARGUMENTS: Final = "loglevel=4 panic=-1 oops=panic mitigations=off"
_EMULATED: Final = ("-accel", "tcg,tb-size=64,split-wx=on", "-cpu")
"""With split-wx no memory is both writable and executable, which the service's sandbox forbids."""
_NATIVE: Final = ("-accel", "kvm", "-cpu", "host")


@dataclass(frozen=True, slots=True, kw_only=True)
class VirtualMachineBoot:
    """One boot of the virtual machine."""

    STORED_AS: ClassVar[str] = "Guest"
    kernel: str
    initrd: str
    words: str = ""
    """Kernel arguments, in addition to those that every guest gets."""
    disk: str = ""
    """The file that is its only disk; empty if it has none."""
    driver: str = ""
    """The guest's driver for that disk: a key of `CONTROLLERS`."""
    native: bool = False
    """Whether to use KVM instead of an emulated processor."""
    seconds: float = 600.0
    """The time limit. At idle priority, half a minute of work can take this long."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkTestStep:
    """A part of this node's network that is recreated in the guest."""

    STORED_AS: ClassVar[str] = "Step"
    name: str
    """As screens show it: `rules of ip6tables`."""
    command: tuple[str, ...]
    text: str = ""
    """The command's standard input."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkNeeds:
    """What this node's network needs from a kernel apart from the CNI's programs."""

    modules: tuple[str, ...] = ()
    """Loaded first, in this order."""
    steps: tuple[NetworkTestStep, ...] = ()
    programs: tuple[str, ...] = ()
    """Programs and files of this host that the steps use."""
    tree: str = ""
    """The folder with the kernel's modules; empty if it needs none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GuestTestPlan:
    """What the guest is to do."""

    STORED_AS: ClassVar[str] = "Plan"
    nonce: str
    """Repeated in the report, so that an earlier guest's output is not mistaken for it."""
    seconds: float
    """The time limit for all objects together."""
    modules: tuple[str, ...] = ()
    steps: tuple[NetworkTestStep, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class StepResult:
    """How a step, or the loading of a module, ended."""

    STORED_AS: ClassVar[str] = "Done"

    name: str
    why: str = ""
    """The command's error message; empty if it succeeded."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GuestResults:
    """The results of one guest."""

    STORED_AS: ClassVar[str] = "Report"
    nonce: str
    test: LoadTestResults
    modules: tuple[StepResult, ...] = ()
    steps: tuple[StepResult, ...] = ()


def build_qemu_command(
    guest: VirtualMachineBoot, folder: str, architecture: Architecture = X86_64
) -> tuple[str, ...]:
    """Return the command that runs a guest; its messages and its result go to files in `folder`.

    The first serial port has the kernel's messages, the second one the result.
    """
    machine = architecture.guest
    processor = _NATIVE if guest.native else (*_EMULATED, machine.emulated)
    words = f"console={machine.console} {_KERNEL_ARGUMENTS} {machine.words}".rstrip()
    disk = (
        *("-drive", f"file={guest.disk},format=raw,if=none,id=root,cache=unsafe"),
        *(word for device in CONTROLLERS.get(guest.driver, ()) for word in ("-device", device)),
    )
    return (
        machine.qemu, "-machine", machine.kind, *processor, "-smp", "1", "-m", str(MEMORY),
        "-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
        "-chardev", f"file,id=console,path={folder}/console", "-serial", "chardev:console",
        "-chardev", f"file,id=result,path={folder}/result", *machine.second_port,
        *((*machine.disk_controller, *disk) if guest.disk else ()),
        "-kernel", guest.kernel, "-initrd", guest.initrd,
        "-append", f"{words} {guest.words}".rstrip(),
    )  # fmt: skip


def parse_guest_report(text: str, nonce: str) -> GuestResults | Unknown:
    """Parse what a guest wrote. Without its last line the guest did not finish."""
    line = text.rpartition("\n")[0].rpartition("\n")[2]
    try:
        report = parse_record(GuestResults, json.loads(line))
    except (ValueError, RecursionError):
        return Unknown("it did not finish")
    return report if report.nonce == nonce else Unknown("its result is from another machine")


_MAX_LINE_LENGTH: Final = 300
_FAILURE_MESSAGES: Final = ("Kernel panic", "Initramfs unpacking failed", "Out of memory")
_TIME: Final = re.compile(r"(?m)^(?:\[[^]]*\])+ ")
"""A line begins with `[ 1.234567] `; some kernels add the caller after that: `[ T1]`."""


def find_failure_line_in_console(console: str) -> str:
    """Return the console line that explains why a guest failed, or otherwise the last line."""
    lines = [line for line in _TIME.sub("", console).splitlines() if line.strip()]
    explaining = (line for line in lines if any(words in line for words in _FAILURE_MESSAGES))
    return mask_secrets(next(explaining, "".join(lines[-1:])))[:_MAX_LINE_LENGTH]


def map_failed_steps_to_errors(done: Iterable[StepResult]) -> dict[str, str]:
    """Map the name of each failed step or module to its error message."""
    return {each.name: each.why for each in done if each.why}
