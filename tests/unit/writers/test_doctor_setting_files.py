"""The settings that doctor writes: a file each, marked as ours, and never somebody else's."""

import pytest

from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.host.host import Host
from trialboot.writers import doctor_setting_files
from trialboot.writers.doctor_setting_files import DROP_INS, MARK


@pytest.mark.parametrize("setting", DoctorSetting)
def test_writing_and_removing_drop_in_are_idempotent(host: Host, setting: DoctorSetting) -> None:
    assert not doctor_setting_files.drop_in_exists(host, setting)
    assert doctor_setting_files.write_drop_in(host, setting)
    assert not doctor_setting_files.write_drop_in(host, setting), "twice is once"
    text = host.read_text(DROP_INS[setting].path)
    assert text.startswith(f"{MARK}; «trialboot doctor --unset {setting}» ")
    assert text.endswith(DROP_INS[setting].lines)
    assert host.path(DROP_INS[setting].path).stat().st_mode & 0o777 == 0o644
    assert doctor_setting_files.drop_in_exists(host, setting)
    assert doctor_setting_files.remove_drop_in(host, setting)
    assert not doctor_setting_files.remove_drop_in(host, setting)
    assert not any(path.is_file() for path in host.root.rglob("*"))


def test_foreign_file_is_neither_overwritten_nor_removed(host: Host) -> None:
    path = host.path(DROP_INS[DoctorSetting.WATCHDOG].path)
    path.parent.mkdir(parents=True)
    path.write_text("[Manager]\n")
    for act in (doctor_setting_files.write_drop_in, doctor_setting_files.remove_drop_in):
        with pytest.raises(HostError, match="was not written by trialboot"):
            act(host, DoctorSetting.WATCHDOG)
    assert path.read_text() == "[Manager]\n"


def test_outdated_trialboot_drop_in_is_rewritten(host: Host) -> None:
    path = host.path(DROP_INS[DoctorSetting.PANIC].path)
    path.parent.mkdir(parents=True)
    path.write_text(f"{MARK} once\n")
    assert doctor_setting_files.write_drop_in(host, DoctorSetting.PANIC)
    assert "panic=10" in path.read_text()


def test_write_error_suggests_running_as_root(host: Host) -> None:
    (host.root / "etc").write_text("not a folder")
    with pytest.raises(HostError, match="are you root"):
        doctor_setting_files.write_drop_in(host, DoctorSetting.PANIC)
