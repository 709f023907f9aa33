"""Keeps the last notable verdicts of this node as bundles."""

import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from trialboot.config import Config
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import HostError
from trialboot.core.trial.events import Judgement
from trialboot.features.bundle.bundle_file import Bundle, pack_bundle
from trialboot.features.bundle.rules.retention import (
    KeptVerdict,
    choose_file_for_verdict,
    list_replaced_bundles,
    parse_file_names,
)
from trialboot.host.files import sync_folder, write_durably
from trialboot.host.host import Host
from trialboot.readers.devices_and_mounts import parse_key_value_lines
from trialboot.records.ping_records import PROOF
from trialboot.verification.judge_samples import VerdictInputs

FOLDER: Final = f"{STATE}/verdicts"
_SYSTEM: Final = {
    "kernel": "/proc/sys/kernel/osrelease",
    "build": "/proc/version",
    "command line": "/proc/cmdline",
    "model": "/sys/class/dmi/id/product_name",
    "BIOS": "/sys/class/dmi/id/bios_version",
}


def list_kept_verdicts(host: Host) -> list[KeptVerdict]:
    """Return the verdicts that are kept, the oldest first. Raises `OSError`."""
    try:
        return parse_file_names([file.name for file in host.path(FOLDER).iterdir()])
    except FileNotFoundError:
        return []


def keep_verdict(
    host: Host, config: Config, judgement: Judgement, recording: VerdictInputs
) -> None:
    """Store a verdict unless it repeats the last one. Raises `OSError` and `HostError`."""
    kept, expectations = list_kept_verdicts(host), recording.expectations
    new = choose_file_for_verdict(
        kept,
        judgement.boot,
        judgement.verdict,
        expectations.before,
        is_candidate=expectations.is_candidate,
    )
    if new is None:
        return
    bundle = Bundle(
        judgement=judgement,
        config=config,
        recording=recording,
        system=tuple(_describe_system(host)),
        pings=PROOF.load(host),
    )
    folder = host.path(FOLDER)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    # By way of one name, so that power cuts cannot leave more and more drafts.
    write_durably(folder / "new", pack_bundle(bundle))
    (folder / "new").replace(folder / new.name)
    for old in list_replaced_bundles(kept, new):
        (folder / old.name).unlink(missing_ok=True)
    sync_folder(folder)


def _describe_system(host: Host) -> Iterator[tuple[str, str]]:
    for name, path in _SYSTEM.items():
        with suppress(HostError):
            yield name, host.read_text(path).strip()
    with suppress(HostError):
        release = parse_key_value_lines(host.read_text("/etc/os-release"))
        yield "distribution", release.get("PRETTY_NAME", "").strip('"')
    yield "architecture", host.machine
    yield "Python", sys.version.partition(" ")[0]
