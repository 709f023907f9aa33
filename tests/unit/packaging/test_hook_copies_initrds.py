"""The hook turns kept initrds that are hard links into copies before dracut writes into them."""

from pathlib import Path

import pytest

from tests.unit.packaging.scripts import Hook, write_program

EVENTS = ("begin", "end", "dpkg-begin", "dpkg-end")


class Place(Hook):
    """The hook on a host with a kept known-good, whose initrd is a link to the packages' own."""

    def __init__(self, folder: Path) -> None:
        self.initrd = folder / "boot/initrd.img-6.12"
        self.kept = folder / "boot/trialboot/ab/initrd.img"
        self.dracut = folder / "dracut"
        self.kept.parent.mkdir(parents=True)
        self.initrd.write_text("proven")
        self.kept.hardlink_to(self.initrd)
        known_good = folder / "boot/trialboot/known-good.sh"
        known_good.write_text("RELEASE=6.12\n")
        super().__init__(
            folder,
            known_good=known_good,
            dracut=self.dracut,
            module_trees=folder,
            firmware=folder,
        )

    def is_own(self) -> bool:
        """Tell whether the kept initrd is a copy, whole and alone in its folder."""
        assert self.kept.read_text() == "proven"
        assert list(self.kept.parent.iterdir()) == [self.kept]
        return not self.kept.samefile(self.initrd)


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


@pytest.mark.parametrize("event", EVENTS)
def test_hard_linked_initrd_becomes_copy_when_dracut_is_installed(
    place: Place, event: str
) -> None:
    place.dracut.touch()
    # apt has told already, and calls dpkg.
    place.run(event, env={"DPKG_FRONTEND_LOCKED": "true"})
    assert place.is_own()
    before = place.kept.stat()
    place.run(event)
    assert place.kept.stat() == before


def test_initrd_stays_hard_linked_without_dracut(place: Place) -> None:
    place.run("begin")
    assert not place.is_own()


@pytest.mark.parametrize(("blocks", "is_own"), [(1, False), (2, True)])
def test_initrd_is_copied_only_if_free_space_is_twice_its_size(
    place: Place, blocks: int, *, is_own: bool
) -> None:
    place.dracut.touch()
    write_program(place.bin / "stat", f"echo '{blocks}*{len('proven')}'")
    place.run("dpkg-begin")
    assert place.is_own() is is_own


def test_hook_syncs_only_the_initrd_copy_and_not_whole_filesystems(
    place: Place, tmp_path: Path
) -> None:
    place.dracut.touch()
    write_program(place.bin / "sync", f'echo "$1" >>{tmp_path}/said')
    place.run("dpkg-begin")
    assert set((tmp_path / "said").read_text().split()) == {"-d"}


def test_hard_link_stays_intact_if_cp_sync_or_mv_fails(place: Place) -> None:
    place.dracut.touch()
    for name in ("cp", "sync", "mv"):
        command = write_program(place.bin / name, "exit 1")
        place.run("dpkg-begin")
        assert not place.is_own()
        command.unlink()
