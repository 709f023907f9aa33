"""Which settings of kdump and systemd-pstore keep the log of a panic from trialboot."""

import pytest

from trialboot.core.formats.kdump_and_pstore_settings import (
    does_pstore_discard_logs,
    find_setting_that_redirects_kdump,
)


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ('USE_KDUMP=1\nKDUMP_COREDIR="/var/crash"\n#SSH="a@b"\nNFS=""\nSSH_KEY=/k', ""),
        ("path /var/crash/\ncore_collector makedumpfile -l", ""),
        ('KDUMP_SAVEDIR="file:///var/crash"\nKDUMP_DUMP_DMESG=1', ""),
        ("SSH=a@b\nSSH=", ""),
        ('SSH="a@b"', "SSH"),
        ("nfs server:/dumps\npath /var/crash", "nfs"),
        ("KDUMP_COREDIR=/srv/crash", "KDUMP_COREDIR"),
        ("KDUMP_DUMP_DMESG=0", "KDUMP_DUMP_DMESG"),
    ],
)
def test_kdump_diversion(text: str, name: str) -> None:
    assert find_setting_that_redirects_kdump(text) == name


@pytest.mark.parametrize(
    ("text", "discards"),
    [
        ("[PStore]\n#Storage=journal", False),
        ("Storage=none", False),
        ("Storage = journal", True),
        ("Storage=journal\nUnlink=no", False),
    ],
)
def test_pstore_discards_what_it_only_logs(text: str, discards: bool) -> None:
    assert does_pstore_discard_logs(text) is discards
