"""The package is removed and installed again, and the newest kernel has failed its trial."""

from __future__ import annotations

import json

import pytest

from tests.vm import loaderfiles
from tests.vm.hosts import HOSTS
from tests.vm.node import KNOWN_GOOD, Node

pytestmark = [pytest.mark.vm, pytest.mark.long]

HOST = HOSTS["ubuntu-forms"]
FAILED = "99.9.9-failed"
# It only has to be the host's own default: a boot of it would end in a panic.
ADD_KERNEL = f"""
cp /boot/vmlinuz-$(uname -r) /boot/vmlinuz-{FAILED}
cp /boot/initrd.img-$(uname -r) /boot/initrd.img-{FAILED}
cp -al /lib/modules/$(uname -r) /lib/modules/{FAILED}
update-grub
"""
CONDEMN = f"""
from dataclasses import replace
from trialboot.core.trial.state_types import Failure
from trialboot.host.host import Host
from trialboot.records import trial_records
host = Host()
decision = trial_records.read_decision(host)
at = "2026-01-01T00:00:00Z"
failed = Failure(fingerprint="f" * 64, release="{FAILED}", why="worse", at=at)
trial = replace(decision.trial, condemned=(failed,))
trial_records.save_decision(host, replace(decision, trial=trial))
"""
# Again and again: what status says of the default, and only then what the loader has.
WATCH = """
for n in $(seq 240); do
    status=$(trialboot status --json | tr -d '\\n')
    default=$(grub-editenv /boot/grub/grubenv list | grep ^saved_entry=)
    printf '%s %s\\n' "$default" "$status"
    [ -e /run/watched ] && exit
    sleep 0.5
done >/root/watched
"""


def test_known_good_becomes_default_again_after_reinstall(node: Node) -> None:
    """It is the default once status says so."""
    node.boot()
    node.assert_runs(node.good)
    node.exec(ADD_KERNEL, timeout=300)
    node.write("/root/condemn.py", CONDEMN)
    node.exec("systemctl stop trialbootd && python3 /root/condemn.py")
    node.exec("systemctl start trialbootd && apt-get -y remove trialboot", timeout=300)
    own = node.grubenv().get("saved_entry", "")
    node.say(f"removed: the host's own default is «{own}», and its newest kernel is {FAILED}")
    assert own != KNOWN_GOOD
    node.install("/root/trialboot.deb")
    node.write("/root/watch", WATCH)
    node.exec("systemd-run --quiet --unit=watch sh /root/watch")
    state = node.wait_state("pinned again", lambda s: s["pinned"])
    node.exec("touch /run/watched && sleep 5")
    seen = [line.split(" ", 1) for line in node.read("/root/watched").splitlines() if line]
    for default, status in seen:
        if status.startswith("{") and json.loads(status)["pinned"]:
            assert default == f"saved_entry={KNOWN_GOOD}", "status promises what the loader lacks"
    node.say(f"installed again, and seen {len(seen)} times: the default is the known-good")
    assert [each["release"] for each in state["condemned"]] == [FAILED]
    loaderfiles.assert_default_is_whole(node, node.good)
    node.reboot_into(node.good)
    node.say(f"rebooted: {node.good} is up, and not {FAILED}")
