"""What the matrix of faults and hosts reads and is made of, without a machine."""

from __future__ import annotations

from pathlib import Path

from tests.vm.faults import FAULTS
from tests.vm.hosts import HOSTS, LAYOUTS
from tests.vm.matrix import CELLS, kernel_starts

_SERIAL = """\
Loading Linux 7.2 ...
[    0.000000] Linux version 7.2 (builder@host) (gcc 14) #1 SMP
[    0.000000] Command line: BOOT_IMAGE=/boot/vmlinuz-7.2 root=/dev/vda2 ro panic=5
[    2.100000] Kernel panic - not syncing: sysrq triggered crash
[    0.000000] Linux version 6.12 (builder@host) (gcc 12) #1 SMP
[    0.000000] Command line: BOOT_IMAGE=/boot/trialboot/x/vmlinuz ro trialboot.boot=0123
"""


def test_booted_kernels_and_their_entries_are_parsed_from_serial_log() -> None:
    assert kernel_starts(_SERIAL) == ["7.2 candidate", "6.12 known-good"]


def test_kernel_start_is_detected_even_if_it_crashes_before_logging_cmdline() -> None:
    died = "[    0.0] Linux version 7.2 (builder)\n"
    assert kernel_starts(died + _SERIAL) == ["7.2 candidate", "7.2 candidate", "6.12 known-good"]


def test_fault_matrix_has_all_hosts_faults_and_disk_layout_scripts() -> None:
    cells = {(cell.host.name, cell.fault.name) for cell in CELLS}
    assert {host for host, _ in cells} == set(HOSTS)
    assert {fault for _, fault in cells} == set(FAULTS)
    for host in HOSTS.values():
        assert not host.disks or Path(LAYOUTS, f"{host.name}.sh").exists()
