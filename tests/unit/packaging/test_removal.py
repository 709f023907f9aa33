"""The package goes: the boot loader is given back, and nothing goes that a menu still boots."""

import re
import shutil
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.packaging.scripts import DASH, ROOT, SILENT, run, write_program

PRERM, POSTRM = "debian/trialboot.prerm", "debian/trialboot.postrm"
SPEC = "packaging/rpm/trialboot.spec"
RELEASE = "/usr/bin/python3 -I -B -m trialboot.workers.uninstall"
CHECK = "/usr/bin/python3 -I -B -m trialboot.workers.check_removal"
STANDS_THERE = ("/boot/", "/efi/", "/var/lib/trialboot", "/run/systemd/system")
KEPT = ("boot/trialboot/aa/vmlinuz", "usr/lib/trialboot/kept/aa/firmware/x")
OURS = "menuentry 'known-good' {\n linux /trialboot/aa/vmlinuz\n}\n"
THEIRS = "### BEGIN /etc/grub.d/09_trialboot ###\nmenuentry 'own' {\n linux /vmlinuz\n}\n"


def before_removal(
    root: Path, name: str, release: str, check: str = "exit 0", *, is_upgrade: bool = False
) -> tuple[int, str, str]:
    """Run what comes before the files go, below another root, with these two workers."""
    text = (ROOT / name).read_text(encoding="utf-8")
    if name == SPEC:
        text = text.partition("\n%preun\n")[2].partition("\n%postun\n")[0]
        text = text.replace("%{interpreter}", "/usr/bin/python3")
        text = re.sub(r"%{ours}/\S+", ":", text)
    assert text.count(RELEASE) == 1
    text = text.replace(RELEASE, f"{root}/release").replace("/boot/efi/", "/boot-efi/")
    text = text.replace(CHECK, f"{root}/check")
    for place in STANDS_THERE:
        text = re.sub(rf"(?<= ){re.escape(place)}", f"{root}{place}", text)
    text = text.replace("/boot-efi/", f"{root}/boot/efi/").replace(" /run/", f" {root}/run/")
    root.mkdir(exist_ok=True)
    write_program(root / "release", f"echo asked\n{release}")
    write_program(root / "check", check)
    programs = root / "bin"
    programs.mkdir()
    for used in ("timeout", "rm"):
        (programs / used).symlink_to(shutil.which(used) or "")
    word = (("remove", "failed-upgrade"), ("0", "1"))[name == SPEC][is_upgrade]
    return run(DASH, "-c", text, "script", word, PATH=str(programs))


@pytest.mark.parametrize("name", [PRERM, SPEC])
@pytest.mark.parametrize(
    ("there", "asked"),
    [
        ((), False),
        (("var/lib/trialboot/contracts.json",), False),
        # The ESP is not mounted: systemd-boot's variables are ours all the same.
        (("var/lib/trialboot/decision.json",), True),
        (("boot/grub/grub.cfg",), True),
        (("boot/trialboot/known-good.sh",), True),
        (("efi/trialboot/aa/linux",), True),
        (("boot/efi/trialboot/aa/linux",), True),
    ],
)
def test_removal_restores_boot_loader_only_if_trialboot_may_have_changed_it(
    tmp_path: Path,
    name: str,
    there: tuple[str, ...],
    asked: bool,
) -> None:
    for path in there:
        write(tmp_path, path)
    assert before_removal(tmp_path, name, "exit 0") == (0, "asked\n" * asked, "")


@pytest.mark.parametrize(
    ("name", "commands"),
    [
        (PRERM, ("grub-editenv - unset saved_entry", "grub-editenv - unset next_entry")),
        (SPEC, ("grub2-editenv - unset saved_entry", "grub2-editenv - unset next_entry")),
    ],
)
def test_failed_boot_loader_restore_prints_manual_commands(
    tmp_path: Path, name: str, commands: tuple[str, ...]
) -> None:
    write(tmp_path, "var/lib/trialboot/decision.json")
    code, _, said = before_removal(tmp_path, name, "exit 1")
    assert code == 0, "a failure never keeps the package"
    assert "could not be given back" in said
    for word in (*commands, "efibootmgr -N", "bootctl set-default ''", "EFI/trialboot on the ESP"):
        assert word in said


@pytest.mark.parametrize("name", [PRERM, SPEC])
@pytest.mark.parametrize(
    ("check", "release", "result"),
    [
        (3, 0, (1, "")),
        (0, 3, (1, "asked\n")),
        *((fault, 0, (0, "asked\n")) for fault in (1, 74, 124, 127)),
    ],
)
def test_only_a_refusal_keeps_the_package(
    tmp_path: Path, name: str, check: int, release: int, result: tuple[int, str]
) -> None:
    write(tmp_path, "var/lib/trialboot/decision.json")
    assert before_removal(tmp_path, name, f"exit {release}", f"exit {check}") == (*result, "")


@pytest.mark.parametrize("name", [PRERM, SPEC])
def test_upgrade_is_never_refused(tmp_path: Path, name: str) -> None:
    write(tmp_path, "var/lib/trialboot/decision.json")
    assert before_removal(tmp_path, name, "exit 3", "exit 3", is_upgrade=True) == SILENT


# --- purge ---------------------------------------------------------------------------------------


def purge(root: Path, **environment: str) -> tuple[int, str, str]:
    """Run all of postrm below another root, where it calls none of GRUB's tools."""
    text = (ROOT / POSTRM).read_text(encoding="utf-8")
    return run(DASH, "-c", text, "script", "purge", DPKG_ROOT=str(root), **environment)


def boot_store(root: Path, menu: str | None) -> None:
    for path in (*KEPT, "var/lib/trialboot/decision.json", "boot/trialboot/known-good.sh"):
        write(root, path)
    if menu is not None:
        write(root, "boot/grub/grub.cfg", menu)


@pytest.mark.parametrize("menu", [None, THEIRS, ""])
def test_purge_removes_all_trialboot_files(tmp_path: Path, menu: str | None) -> None:
    boot_store(tmp_path, menu)
    for partition in ("boot", "efi", "boot/efi"):
        write(tmp_path, f"{partition}/loader/entries/trialboot-known-good.conf")
        write(tmp_path, f"{partition}/trialboot/aa/linux")
    assert purge(tmp_path) == SILENT
    left = [path for path in tmp_path.rglob("*") if "trialboot" in path.name]
    assert left == []


def test_purge_succeeds_despite_unwritable_esp(tmp_path: Path) -> None:
    """As an ESP that is automounted, and whose disk is gone."""
    boot_store(tmp_path, None)
    (tmp_path / "bin").mkdir()
    broken = 'case "$*" in */efi/*) echo "No such device" >&2; exit 1 ;; esac'
    write_program(tmp_path / "bin/rm", f'{broken}\nexec /bin/rm "$@"')
    code, _, said = purge(tmp_path, PATH=f"{tmp_path}/bin:/usr/bin:/bin")
    assert code == 0
    assert "No such device" in said
    assert [path for path in KEPT if (tmp_path / path).exists()] == []


@pytest.mark.parametrize("menu", [OURS, "directory"])
def test_purge_keeps_boot_set_if_grub_menu_may_still_use_it(tmp_path: Path, menu: str) -> None:
    boot_store(tmp_path, menu)
    restored = "lib/modules/1-gone/modules.dep"
    write(tmp_path, "usr/lib/trialboot/kept/aa/modules/1-gone/modules.dep")
    write(tmp_path, "usr/lib/trialboot/kept/aa/modules-restored")
    write(tmp_path, restored)
    if menu == "directory":
        (tmp_path / "boot/grub/grub.cfg").unlink()
        (tmp_path / "boot/grub/grub.cfg").mkdir()
    code, _, said = purge(tmp_path)
    assert code == 0
    assert f"{tmp_path}/boot/grub/grub.cfg still boots from /boot/trialboot" in said
    assert [path for path in (*KEPT, restored) if not (tmp_path / path).exists()] == []
    assert not (tmp_path / "boot/trialboot/known-good.sh").exists()
    assert not (tmp_path / "var/lib/trialboot").exists()


@pytest.mark.parametrize(("works", "told"), [(True, False), (False, True)])
def test_grub_menu_is_regenerated_before_boot_store_is_deleted(
    tmp_path: Path,
    works: bool,
    told: bool,
) -> None:
    """The functions alone, with places of a test and an update-grub of a test."""
    boot_store(tmp_path, OURS)
    whole = (ROOT / POSTRM).read_text(encoding="utf-8")
    found = [
        re.search(rf"^{name}\(\) \{{\n.*?^\}}\n", whole, re.MULTILINE | re.DOTALL)
        for name in ("write_menu", "forget_in_grub")
    ]
    text = "".join(match[0] for match in found if match).replace("/boot/", f"{tmp_path}/boot/")
    (tmp_path / "bin").mkdir()
    boot = tmp_path / "boot"
    making = f"[ ! -e {boot}/trialboot/known-good.sh ] && [ -e {boot}/trialboot/aa/vmlinuz ]"
    write_program(
        tmp_path / "bin/update-grub",
        f"{making} && echo '{THEIRS}' >{boot}/grub/grub.cfg" if works else "exit 1",
    )
    script = f"set -e\n{text}\nforget_in_grub"
    code, _, said = run(DASH, "-c", script, PATH=f"{tmp_path}/bin:/usr/bin:/bin")
    assert (code, "still boots from" in said) == (int(told), told)
