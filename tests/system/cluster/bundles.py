"""Replays the bundles of a node's failed trials outside that node."""

import os
from contextlib import suppress
from pathlib import Path

from tests.system.cluster_node import Node
from trialboot.core.text.pod_quotes import drop_quotes
from trialboot.features.bundle.bundle_file import Bundle, unpack_bundle
from trialboot.features.bundle.kept_verdicts import FOLDER, list_kept_verdicts
from trialboot.features.bundle.replay import replay_bundle, summarize_verdict
from trialboot.host.host import Host

_FILE = "/root/bundle.json.gz"


def replay_last_failure(node: Node, release: str) -> str:
    """Export a bundle as an operator does, and compare its replay with the node's own record.

    Return what the command said. TRIALBOOT_BUNDLES names a folder in which the file is kept.
    """
    code, said = node.ask("report", "--bundle", "--output", _FILE)
    assert code == 0, said
    raw = Host(root=node.place).path(_FILE).read_bytes()
    if folder := os.environ.get("TRIALBOOT_BUNDLES"):
        Path(folder, f"{release}.json.gz").write_bytes(raw)
    bundle = unpack_bundle(raw)
    _assert_same_verdict(bundle, is_exported=True)
    found, story = summarize_verdict(bundle.judgement.verdict), node.state()["story"]
    failure = [one for one in story if one["text"].startswith("failed: ")][-1]
    assert failure["boot"] == bundle.judgement.boot
    assert failure["text"].startswith(f"failed: verdict {found['outcome']}: {found['cause']}")
    return said


def replay_kept_verdicts(node: Node) -> None:
    """Replay all that a node keeps: its failed trials, its other faults and its sound boots."""
    host = Host(root=node.place)
    for kept in list_kept_verdicts(host):
        with suppress(FileNotFoundError):  # the running node has just replaced it
            _assert_same_verdict(unpack_bundle(host.path(f"{FOLDER}/{kept.name}").read_bytes()))


def _assert_same_verdict(bundle: Bundle, *, is_exported: bool = False) -> None:
    replayed, recorded = replay_bundle(bundle), bundle.judgement.verdict
    assert summarize_verdict(replayed) == summarize_verdict(recorded), (replayed, recorded)
    reasons = [replayed.reasons, recorded.reasons]
    if is_exported:  # it has lost the quotes of pods, and with them what told some reasons apart
        reasons = [tuple(dict.fromkeys(map(drop_quotes, each))) for each in reasons]
    assert reasons[0] == reasons[1], (replayed, recorded)
