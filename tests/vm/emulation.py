"""Shell commands that make an emulated guest faster, and change nothing that a test looks at."""

from typing import Final

LONG_TIME_SLICES: Final = (
    "unshare --mount sh -c 'mount -t debugfs none /mnt && cd /mnt/sched"
    " && echo NO_WAKEUP_PREEMPTION > features && echo NO_HRTICK > features"
    " && echo 60000000 | tee base_slice_ns min_granularity_ns > /dev/null'"
)
"""TCG empties its caches at each switch of processes. Linux switches every 0.7 ms, which makes a
busy guest three times slower. The slice has another name since 6.6. Lockdown forbids this."""

# sched_setattr(2) for systemd, whose services inherit the slice. It needs Linux 6.12 on x86-64.
_SLICE_OF_INIT: Final = (
    'python3 -IS -c "import ctypes, struct; ctypes.CDLL(None)'
    ".syscall(314, 1, struct.pack('IIQiIQQQ', 48, 0, 0, 0, 0, 60000000, 0, 0), 0)\""
)


def _at_each_boot(command: str) -> str:
    """Return commands after which each boot begins with this one, and shows no progress bar."""
    return f"""\
cat > /etc/systemd/system/time-slices.service << 'UNIT'
[Unit]
DefaultDependencies=no
Before=systemd-udev-trigger.service
[Service]
Type=oneshot
ExecStart=-{command}
UNIT
mkdir -p /etc/systemd/system/sysinit.target.wants /etc/systemd/system.conf.d
ln -sf ../time-slices.service /etc/systemd/system/sysinit.target.wants/
printf '%s\\n' '[Manager]' ShowStatus=error > {QUIET_CONSOLE}
"""


QUIET_CONSOLE: Final = "/etc/systemd/system.conf.d/quiet.conf"
FAST_BOOTS: Final = _at_each_boot(LONG_TIME_SLICES)
"""Without this, only the guest's agent can lengthen the slices, a minute into the boot."""
FAST_LOCKED_DOWN_BOOTS: Final = _at_each_boot(_SLICE_OF_INIT)
