"""A package run uncovers the packages' firmware from any mount namespace, with real mounts."""

import subprocess
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.host.conftest import Inside
from tests.unit.packaging.scripts import Hook
from trialboot.host.bind_mounts import firmware_folder

pytestmark = pytest.mark.host

PRIVATE = ("unshare", "--mount", "--propagation", "private")


def update_twice(root: Path, prefix: tuple[str, ...]) -> list[str]:
    """Update the firmware after `prefix`, then on the node; return what is read after each."""
    packaged, kept = root / "lib/firmware", root / "usr/lib/trialboot/kept/f00d/firmware"
    for folder in (packaged, kept):
        write(folder, "nic.bin", "old")
    write(root, "run/trialboot/kept-firmware-mounted", "")
    (root / "run/trialboot/packaged-firmware").mkdir()
    for words in (
        ("--bind", packaged, root / "run/trialboot/packaged-firmware"),
        ("--bind", kept, packaged),
        ("-o", "remount,bind,ro", packaged),
    ):
        subprocess.run(["mount", *map(str, words)], check=True)
    hook = Hook(
        root,
        kept_firmware_mounted=root / "run/trialboot/kept-firmware-mounted",
        known_good=root / "none",
        plan_touches_boot=root / "plan",
    )
    host, read = folder_host(root), []
    for content, before in (("new", prefix), ("newer", ())):
        script = f"{hook.script} begin </dev/null; printf {content} >{packaged}/nic.bin"
        subprocess.run([*before, "sh", "-c", script], check=True)
        mounts = Path("/proc/self/mountinfo").read_text(encoding="utf-8")
        write(root, "proc/self/mountinfo", mounts.replace(str(root), ""))
        read.append(host.read_text(f"{firmware_folder(host)}/nic.bin"))
    return [*read, (kept / "nic.bin").read_text()]


@pytest.mark.parametrize("prefix", [(), PRIVATE], ids=["on the node", "from a pod"])
def test_update_is_seen_and_the_next_run_can_write(
    inside: Inside, tmp_path: Path, prefix: tuple[str, ...]
) -> None:
    assert inside(lambda: update_twice(tmp_path, prefix)) == ["new", "newer", "old"]
