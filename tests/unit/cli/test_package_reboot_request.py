"""Each version of dnf has its own list of the packages that need a reboot."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.packages.changed_packages import row, run
from trialboot.cli.package_reboot_request import is_reboot_requested
from trialboot.records.package_records import JOURNAL


@pytest.mark.parametrize("name", ["gnutls", "openssl-libs"])
def test_only_dnf_5_reboots_for_a_tls_library(tmp_path: Path, name: str) -> None:
    host = folder_host(tmp_path)
    write(tmp_path, "/proc/sys/kernel/random/boot_id", "b\n")
    write(tmp_path, "/usr/bin/dnf", "")
    JOURNAL.save(host, (run(row(name, architecture="x86_64")),))
    assert not is_reboot_requested(host)
    write(tmp_path, "/usr/bin/dnf5", "")
    assert is_reboot_requested(host)
