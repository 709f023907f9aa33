"""Each bundle in recorded/OUTCOME/ must replay to that outcome."""

from pathlib import Path

import pytest

from trialboot.features.bundle.bundle_file import unpack_bundle
from trialboot.features.bundle.replay import replay_bundle, summarize_verdict

FILES = sorted(file for file in Path(__file__).with_name("recorded").rglob("*") if file.is_file())


def test_there_are_recorded_bundles() -> None:
    assert FILES


@pytest.mark.parametrize("file", FILES, ids=[file.name for file in FILES])
def test_bundle_gets_the_verdict_that_its_folder_names(file: Path) -> None:
    bundle = unpack_bundle(file.read_bytes())
    verdict, recorded = replay_bundle(bundle), bundle.judgement.verdict
    assert verdict.outcome == file.parent.name, verdict.reasons
    if recorded.outcome is verdict.outcome:
        assert summarize_verdict(verdict) == summarize_verdict(recorded)
