"""The hook puts the known-good's modules back at the end of a run, before anybody can reboot."""

import os
import shutil
from pathlib import Path

import pytest

from tests.unit.file_systems import other_file_system
from tests.unit.packaging.scripts import DASH, SILENT, Hook, run, write_program

RELEASE = "6.12.117+deb12-cloud-amd64"
FINGERPRINT = "ab" * 32
ENDS = ("end", "dpkg-end")
FILES = {
    "modules.dep": "kernel/a.ko:\nkernel/net/b.ko: kernel/a.ko\n",
    "modules.builtin": "kernel/ext4.ko\n",
    "kernel/a.ko": "module a",
    "kernel/net/b.ko": "module b",
}


class Place(Hook):
    """The hook on a host with a kept known-good, whose modules are installed."""

    def __init__(self, folder: Path) -> None:
        self.root = folder
        self.known_good = folder / "known-good.sh"
        self.trees = folder / "modules"
        self.tree = self.trees / RELEASE
        self.kept = folder / "kept" / FINGERPRINT / "modules" / RELEASE
        self.firmware = folder / "firmware"
        super().__init__(
            folder,
            known_good=self.known_good,
            kept_sets=folder / "kept",
            module_trees=self.trees,
            firmware=self.firmware,
        )
        for made in (self.spool, self.trees, self.firmware):
            made.mkdir()
        for name, content in FILES.items():
            for tree in (self.kept, self.tree):
                (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).write_text(content)
            (self.kept / name).hardlink_to(self.tree / name)
        (self.kept / "build").symlink_to("/usr/src/linux-headers")
        self.pin(f"RELEASE={RELEASE}\nFINGERPRINT={FINGERPRINT}\n")

    def pin(self, lines: str) -> None:
        self.known_good.write_text(
            f"# Written by trialboot\n{lines}KERNEL=/boot/x\nCOMMAND_LINE='root=x \"y z\"'\n"
        )

    def has(self) -> dict[str, str]:
        files = (path for path in self.tree.rglob("*") if path.is_file())
        return {path.relative_to(self.tree).as_posix(): path.read_text() for path in files}

    def count_processes(self, event: str) -> int:
        """Run it with a PATH on which each command leaves a line before it is started."""
        said = self.root / "said"
        for name in ("mv", "cp", "rm"):
            write_program(self.bin / name, f'echo {name} >>{said}\nexec /bin/{name} "$@"')
        self.move(PATH=self.bin)
        self.run(event)
        return len(said.read_text().splitlines()) if said.exists() else 0


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


@pytest.fixture
def purged(place: Place) -> Place:
    """The same, after the known-good's modules were removed."""
    shutil.rmtree(place.tree)
    return place


@pytest.mark.parametrize("event", ENDS)
def test_purged_module_tree_is_restored_as_hard_links(place: Place, event: str) -> None:
    place.kept.chmod(0o755)
    shutil.rmtree(place.tree)
    place.run(event)
    assert place.has() == FILES
    assert (place.tree / "kernel/net/b.ko").samefile(place.kept / "kernel/net/b.ko")
    assert str((place.tree / "build").readlink()) == "/usr/src/linux-headers"
    assert place.tree.stat().st_mode & 0o777 == 0o755
    assert [path.name for path in place.trees.iterdir()] == [RELEASE]
    assert (place.root / "kept" / FINGERPRINT / "modules-restored").exists()
    assert len(list(place.spool.glob("*.ev"))) == 1


@pytest.mark.parametrize("event", ENDS)
def test_missing_files_of_partly_removed_module_tree_are_restored(
    place: Place, event: str
) -> None:
    shutil.rmtree(place.tree / "kernel")
    (place.tree / "updates").mkdir()
    (place.tree / "updates/dkms.ko").write_text("built here")
    place.run(event)
    assert place.has() == {**FILES, "updates/dkms.ko": "built here"}


def test_restore_does_not_overwrite_existing_modules(place: Place) -> None:
    (place.tree / "modules.dep").unlink()
    newer = place.tree / "kernel/a.ko.dpkg-new"
    newer.write_text("a newer build")
    newer.replace(place.tree / "kernel/a.ko")
    place.run("end")
    assert place.has() == {**FILES, "kernel/a.ko": "a newer build"}
    assert (place.kept / "kernel/a.ko").read_text() == "module a"


@pytest.mark.parametrize("event", ENDS)
def test_no_restore_process_is_spawned_if_module_tree_is_complete(
    place: Place, event: str
) -> None:
    assert place.count_processes(event) == 1  # the mv of the note
    assert not (place.root / "kept" / FINGERPRINT / "modules-restored").exists()


@pytest.mark.parametrize(
    ("event", "action"),
    [
        ("begin", ""),
        ("dpkg-begin", "remove"),
        ("dpkg-end", "trigger"),
        ("dpkg-end", "kernel:postrm.d/zzz-trialboot:6.1.0-56-amd64"),
    ],
)
def test_modules_are_not_restored_until_package_manager_has_finished(
    purged: Place, event: str, action: str
) -> None:
    purged.run(event, env={"DPKG_HOOK_ACTION": action})
    assert not purged.tree.exists()


def test_dpkg_called_by_apt_does_not_restore_modules(purged: Place) -> None:
    purged.run("dpkg-end", env={"DPKG_FRONTEND_LOCKED": "true", "DPKG_HOOK_ACTION": "purge"})
    assert not purged.tree.exists()


@pytest.mark.parametrize(
    "lines",
    [
        "",
        f"RELEASE={RELEASE}\n",
        f"FINGERPRINT={FINGERPRINT}\n",
        f"RELEASE='../evil'\nFINGERPRINT='{FINGERPRINT}'\n",
        f"RELEASE=..\nFINGERPRINT={FINGERPRINT}\n",
        f"RELEASE=\nFINGERPRINT={FINGERPRINT}\n",
        f"RELEASE='a b'\nFINGERPRINT={FINGERPRINT}\n",
        f"RELEASE='$(touch {{}}/ran)'\nFINGERPRINT={FINGERPRINT}\n",
        f"RELEASE={RELEASE}\nFINGERPRINT=../{FINGERPRINT}\n",
        f"RELEASE={RELEASE}\nFINGERPRINT={'0' * 64}\n",
        f"RELEASE={RELEASE}\nFINGERPRINT='; touch {{}}/ran'\n",
        "\x00\xff\n" * 5,
    ],
)
def test_nothing_is_restored_if_known_good_file_is_invalid(purged: Place, lines: str) -> None:
    purged.pin(lines.format(purged.root))
    before = sorted(purged.root.rglob("*"))
    purged.run("end")
    after = sorted(path for path in purged.root.rglob("*") if path.suffix != ".ev")
    assert after == before


def test_nothing_is_restored_without_known_good(purged: Place) -> None:
    purged.firmware.rmdir()
    purged.known_good.unlink()
    purged.run("end")
    assert not purged.tree.exists()
    assert not purged.firmware.exists()


@pytest.mark.parametrize("event", ENDS)
def test_firmware_folder_is_recreated_after_package_manager_removed_it(
    place: Place, event: str
) -> None:
    """dpkg removes it with the last package that has a file in it."""
    place.firmware.rmdir()
    place.run(event)
    assert list(place.firmware.iterdir()) == []
    assert place.firmware.stat().st_mode & 0o777 == 0o755


def test_modules_are_restored_at_startup_before_boot_partition_is_mounted(purged: Place) -> None:
    purged.known_good.unlink()
    assert run(DASH, purged.script, "restore", FINGERPRINT, RELEASE) == SILENT
    assert purged.has() == FILES
    assert list(purged.spool.iterdir()) == []


def test_hook_restores_modules_and_spools_event_even_if_boot_store_is_unwritable(
    purged: Place,
) -> None:
    """Many hosts have /usr read-only again when the hook runs."""
    (purged.root / "kept" / FINGERPRINT / "modules-restored").mkdir()
    purged.run("end")
    assert purged.has() == FILES
    assert len(list(purged.spool.glob("*.ev"))) == 1


def test_nothing_is_restored_for_boot_set_kept_without_modules(purged: Place) -> None:
    shutil.rmtree(purged.kept)
    purged.run("end")
    assert not purged.tree.exists()


@pytest.mark.parametrize("whole", [True, False])
def test_temp_trees_of_interrupted_restores_are_removed(place: Place, *, whole: bool) -> None:
    for end in (".package-hook", ".draft"):
        draft = place.trees / f".{RELEASE}{end}/kernel"
        draft.mkdir(parents=True)
        (draft / "half.ko").write_text("half")
    if not whole:
        shutil.rmtree(place.tree)
    place.run("end")
    assert place.has() == FILES
    assert [path.name for path in place.trees.iterdir()] == [RELEASE]


@pytest.mark.parametrize("release", [RELEASE, f"'{RELEASE}'"])
def test_restore_works_without_spool_folder_and_with_quoted_known_good_values(
    purged: Place, release: str
) -> None:
    purged.spool.rmdir()
    purged.pin(f"RELEASE={release}\nFINGERPRINT='{FINGERPRINT}'\n")
    purged.run("end")
    assert purged.has() == FILES


STOPS = {
    "cp": 'for last; do :; done; mkdir -p "$last/kernel"; exit 1',
    "mv": "case $1 in -T) exit 1 ;; esac",
}
"""How far each comes on a full disk; the mv of the note still works."""


@pytest.mark.parametrize("fails", STOPS)
def test_restore_leaves_no_temp_tree_if_disk_is_full(purged: Place, fails: str) -> None:
    for name in ("cp", "mv", "rm"):
        stop = STOPS[name] if name == fails else ""
        write_program(purged.bin / name, f'PATH=/usr/bin:/bin\n{stop}\nexec {name} "$@"')
    purged.move(PATH=purged.bin)
    purged.run("end")
    assert list(purged.trees.iterdir()) == []
    assert len(list(purged.spool.glob("*.ev"))) == 1


def test_restore_falls_back_to_copying_across_file_systems(place: Place) -> None:
    far = other_file_system(place.kept) / f"trialboot-hook-{os.getpid()}"
    try:
        shutil.move(place.root / "kept", far)
        (place.root / "kept").symlink_to(far)
        for gone in (place.tree, place.tree / "kernel"):
            shutil.rmtree(gone)
            place.run("end")
            assert place.has() == FILES
    finally:
        shutil.rmtree(far)
