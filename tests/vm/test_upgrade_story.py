"""What a released version left on a node is there, and is used, after an upgrade to this one."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.image import Image
from tests.vm.node import Node, Say
from tests.vm.released import RELEASES, Release
from trialboot import __version__
from trialboot.core.formats.kernel_command_line import without_our_panic

pytestmark = pytest.mark.vm

KEPT = ("phase", "pinned", "known_good", "condemned", "refused", "report_only", "running")
BOOT_STORE = "find /boot/trialboot /usr/lib/trialboot/kept -type f | sort | xargs sha256sum"
MENU = "cat /boot/grub/grubenv /boot/grub/grub.cfg /boot/trialboot/known-good.sh"
LEARNED_AGAIN = {"learned_at", "boot", "services"}


@pytest.mark.parametrize("release", RELEASES.values(), ids=RELEASES)
def test_upgrade_from_older_release_keeps_state_boot_store_and_baseline(
    image: Image, package: Path, tmp_path: Path, say: Say, release: Release
) -> None:
    """One candidate was blessed and 7.x condemned; neither is forgotten, nor tried again."""
    if why := release.why_missing():
        pytest.skip(why)
    with release.node(image, tmp_path / "node", say) as node:
        stories.boot_known_good(node)
        before, baseline = _known(node), _baseline(node)
        assert node.state()["version"] == release.version
        assert before["state"]["phase"] == "recovered"
        assert [c["release"] for c in before["state"]["condemned"]] == [node.newer]

        # Until the next release has its own number, apt would take this package for the same.
        node.install_trialboot(package, "--reinstall")
        node.say(f"{__version__} is installed over {release.version}")
        _wait_judged(node)
        _wait_for_safe_defaults(node)
        assert _as_then(_known(node), before) == before
        assert _as_then(_baseline(node), baseline) == baseline

        node.reboot_into(node.good)
        node.say("rebooted: the known-good is up")
        assert "trialboot.boot=" in node.command_line()
        _wait_judged(node)
        assert _as_then(_known(node), before) == before
        assert _as_then(_baseline(node), baseline) == baseline
        loaderfiles.assert_default_is_whole(node, node.good)
        assert node.starts_of(node.newer) == 0
        assert "unreadable" not in node.exec("ls /var/lib/trialboot").stdout


def _wait_judged(node: Node) -> None:
    """Wait until this version has judged the boot and the cluster has heard of it.

    What an older daemon has left in the state file was written before now.
    """
    now = node.exec("date --utc +%Y-%m-%dT%H:%M:%SZ").stdout.strip()
    node.wait_state(
        f"{__version__} finds this boot sound",
        lambda s: (
            s["version"] == __version__
            and s["at"] > now
            and s["next"]
            and s["verdict"]
            and s["verdict"]["outcome"] == "sound"
            and not s["cluster"]["waiting"]
            and not s["trouble"]
        ),
    )


def _wait_for_safe_defaults(node: Node) -> None:
    """Wait until new kernels get panic= and a dead daemon counts, with no command or boot."""
    boot = node.boot_id()
    assert node.wait_until(lambda: " panic=" in node.read("/boot/grub/grub.cfg"), 600)
    assert node.wait_until(lambda: "testcni.service" in _baseline(node).get("daemons", ()), 600)
    assert node.boot_id() == boot
    assert not node.exists("/run/reboot-required")
    node.say("it has set panic= and learned the daemons, and asks for no reboot")


def _known(node: Node) -> dict[str, Any]:
    state = node.state()
    return {
        "state": {name: state[name] for name in KEPT},
        "vault": node.exec(BOOT_STORE).stdout.splitlines(),
        "menu": without_our_panic(node.exec(MENU).stdout).splitlines(),
    }


def _baseline(node: Node) -> dict[str, Any]:
    """Return what the node promises, but for what changes if a later boot learns it again."""
    baseline: dict[str, Any] = json.loads(node.trialboot("contract --json"))["contract"]
    for link in baseline["links"]:
        if link["kind"] == "vxlan":  # the CNI gives it another address in each boot
            del link["mac"]
    return {name: part for name, part in baseline.items() if name not in LEARNED_AGAIN}


def _as_then(now: Any, then: Any) -> Any:
    """Return as much of a value as an older release says of it: newer ones add keys."""
    if isinstance(now, dict) and isinstance(then, dict):
        return {name: _as_then(now.get(name), part) for name, part in then.items()}
    if isinstance(now, list) and isinstance(then, list) and len(now) == len(then):
        return [_as_then(*pair) for pair in zip(now, then, strict=True)]
    return now
