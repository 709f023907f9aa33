"""A folder that looks like a GRUB host, a grub-mkconfig that writes canned menus, a power cut."""

import errno
import os
import shlex
import sys
import traceback
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import KNOWN_GOOD, resolve_next_boot_entry
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import file_sha256, hash_tree
from trialboot.host.host import Host
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import read_menu
from trialboot.writers.boot_store import boot_sets, kept_parts
from trialboot.writers.boot_store.boot_sets import BootSetSources

HERE = Path(__file__).parent
PLAIN = (HERE / "debian12-grub.cfg").read_text(encoding="utf-8")
OURS = (HERE / "debian12-grub-known-good.cfg").read_text(encoding="utf-8")
INITRAMFS = HERE.parents[2] / "packaging" / "node/initramfs"
UUID = "5f0c6b3e-1111-2222-3333-444455556666"
SIMPLE = f"gnulinux-simple-{UUID}"
OLD = f"gnulinux-advanced-{UUID}>gnulinux-6.1.0-56-amd64-advanced-{UUID}"
OLD_LINE = "root=UUID=x ro quiet panic=10"


@dataclass
class Mkconfig:
    """Replaces grub-mkconfig and grub-script-check, and stores the commands that were run."""

    root: Path
    host_default: str = "0"
    refuse: str = ""
    spoil: tuple[str, str] = ("", "")
    change: Callable[[str, list[str]], str] = lambda text, _: text
    """What else changes a menu that is made, from the words for env(1)."""
    ran: list[str] = field(default_factory=list)
    lines: list[str] = field(default_factory=list)

    def __call__(self, argv, **_):
        words = argv[1 : argv.index("grub-mkconfig")] if argv[0] == "env" else []
        argv = argv[len(words) + 1 :] if words else argv
        self.ran.append(argv[0])
        self.lines.append(" ".join(argv))
        if argv[0] == self.refuse:
            raise HostError(f"«{argv[0]}» exited with 1")
        if argv[0] == "grub-mkconfig":
            draft = self.root / argv[2].lstrip("/")
            draft.write_text(self.change(self.menu(), words), encoding="utf-8")
        return ""

    def menu(self):
        """Do what 09_trialboot and trialboot.cfg do, on a separate /boot."""
        script = self.root / "boot/trialboot/known-good.sh"
        if not script.exists():
            return PLAIN.replace('default="0"', f'default="{_spec(self.host_default)}"')
        lines = script.read_text(encoding="utf-8").splitlines()
        values = dict(line.split("=", 1) for line in lines if not line.startswith("#"))
        words = {name: shlex.split(value)[0] for name, value in values.items()}
        initrds = words["INITRDS"].replace("/boot/", "/")
        text = OURS.replace("/trialboot/aaaa/vmlinuz", words["KERNEL"].removeprefix("/boot"))
        text = text.replace("/trialboot/aaaa/initrd.img /trialboot/aaaa/firmware.cpio", initrds)
        start, end = text.index("root=UUID="), text.index("\n\tinitrd")
        text = text[:start] + words["COMMAND_LINE"] + " ${trialboot_instead}" + text[end:]
        if "DEVICETREE" in words:
            tree = f"\tdevicetree\t{words['DEVICETREE'].removeprefix('/boot')}\n"
            text = text.replace(f"{initrds}\n", f"{initrds}\n{tree}", 1)
        if "CANDIDATE_KERNEL" in words:
            at = text.index("\n}\n", start) + len("\n}\n")
            text = text[:at] + _candidate_entry(words) + text[at:]
        if "CARRIER" in words:
            text = text.replace("set trialboot_took=\n", _carried(words["CARRIER"]))
        text = text.replace("host_default='0'", f"host_default='{self.host_default}'")
        return text.replace(*self.spoil) if self.spoil[0] else text


def _candidate_entry(words):
    return (
        "menuentry 'trialboot: candidate' --unrestricted --id 'trialboot-candidate' {\n"
        f"\tlinux\t{words['CANDIDATE_KERNEL']} {words['CANDIDATE_COMMAND_LINE']}\n"
        f"\tinitrd\t{words['CANDIDATE_INITRDS']}\n}}\n"
    ).replace("/boot/", "/")


def _carried(carrier):
    return f"set trialboot_took=\nset trialboot_carrier='{carrier}'\n"


def _spec(default):
    return "${saved_entry}" if default == "saved" else default


@dataclass(frozen=True)
class Node:
    """A host folder with two kernels, a firmware tree and GRUB."""

    root: Path
    mkconfig: Mkconfig
    host: Host

    def write(self, path, content):
        place = self.root / path.lstrip("/")
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text(content, encoding="utf-8")
        return place

    def partition(self, name, number, told=""):
        """Add a partition, `major:minor`, with what udev tells of it."""
        folder = f"/sys/devices/{name.rstrip('0123456789')}/{name}"
        self.write(f"{folder}/partition", f"{name[-1]}\n")
        self.write(f"{folder}/dev", f"{number}\n")
        if told:
            self.write(f"/run/udev/data/b{number}", told)
        self._device(number, folder)

    def array(self, name, number, metadata="1.2", members=()):
        """Add a RAID1 of partitions."""
        folder = f"/sys/devices/{name}"
        self.write(f"{folder}/md/metadata_version", f"{metadata}\n")
        self.write(f"{folder}/md/level", "raid1\n")
        for member in members:
            disk = self.root / f"sys/devices/{member.rstrip('0123456789')}/{member}"
            state = self.write(f"{folder}/md/dev-{member}/state", "in_sync\n")
            state.with_name("block").symlink_to(disk)
        self._device(number, folder)

    def _device(self, number, folder):
        link = self.root / f"sys/dev/block/{number}"
        link.parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(self.root / folder.lstrip("/"))

    def boot_set(self, release="6.1.0-56-amd64"):
        return BootSet(
            release=release,
            kernel=file_sha256(self.root / f"boot/vmlinuz-{release}"),
            initrd=file_sha256(self.root / f"boot/initrd.img-{release}"),
            modules="m",
            firmware=hash_file_tree(hash_tree(self.root / "lib/firmware")),
            command_line=OLD_LINE,
        )

    def sources(self, release="6.1.0-56-amd64"):
        return BootSetSources(
            kernel=f"/boot/vmlinuz-{release}",
            initrds=(f"/boot/initrd.img-{release}",),
            firmware="/lib/firmware",
        )


@pytest.fixture
def node(tmp_path):
    """Give such a host to a test; its folder imports this name in conftest.py."""
    return make_node(tmp_path)


def make_node(root, **mkconfig):
    runner = Mkconfig(root, **mkconfig)
    node = Node(root, runner, folder_host(root, run=runner))
    for release in ("6.1.0-56-amd64", "6.12.117-amd64"):
        node.write(f"/boot/vmlinuz-{release}", f"kernel {release}")
        node.write(f"/boot/initrd.img-{release}", f"initrd {release}")
    node.write("/lib/firmware/nic/fw.bin", "old firmware")
    (root / "lib/firmware/nic/link.bin").symlink_to("fw.bin")
    for file in (path for path in INITRAMFS.rglob("*") if path.is_file()):
        node.write(f"/usr/lib/trialboot/initramfs/{file.relative_to(INITRAMFS)}", file.read_text())
    node.write("/boot/grub/grub.cfg", runner.menu())
    node.write("/proc/self/mountinfo", "1 0 8:2 / / rw - ext4 /dev/sda2 rw\n")
    node.partition("sda2", "8:2")
    return node


def kept(node):
    """Keep the old kernel."""
    boot_set = node.boot_set()
    boot_sets.keep_boot_set(node.host, boot_set, node.sources())
    return kept_parts.boot_files(node.host, boot_set.fingerprint)


def install(node):
    """Keep the old kernel, and make it our entry in the menu."""
    grub = Grub(node.host)
    assert grub.install(kept(node)) == KNOWN_GOOD
    return grub


def pinned(node):
    """Make the old kernel the known-good, which boots by default."""
    grub = install(node)
    grub.make_default(KNOWN_GOOD)
    return grub


def reached(node):
    """Return the entry that would boot now."""
    return resolve_next_boot_entry(read_menu(node.host)).entry.id


class PowerCutError(BaseException):
    """The machine lost its power."""


class _Power:
    left = -1
    root = ""
    code = 0
    elsewhere = ""


_EFFECTS = {"os.rename", "os.link", "os.mkdir", "os.remove", "os.rmdir", "os.symlink", "os.chmod"}


def _watch(event, arguments):
    if not _Power.root or not _is_effect(event, arguments, _Power.root):
        return
    if _Power.left <= 0 and _Power.code:
        if _Power.elsewhere and str(arguments[0]).startswith(_Power.elsewhere):
            return
        raise OSError(_Power.code, os.strerror(_Power.code), str(arguments[0]))
    if _Power.left <= 0:
        raise PowerCutError(event)
    _Power.left -= 1


def _is_effect(event, arguments, root):
    if event == "open":
        path, _, flags = arguments
        writes = isinstance(flags, int) and bool(flags & 3)
        return writes and str(path).startswith(root)
    # A relative path is one below a folder that shutil holds open.
    path = str(arguments[0]) if event in _EFFECTS else ""
    return bool(path) and (not path.startswith("/") or path.startswith(root))


@contextmanager
def power_for(effects, root):
    """Simulate a power cut after so many changes of the file system."""
    _Power.left, _Power.root = effects, str(root)
    try:
        yield
    finally:
        _Power.root = ""


def refuse_links(monkeypatch: pytest.MonkeyPatch) -> None:
    """Refuse each hard link, as vfat does: every file has to be copied."""

    def refused(source: str, target: str, **_: object) -> None:
        raise PermissionError(1, "Operation not permitted", source, None, target)

    monkeypatch.setattr(os, "link", refused)


@dataclass
class Cut:
    """A power cut before one change of the file system below `root`, if there are so many."""

    root: Path
    effects: int
    happened: bool = False

    @contextmanager
    def power(self):
        """Do what is to be cut."""
        try:
            with power_for(self.effects, self.root):
                yield
        except PowerCutError:
            self.happened = True


def every_cut(folder, step=1):
    """Give a cut for each change that a test makes, and a folder; the last cut never comes."""
    for effects in range(0, 2000, step):
        cut = Cut(folder / str(effects), effects)
        cut.root.mkdir()
        yield cut
        if not cut.happened:
            return
    raise AssertionError("it never came to an end")


@contextmanager
def refused_below(folder, code, *, elsewhere=""):
    """Make each change below a folder fail, as on a disk that is full or broken.

    Another file system may be mounted in it, `elsewhere`.
    """
    _Power.code, _Power.elsewhere = code, str(folder / elsewhere) if elsewhere else ""
    try:
        with power_for(0, folder):
            yield
    finally:
        _Power.code, _Power.elsewhere = 0, ""


@dataclass
class Failure:
    """An error of one file operation below `root`, and the program goes on.

    A place in the program counts with its callers. Of those not in `seen`, one in `step` fails.
    """

    root: Path
    seen: set[object]
    step: int = 1
    at: str = ""
    """How the path ends, if it is to be a certain one."""
    what: str = ""
    """The operation that has failed; empty if all were seen."""

    def __call__(self, event, arguments):
        """Fail, if it is time."""
        # Since Python 3.13, a glob lists a folder by a name that ends with a slash.
        path = str(arguments[0]).removesuffix("/") if arguments else ""
        writes = _is_effect(event, arguments, str(self.root))
        reads = event in {"open", "os.listdir", "os.scandir"} and path.startswith(str(self.root))
        if self.what or not (writes or reads) or not path.endswith(self.at):
            return
        lines = ((frame.f_code.co_filename, line) for frame, line in traceback.walk_stack(None))
        place = tuple(line for line in lines if "/agent/trialboot/" in line[0])
        if not place or place in self.seen:
            return
        self.seen.add(place)
        if len(self.seen) % self.step:
            return
        self.what = f"{event} {path.removeprefix(str(self.root))}"
        codes = (errno.ENOSPC, errno.EIO, errno.EROFS) if writes else (errno.EIO, errno.ENODEV)
        code = codes[len(self.seen) % len(codes)]
        raise OSError(code, os.strerror(code), path)


_failing: list[Failure] = []


@contextmanager
def failing_once(root, seen, **options):
    """Make one file operation below a folder fail, at a place that is not in `seen`."""
    _failing.append(Failure(root, seen, **options))
    try:
        yield _failing[0]
    finally:
        _failing.clear()


def _fail(event, arguments):
    for failure in _failing:
        failure(event, arguments)


_lost: set[int] = set()


@contextmanager
def never_listed(folder):
    """Give an error for a folder and each file in it, also under another name."""
    _lost.add(folder.stat().st_ino)
    try:
        yield
    finally:
        _lost.clear()


def _lose(event, arguments):
    if _lost and event in {"open", "os.listdir", "os.scandir"} and isinstance(arguments[0], str):
        path = Path(arguments[0])
        if any(each.exists() and each.stat().st_ino in _lost for each in (path, path.parent)):
            raise OSError(errno.EIO, os.strerror(errno.EIO), str(path))


sys.addaudithook(_watch)
sys.addaudithook(_fail)
sys.addaudithook(_lose)
