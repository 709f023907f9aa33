"""What doctor has set is removed with the package, and nothing that somebody else wrote."""

import re
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.packaging.scripts import DASH, ROOT, SILENT, run
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.host.host import Host
from trialboot.writers import doctor_setting_files
from trialboot.writers.doctor_setting_files import DROP_INS


def leave(root: Path) -> None:
    """Run the function of postrm that does it, below another root."""
    text = (ROOT / "debian/trialboot.postrm").read_text()
    found = re.search(r"^forget_settings\(\) \{\n.*?^\}\n", text, re.MULTILINE | re.DOTALL)
    assert found
    script = f"set -e\n{found[0]}forget_settings\n"
    assert run(DASH, "-c", script, DPKG_ROOT=str(root)) == SILENT


def test_postrm_removes_drop_ins_written_by_doctor(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    leave(tmp_path)
    for setting in DoctorSetting:
        doctor_setting_files.write_drop_in(host, setting)
    leave(tmp_path)
    assert [
        setting for setting in DoctorSetting if doctor_setting_files.drop_in_exists(host, setting)
    ] == []


@pytest.mark.parametrize("text", ["", "[Manager]\n", "\n# Written by trialboot\n"])
def test_postrm_keeps_drop_ins_not_written_by_trialboot(tmp_path: Path, text: str) -> None:
    for drop_in in DROP_INS.values():
        write(tmp_path, drop_in.path, text)
    leave(tmp_path)
    assert all((tmp_path / drop_in.path.lstrip("/")).exists() for drop_in in DROP_INS.values())


@pytest.mark.parametrize("name", ["debian/trialboot.postrm", "packaging/rpm/trialboot.spec"])
def test_deb_and_rpm_removal_scripts_list_every_doctor_drop_in(name: str) -> None:
    text = (ROOT / name).read_text()
    assert f'"{doctor_setting_files.MARK}"*' in text
    for drop_in in DROP_INS.values():
        for path in (name.endswith(".spec") and drop_in.paths_with_dnf) or (drop_in.path,):
            assert path.lstrip("/") in text
