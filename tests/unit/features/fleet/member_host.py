"""An armed host that is a member of a fleet."""

from dataclasses import replace
from pathlib import Path

from tests.fakes import kubelet
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import folder_host, write
from tests.fakes.pki import PKI
from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.features.fleet.rules.samples import NEW
from trialboot.core.trial.state import Decision, Trial
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import next_and_past_boot_records, trial_records

MINE = "node.node-a"
WAITING = flat_replace(trials.WAITING, armed_at="2026-01-01T00:00:00Z")


def armed_host(tmp_path: Path, keys: PKI, server: ApiServer) -> Host:
    """Give a node that is armed for the new kernel, and has looked at its next boot."""
    server.add_board()
    kubelet.install(tmp_path / "root", keys, server.url)
    host = folder_host(tmp_path / "root")
    write(host.root, "/proc/sys/kernel/random/boot_id", f"{trials.HERE}\n")
    write(host.root, "/proc/uptime", "5000.00 9.00\n")
    write(host.root, "/etc/machine-id", f"{'5' * 32}\n")
    remembers(host, WAITING)
    records.save(
        host,
        next_and_past_boot_records.NEXT_BOOT,
        replace(NEXT_BOOT, parts=NEW.parts, node_group=NEW.node_group),
    )
    return host


def configure(host: Host, text: str = "") -> None:
    write(host.root, "/etc/trialboot/trialboot.toml", f'mode = "armed"\n{text}\n')


def remembers(host: Host, trial: Trial) -> None:
    trial_records.save_decision(host, Decision(trial=trial))
