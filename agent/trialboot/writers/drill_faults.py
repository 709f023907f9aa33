"""Makes this machine fail on purpose: by a panic, by a hang, or without its network cards."""

from pathlib import Path
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host

_CGROUPS: Final = ("/sys/fs/cgroup", "/sys/fs/cgroup/unified")
"""Where cgroup v2 is mounted: alone, or next to v1."""
_FREEZE_SECONDS: Final = 10.0
"""How long systemd may take to freeze, in seconds."""
_LATE_CARD_SECONDS: Final = 5.0
"""How long to wait for more cards to appear, in seconds."""


def trigger_kernel_panic(host: Host) -> None:
    """Make the kernel panic (sysrq `c`). It returns only if that has failed, with `HostError`."""
    _write_kernel_control_file(host.path("/proc/sysrq-trigger"), "c")
    raise HostError("the kernel did not panic: /proc/sysrq-trigger has done nothing")


def freeze_all_processes(host: Host) -> None:
    """Stop all processes for good, this one last. Raises `HostError` if systemd does not stop.

    systemd is stopped first, so that it stops feeding the watchdog. Signals do not stop PID 1; the
    cgroup freezer does.
    """
    root = next(
        (p for p in map(host.path, _CGROUPS) if (p / "init.scope/cgroup.freeze").exists()), None
    )
    if root is None:
        raise HostError("this kernel cannot freeze systemd's control group: no hang was caused")
    first = root / "init.scope"
    _write_kernel_control_file(first / "cgroup.freeze", "1")
    until = host.monotonic() + _FREEZE_SECONDS
    while "frozen 1" not in host.read_text(f"/{(first / 'cgroup.events').relative_to(host.root)}"):
        if host.monotonic() > until:
            _write_kernel_control_file(first / "cgroup.freeze", "0")
            raise HostError("systemd did not stop: no hang was caused")
        host.sleep(0.1)
    own = host.read_text("/proc/self/cgroup").rpartition("0::/")[2].partition("/")[0].strip()
    groups = sorted(root.glob("*/cgroup.freeze"), key=lambda path: path.parent.name == own)
    for group in groups:
        _write_kernel_control_file(group, "1")


def has_network_card(host: Host) -> bool:
    """Return whether there is a network card whose driver can be unbound."""
    return bool(_network_card_devices(host))


def unbind_network_cards(host: Host) -> None:
    """Unbind every network card from its driver, including those that appear a little later.

    Only a reboot brings them back, whatever manages the network.
    """
    done: set[Path] = set()
    until = host.monotonic() + _LATE_CARD_SECONDS
    while host.monotonic() < until:
        for card in set(_network_card_devices(host)) - done:
            _write_kernel_control_file((card / "driver").resolve() / "unbind", card.name)
            done.add(card)
            until = host.monotonic() + _LATE_CARD_SECONDS
        host.sleep(1)


def _network_card_devices(host: Host) -> list[Path]:
    """Return the devices of all network cards that have a driver."""
    devices = host.path("/sys/class/net").glob("*/device")
    return sorted({device.resolve() for device in devices if (device / "driver").exists()})


def _write_kernel_control_file(path: Path, text: str) -> None:
    with reraise_oserror_as(HostError, str(path)):
        path.write_text(text, encoding="ascii")
