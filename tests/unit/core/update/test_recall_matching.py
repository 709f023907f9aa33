"""Which parts the words of a recall name."""

import pytest

from trialboot.core.update.recall_matching import matches_recall


@pytest.mark.parametrize(
    ("recall", "part", "matches"),
    [
        ("kernel 6.12.9", "kernel 6.12.9-amd64 #1 SMP", True),
        ("kernel 6.12.9", "kernel 6.12.90-amd64 #1 SMP", False),
        ("firmware ice/ice.pkg", "firmware ice/ice.pkg.zst 12ab", True),
        ("firmware ice/ice.pkg", "firmware updates/ice/ice.pkg.xz 12ab", True),
        ("firmware ice/ice.pkg.zst", "firmware ice/ice.pkg.zst 12ab", True),
        ("firmware ice/*.pkg", "firmware ice/ice.pkg.zst 12ab", True),
        ("firmware ice/ice.pkg 12ab", "firmware ice/ice.pkg 34cd", False),
        ("firmware ice/ice", "firmware ice/ice.pkg 12ab", False),
        ("firmware x20", "firmware x20 12ab", True),
    ],
)
def test_recall_names_a_part_by_its_first_words(recall, part, matches):
    assert matches_recall(recall, part) is matches
