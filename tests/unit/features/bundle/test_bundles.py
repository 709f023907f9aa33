"""A bundle, from the verify worker through `report --bundle` to `replay` on another machine."""

import gzip
import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.changed import BAD_FILE
from tests.unit.core.checks.cluster_views import view
from tests.unit.core.planted import PLANTED, SECRET
from tests.unit.core.trial.samples import GOOD
from tests.unit.verification.simulated_node import (
    APP,
    DEAD_UPLINK,
    K3S,
    PROXY,
    WELL,
    Moment,
    learned,
)
from trialboot.cli.replay import replay_command
from trialboot.cli.report import report_command
from trialboot.cluster.parse_node_and_pods import parse_node
from trialboot.config import parse_config
from trialboot.core.baseline.baseline import BaselineAmendments
from trialboot.core.checks.network.pings import PingGroup, baseline_names_of_ping_groups
from trialboot.core.errors import ConfigError, HostError
from trialboot.features.bundle.bundle_file import MAX_UNPACKED_BYTES, pack_bundle, unpack_bundle
from trialboot.features.bundle.kept_verdicts import FOLDER
from trialboot.features.bundle.replay import replay_bundle
from trialboot.host.host import Host
from trialboot.verification.judge_samples import deduplicate_sample_in_memory

WITH_GPUS = Moment(replace(K3S, cluster=view(PROXY, APP, gpus=8)))
Output = pytest.CaptureFixture[str]


def export(root: Path, bad: Moment, good: Moment = WELL, *, armed: bool = True) -> bytes:
    """Fail a changed boot, go back, and return the bundle."""
    node = learned(root, good, armed=armed)
    node.boot()
    node.verify(bad)
    node.boot(GOOD)
    assert node.verify(good).outcome == "sound"
    assert report_command(node.host, bundle=True, output="/b.gz") == 0
    return (root / "b.gz").read_bytes()


@pytest.fixture(scope="module")
def lost_gpus(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    return export(tmp_path_factory.mktemp("node"), WELL, WITH_GPUS)


def replay(laptop: Path, raw: bytes, **options: Any) -> int:
    """Replay on a machine that has nothing else, and fails if it is asked for anything."""
    (laptop / "b.gz").write_bytes(raw)
    return replay_command(Host(root=laptop), bundle="/b.gz", **options)


@pytest.mark.parametrize("armed", [True, False])
def test_boot_that_failed_is_replayed_after_the_rollback(
    tmp_path: Path, capsys: Output, *, armed: bool
) -> None:
    raw = export(tmp_path / "node", replace(DEAD_UPLINK, kernel_errors=BAD_FILE), armed=armed)
    said = " ".join(capsys.readouterr().out.split())
    for part in ("baseline", "settings", "samples", "kernel log 1 error", "boot menu", "versions"):
        assert part in said
    assert replay(tmp_path, raw, as_json=True) == 1
    answer = json.loads(capsys.readouterr().out)
    assert (answer["same"], answer["cause"]) == (True, f"the kernel reports: {BAD_FILE}")


def test_other_baseline_file_gives_another_verdict(
    tmp_path: Path, lost_gpus: bytes, capsys: Output
) -> None:
    write(tmp_path, "/c.toml", 'ignore = ["resource: nvidia.com/gpu: 8"]')
    assert replay(tmp_path, lost_gpus, contract="/c.toml", verbose=True) == 0
    assert "another verdict" in capsys.readouterr().out
    with pytest.raises(ConfigError, match=r"c\.toml"):
        replay(tmp_path, lost_gpus, config="/c.toml")


@pytest.mark.parametrize(
    ("setting", "outcome", "reason"),
    [
        ("verify.deadline_seconds = 900", "unsure", "the samples end before a verdict"),
        ("node.enabled = false", "sound", "passed"),
        ('node.enabled = false\nverify.units = ["x"]', "unsure", "nothing on x.service"),
    ],
)
def test_other_settings_claim_no_more_than_was_recorded(
    lost_gpus: bytes, setting: str, outcome: str, reason: str
) -> None:
    verdict = replay_bundle(unpack_bundle(lost_gpus), parse_config(setting))
    assert verdict.outcome == outcome
    assert reason in verdict.reasons[0]


def test_pings_can_be_ignored_afterwards(tmp_path: Path) -> None:
    bundle = unpack_bundle(export(tmp_path, Moment(silent=(PingGroup.DNS,))))
    ignoring = BaselineAmendments(ignore=tuple(baseline_names_of_ping_groups(PingGroup.DNS)))
    assert replay_bundle(bundle).outcome == "worse"
    assert replay_bundle(bundle, amendments=ignoring).outcome == "sound"


def test_operators_checks_that_never_ran_do_not_pass(tmp_path: Path) -> None:
    bundle = unpack_bundle(export(tmp_path, DEAD_UPLINK))
    verdict = replay_bundle(bundle, amendments=BaselineAmendments(ignore=("*eth0*",)))
    (untried,) = (why for why in verdict.reasons if "it never ran" in why)
    assert untried.startswith("not tried: operator")


def test_pings_that_were_never_sent_do_not_pass(tmp_path: Path) -> None:
    """Releases up to 0.8.0 sent no pings while another check failed."""
    bundle = unpack_bundle(export(tmp_path, DEAD_UPLINK))
    readings = tuple(replace(each, slow=()) for each in bundle.recording.readings)
    bundle = replace(bundle, recording=replace(bundle.recording, readings=readings))
    verdict = replay_bundle(bundle, amendments=BaselineAmendments(ignore=("*eth0*",)))
    assert any(why.startswith("not tried: proof: it never ran") for why in verdict.reasons)


def edited(**keys: object) -> Callable[[bytes], bytes]:
    return lambda raw: json.dumps(json.loads(gzip.decompress(raw)) | keys).encode()


@pytest.mark.parametrize(
    ("damage", "error"),
    [
        (lambda raw: raw[:-20], "damaged"),
        (lambda raw: raw[:99] + bytes(9) + raw[108:], "damaged"),
        (lambda _: b"", "damaged"),
        (lambda _: b"<html>", "no bundle"),
        (lambda _: b"{}", "no format number"),
        (lambda _: b"[" * 99_999, "damaged"),
        (lambda _: gzip.compress(bytes(MAX_UNPACKED_BYTES + 1)), "larger than any"),
        (lambda _: bytes(MAX_UNPACKED_BYTES + 1), "too large"),
        (lambda _: b"[]," * (2 << 20), "larger than any"),
        (edited(samples=[[]] * 999), "larger than any"),
        (edited(samples=[]), "no samples"),
        (edited(config=1), r"bundle\.config"),
        (edited(trialboot_bundle=2, version="9.0"), r"newer: replay it with trialboot 9\.0"),
        (edited(more=1, version="9.0"), r"replay it with trialboot 9\.0"),
    ],
)
def test_bad_file_gets_a_clear_error(
    tmp_path: Path, lost_gpus: bytes, damage: Callable[[bytes], bytes], error: str
) -> None:
    with pytest.raises(HostError, match=error):
        replay(tmp_path, damage(lost_gpus))


def test_bundle_that_could_not_be_read_is_not_written(lost_gpus: bytes) -> None:
    with pytest.raises(HostError, match="too large"):
        pack_bundle(replace(unpack_bundle(lost_gpus), menu=("x" * MAX_UNPACKED_BYTES,)))


def test_verdict_counts_although_it_cannot_be_kept(tmp_path: Path, capsys: Output) -> None:
    write(tmp_path, FOLDER, "a file in the way")
    learned(tmp_path)
    assert "this verdict is not kept" in capsys.readouterr().err


def test_report_says_which_verdicts_there_are(tmp_path: Path) -> None:
    with pytest.raises(HostError, match="no verdict is kept yet"):
        report_command(folder_host(tmp_path), bundle=True)
    with pytest.raises(HostError, match=r"kept: \S+ \(sound\)"):
        report_command(learned(tmp_path).host, bundle=True, boot="other")


def test_no_secret_is_in_a_bundle_or_in_a_public_record(tmp_path: Path, capsys: Output) -> None:
    node = learned(tmp_path)
    node.boot()
    write(tmp_path, "/proc/cmdline", " ".join(PLANTED))
    not_ready = {"type": "Ready", "message": " ".join(PLANTED)}
    unready = parse_node({"status": {"conditions": [not_ready]}}, "")
    node.verify(Moment(replace(K3S, cluster=unready), kernel_errors="\n".join(PLANTED)))
    report_command(node.host, bundle=True, output="/b.gz")
    replay_command(node.host, bundle="/b.gz", verbose=True)
    said = capsys.readouterr().out
    public = [
        x.read_text() for x in (tmp_path / "run/trialboot").iterdir() if x.stat().st_mode & 4
    ]
    assert SECRET[:4] not in "".join(public)
    for text in (gzip.decompress((tmp_path / "b.gz").read_bytes()).decode(), said):
        assert "***" in text
        assert SECRET[:4] not in text
    assert "the same verdict" in said


def test_readings_share_their_equal_parts(lost_gpus: bytes) -> None:
    old, new = (unpack_bundle(lost_gpus).recording.readings[place] for place in (0, -1))
    shared = deduplicate_sample_in_memory(new, old)
    assert shared == new
    assert shared.seen.network is old.seen.network


def test_samples_that_differ_are_unpacked_as_they_were(tmp_path: Path, lost_gpus: bytes) -> None:
    one, other = unpack_bundle(lost_gpus), unpack_bundle(export(tmp_path, DEAD_UPLINK))
    first = one.recording.readings[0]
    young = replace(first, seen=replace(first.seen, young=frozenset("ab"), cluster=None))
    readings = (first, *other.recording.readings, young, first)
    mixed = replace(one, recording=replace(one.recording, readings=readings))
    assert unpack_bundle(pack_bundle(mixed)) == mixed
