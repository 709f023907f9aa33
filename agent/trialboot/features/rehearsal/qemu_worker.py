"""trialboot-guest.service: runs one virtual machine of a rehearsal, and nothing else."""

from typing import Final

from trialboot.core.errors import HostError
from trialboot.features.rehearsal.rules.virtual_machine import (
    FOLDER,
    VirtualMachineBoot,
    build_qemu_command,
)
from trialboot.host import systemd
from trialboot.host.host import Host
from trialboot.host.records import Record

_GUEST: Final = Record(f"{FOLDER}/guest.json", VirtualMachineBoot)
"""The `VirtualMachineBoot` that the service runs."""
_UNIT: Final = "trialboot-guest.service"
_GRACE: Final = 30.0
_MAX_OUTPUT_BYTES: Final = 4096


def run_qemu_from_stored_guest_spec(host: Host) -> None:
    """Run the guest that is stored. Raises `HostError` if QEMU does not start."""
    guest = _GUEST.load(host)
    if not isinstance(guest, VirtualMachineBoot):
        raise HostError(guest.why if guest else "there is no machine to run")
    ran = host.run_check(
        build_qemu_command(guest, FOLDER, host.architecture),
        seconds=guest.seconds, most_bytes=_MAX_OUTPUT_BYTES, environment={},
    )  # fmt: skip
    if ran.code:
        raise HostError(f"QEMU: {ran.output.decode(errors='replace').strip()}")


def run_guest(host: Host, guest: VirtualMachineBoot) -> None:
    """Run a guest in the sandbox of its service; without systemd, in this process.

    Its output is in its folder. A guest that was killed or did not start leaves no output. Raises
    `StoreError`, and `HostError` if systemd refuses.
    """
    _GUEST.save(host, guest)
    if systemd.is_booted_with_systemd(host):
        systemd.run_oneshot_service(host, _UNIT, guest.seconds + _GRACE)
    else:
        run_qemu_from_stored_guest_spec(host)
