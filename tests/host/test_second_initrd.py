"""The script of the second initrd, with real mounts, in a mount namespace of its own."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.host.conftest import Inside, sh

pytestmark = pytest.mark.host

INITRAMFS = Path(__file__).parents[2] / "packaging/node/initramfs"
SCRIPT = INITRAMFS / "scripts/trialboot"
HOOK = INITRAMFS / "usr/lib/dracut/hooks/pre-pivot/99-trialboot.sh"
RELEASE = os.uname().release
KEPT = "usr/lib/trialboot/kept/ab"
FIRMWARE = f"trialboot.firmware=/{KEPT}/firmware"
MODULES = f"trialboot.modules=/{KEPT}/modules/{RELEASE}"
TREE = f"lib/modules/{RELEASE}"
FILES = {
    f"{TREE}/kernel/net/nic.ko": "good",
    f"{TREE}/kernel/fs/ext4.ko.xz": "good",
    f"{TREE}/modules.dep": "kernel/net/nic.ko:\n",
    "lib/firmware/nic/fw.bin": "good",
}
SHELLS = [
    pytest.param(
        words, marks=pytest.mark.skipif(not shutil.which(words[0]), reason=f"no {words[0]}")
    )
    for words in (["dash"], ["bash"], ["busybox", "sh"])
]
"""Those of initrds: of initramfs-tools without and with busybox, and of dracut."""


class Root:
    """A real root as the initrd finds it, with all its files kept."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        for name, content in FILES.items():
            self.write(name, content)
            kept = folder / KEPT / name.removeprefix("lib/")
            kept.parent.mkdir(parents=True, exist_ok=True)
            kept.hardlink_to(folder / name)
        (folder / TREE / "build").symlink_to("/usr/src/linux-headers")

    def write(self, name: str, content: str) -> None:
        """Replace a file as dpkg does."""
        place = self.folder / name
        place.parent.mkdir(parents=True, exist_ok=True)
        draft = place.with_name(f"{place.name}.dpkg-new")
        draft.write_text(content)
        draft.replace(place)

    def boot(self, shell: list[str], script: Path, line: str) -> dict[str, str]:
        """Run the script; give what the host then sees of files, and what is said in /run."""
        (self.folder / "cmdline").write_text(f"root=x {line} quiet\n")
        sh(
            f"""
            mount --bind {self.folder} {self.folder}
            mount --bind {self.folder}/cmdline /proc/cmdline
            mount --bind /dev/null /dev/kmsg
            mount -t tmpfs tmpfs /run
            mount --make-rshared /
            """
        )
        copy = self.folder / "script"
        copy.write_text(script.read_text().replace("/scripts/trialboot", str(SCRIPT)))
        # initramfs-tools tells the one where the root is, dracut the other.
        told = {"rootmnt" if script == SCRIPT else "NEWROOT": str(self.folder)}
        done = subprocess.run(
            [*shell, str(copy)],
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", **told},
            check=False,
            capture_output=True,
            text=True,
        )
        assert (done.returncode, done.stderr) == (0, "")
        return self.seen()

    def seen(self) -> dict[str, str]:
        packaged = Path("/run/trialboot")
        files = {f"host:{p.relative_to(self.folder)}": p for p in self._files("lib")}
        flags = {f"flag:{p.name}": p for p in packaged.glob("kept-*")}
        under = {
            f"packaged:{p.relative_to(packaged)}": p
            for p in packaged.rglob("*")
            if p.is_file() and p.parent != packaged
        }
        found = {**files, **flags, **under}
        return {name: path.read_text() for name, path in found.items()}

    def _files(self, below: str) -> list[Path]:
        return [path for path in (self.folder / below).rglob("*") if path.is_file()]


def boot(
    inside: Inside,
    root: Root,
    line: str,
    *,
    shell: list[str] | None = None,
    script: Path = SCRIPT,
) -> dict[str, str]:
    seen: dict[str, str] = inside(lambda: root.boot(shell or ["dash"], script, line))
    return seen


@pytest.mark.parametrize("script", [SCRIPT, HOOK], ids=lambda p: p.name)
@pytest.mark.parametrize("shell", SHELLS, ids=lambda words: words[0])
def test_kept_modules_and_firmware_are_mounted_over_replaced_files(
    inside: Inside, tmp_path: Path, shell: list[str], script: Path
) -> None:
    root = Root(tmp_path)
    root.write(f"{TREE}/kernel/net/nic.ko", "rebuilt")
    root.write("lib/firmware/nic/fw.bin", "new")
    seen = boot(inside, root, f"{FIRMWARE} {MODULES}", shell=shell, script=script)
    assert seen[f"host:{TREE}/kernel/net/nic.ko"] == "good"
    assert seen["host:lib/firmware/nic/fw.bin"] == "good"
    assert seen[f"packaged:packaged-modules/{RELEASE}/kernel/net/nic.ko"] == "rebuilt"
    assert seen["packaged:packaged-firmware/nic/fw.bin"] == "new"
    assert {"flag:kept-firmware-mounted", "flag:kept-modules-mounted"} <= seen.keys()


@pytest.mark.parametrize(
    "change",
    [
        lambda root: root.write(f"{TREE}/updates/dkms/own.ko.zst", "built here"),
        lambda root: (root.folder / TREE / "kernel/fs/ext4.ko.xz").unlink(),
        lambda root: (root.folder / TREE / "modules.dep").unlink(),
        lambda root: shutil.rmtree(root.folder / TREE / "kernel"),
    ],
    ids=["added", "removed", "no-index", "kernel-removed"],
)
def test_kept_modules_are_mounted_over_changed_tree(
    inside: Inside, tmp_path: Path, change: object
) -> None:
    root = Root(tmp_path)
    assert callable(change)
    change(root)
    seen = boot(inside, root, MODULES)
    modules = {name for name in seen if name.startswith(f"host:{TREE}")}
    assert modules == {f"host:{name}" for name in FILES if name.startswith(TREE)}
    assert "flag:kept-modules-mounted" in seen


@pytest.mark.parametrize("shell", SHELLS, ids=lambda words: words[0])
def test_kept_modules_are_not_mounted_if_tree_is_unchanged(
    inside: Inside, tmp_path: Path, shell: list[str]
) -> None:
    root = Root(tmp_path)
    root.write(f"{TREE}/modules.dep", "made anew by depmod\n")
    (tmp_path / TREE / "updates").mkdir()
    seen = boot(inside, root, MODULES, shell=shell)
    assert "flag:kept-modules-mounted" not in seen
    assert not [name for name in seen if name.startswith("packaged:")]


def with_firmware_links(root: Root) -> None:
    for folder in (root.folder / "lib/firmware", root.folder / KEPT / "firmware"):
        (folder / "empty").mkdir()
        for name, target in (("file", "nic/fw.bin"), ("folder", "nic"), ("db", "/etc/other")):
            (folder / name).symlink_to(target)


@pytest.mark.parametrize("shell", SHELLS, ids=lambda words: words[0])
def test_kept_firmware_is_not_mounted_if_firmware_is_unchanged(
    inside: Inside, tmp_path: Path, shell: list[str]
) -> None:
    root = Root(tmp_path)
    with_firmware_links(root)
    seen = boot(inside, root, FIRMWARE, shell=shell)
    assert [name for name in seen if not name.startswith("host:")] == []


@pytest.mark.parametrize(
    "change",
    [
        "echo new >empty/added.bin",
        "rm nic/fw.bin",
        "rm -r nic",
        "rm db",
        "ln -sfn empty folder",
        "ln -s nic/fw.bin added",
        "rm file && echo new >file",
    ],
)
def test_kept_firmware_is_mounted_over_changed_firmware(
    inside: Inside, tmp_path: Path, change: str
) -> None:
    root = Root(tmp_path)
    with_firmware_links(root)
    sh(f"cd {tmp_path}/lib/firmware\n{change}")
    seen = boot(inside, root, FIRMWARE)
    assert "flag:kept-firmware-mounted" in seen
    firmware = {name for name in seen if name.startswith("host:lib/firmware")}
    assert firmware == {"host:lib/firmware/nic/fw.bin", "host:lib/firmware/file"}


OTHER = "lib/modules/5.0.0-other/extra/card.ko"


@pytest.mark.parametrize("shell", SHELLS, ids=lambda words: words[0])
@pytest.mark.parametrize("target", [f"/{OTHER}", "../../5.0.0-other/extra/card.ko"])
def test_kept_modules_are_mounted_if_module_symlink_target_changed(
    inside: Inside, tmp_path: Path, shell: list[str], target: str
) -> None:
    """The module itself is kept: nothing is bound until another one is behind the link."""
    root = Root(tmp_path)
    root.write(OTHER, "good")
    link = tmp_path / TREE / "weak-updates/card.ko"
    link.parent.mkdir()
    link.symlink_to(target)
    (link.parent / "stale.ko").symlink_to("../../5.0.0-gone/extra/stale.ko")
    kept = tmp_path / KEPT / f"modules/{RELEASE}/weak-updates/card.ko"
    kept.parent.mkdir()
    kept.hardlink_to(tmp_path / OTHER)
    assert "flag:kept-modules-mounted" not in boot(inside, root, MODULES, shell=shell)
    root.write(OTHER, "newer")
    seen = boot(inside, root, MODULES, shell=shell)
    assert seen[f"host:{TREE}/weak-updates/card.ko"] == "good"
    (tmp_path / OTHER).unlink()
    seen = boot(inside, root, MODULES, shell=shell)
    assert seen[f"host:{TREE}/weak-updates/card.ko"] == "good"


def test_kept_modules_are_available_after_tree_was_purged(inside: Inside, tmp_path: Path) -> None:
    root = Root(tmp_path)
    shutil.rmtree(tmp_path / TREE)
    seen = boot(inside, root, MODULES)
    assert seen[f"host:{TREE}/kernel/net/nic.ko"] == "good"


@pytest.mark.parametrize(
    ("line", "left"),
    [
        ("", set()),
        (f"trialboot.modules=/{KEPT}/modules/5.0.0-other", {"modules"}),
        (
            "trialboot.modules=/gone/modules trialboot.firmware=/gone/firmware",
            {"firmware", "modules"},
        ),
        ("trialboot.modules= trialboot.firmware=relative", set()),
    ],
)
def test_missing_kept_tree_is_skipped_and_reported_in_flag_file(
    inside: Inside, tmp_path: Path, line: str, left: set[str]
) -> None:
    root = Root(tmp_path)
    root.write(f"{TREE}/kernel/net/nic.ko", "rebuilt")
    seen = boot(inside, root, line)
    assert seen[f"host:{TREE}/kernel/net/nic.ko"] == "rebuilt"
    flags = {name for name in seen if name.startswith("flag:")}
    assert flags == {f"flag:kept-{kind}-left" for kind in left}


def test_symlinked_firmware_folder_is_skipped_and_reported_in_flag_file(
    inside: Inside, tmp_path: Path
) -> None:
    root = Root(tmp_path)
    (tmp_path / "lib/firmware").rename(tmp_path / "lib/elsewhere")
    (tmp_path / "lib/firmware").symlink_to("elsewhere")
    seen = boot(inside, root, FIRMWARE)
    assert [name for name in seen if name.startswith("flag:")] == ["flag:kept-firmware-left"]


def test_kept_firmware_is_mounted_read_only(inside: Inside, tmp_path: Path) -> None:
    root = Root(tmp_path)
    root.write("lib/firmware/nic/fw.bin", "new")

    def write() -> str:
        root.boot(["dash"], SCRIPT, FIRMWARE)
        try:
            (tmp_path / "lib/firmware/nic/fw.bin").write_text("in place")
        except OSError as error:
            return str(error.strerror)
        return "written"

    assert inside(write) == "Read-only file system"
