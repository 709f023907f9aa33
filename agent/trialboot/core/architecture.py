"""Defines what differs by processor architecture: one row for each supported architecture.

On any other architecture the boot is only observed, as far as that needs no value from here.
"""

import struct
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True, slots=True, kw_only=True)
class RehearsalMachine:
    """The virtual machine of a rehearsal: QEMU's options, and those of the guest kernel."""

    qemu: str = ""
    """The name of the QEMU program; empty if rehearsals are not possible."""
    package: str = ""
    """The Debian package that contains it."""
    kind: str = ""
    """The value of `-machine`."""
    emulated: str = ""
    """The processor model to emulate without KVM."""
    console: str = ""
    """The kernel's name of the first serial port."""
    result: str = ""
    """The device of the second serial port in the guest."""
    second_port: tuple[str, ...] = ()
    """QEMU's arguments for the second serial port, whose character device is called `result`."""
    disk_controller: tuple[str, ...] = ()
    """QEMU's arguments for a SATA controller, if the machine type has none built in."""
    words: str = ""
    """Additional kernel arguments."""


_NO_GUEST: Final = RehearsalMachine()


@dataclass(frozen=True, slots=True, kw_only=True)
class Architecture:
    """One architecture."""

    name: str
    """The name as in uname(2)."""
    efi: str = ""
    """The suffix in the names of UEFI programs (`grubx64.efi`), also used in boot entries."""
    pe: int = 0
    """The machine type in the header of UEFI programs."""
    grub: str = ""
    """GRUB's folder of modules for UEFI."""
    libraries: str = ""
    """Debian's folder for libraries below /usr/lib."""
    linker: str = ""
    """The tag that `ldconfig -p` prints for its libraries."""
    elf: int = 0
    """The machine type in the ELF header."""
    exit: Callable[[int], bytes] = lambda _: b""
    """Returns machine code that exits a program with the given exit code."""
    watchdogs: str = "ipmi_watchdog ..."
    """Modules of hardware watchdogs, as examples for people."""
    guest: RehearsalMachine = _NO_GUEST

    def efi_file_name(self, name: str) -> str:
        """Return the name of a UEFI program in lower case: `grub` becomes `grubx64.efi`."""
        return f"{name}{self.efi}.efi"

    @property
    def removable_media_path(self) -> str:
        """What firmware starts from a disk if its entry names no file (UEFI 2.10, 3.5.1.1)."""
        return f"EFI/BOOT/BOOT{self.efi.upper()}.EFI"


X86_64: Final = Architecture(
    name="x86_64",
    efi="x64",
    pe=0x8664,
    grub="x86_64-efi",
    libraries="x86_64-linux-gnu",
    linker="x86-64",
    elf=62,
    # mov edi, code; mov eax, exit; syscall
    exit=lambda code: struct.pack("<BiBiH", 0xBF, code, 0xB8, 60, 0x050F),
    watchdogs="iTCO_wdt, ipmi_watchdog, i6300esb ...",
    guest=RehearsalMachine(
        qemu="qemu-system-x86_64",
        package="qemu-system-x86",
        kind="q35",
        emulated="Nehalem",
        console="ttyS0",
        result="/dev/ttyS1",
        second_port=("-serial", "chardev:result"),
        # A guest that gets little CPU time may fail the kernel's timer check.
        words="no_timer_check",
    ),
)
_ARM64: Final = Architecture(
    name="aarch64",
    efi="aa64",
    pe=0xAA64,
    grub="arm64-efi",
    libraries="aarch64-linux-gnu",
    linker="AArch64",
    elf=183,
    # mov x0, code; mov x8, exit; svc
    exit=lambda code: struct.pack("<III", 0xD2800000 | code << 5, 0xD2800BA8, 0xD4000001),
    watchdogs="sbsa_gwdt, ipmi_watchdog ...",
    guest=RehearsalMachine(
        qemu="qemu-system-aarch64",
        package="qemu-system-arm",
        kind="virt,gic-version=max",
        emulated="cortex-a72",
        console="ttyAMA0",
        result="/dev/ttyS0",
        second_port=("-device", "pci-serial,chardev=result"),
        disk_controller=("-device", "ahci,id=ide"),
    ),
)
ARCHITECTURES: Final[Mapping[str, Architecture]] = {each.name: each for each in (X86_64, _ARM64)}

BPF: Final[Mapping[str, int]] = {
    "x86_64": 321, "aarch64": 280, "ppc64le": 361, "s390x": 351, "riscv64": 280,
}  # fmt: skip
"""The syscall number of bpf(2). The network is verified on more architectures than boots are."""
KEXEC_FILE_LOAD: Final[Mapping[str, int]] = {"x86_64": 320}
"""The syscall number of kexec_file_load(2). Debian's kernels for arm64 lack this call."""


def lookup_architecture(name: str) -> Architecture:
    """Return the row of an architecture; for an unknown one, a row of defaults."""
    return ARCHITECTURES.get(name) or Architecture(name=name)
