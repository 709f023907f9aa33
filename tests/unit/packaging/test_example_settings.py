"""Tests that no example gives every host a setting that suits only some."""

import re

from tests.unit.packaging.scripts import ROOT

FOLDERS = (ROOT / "packaging/examples", ROOT / "packaging/ansible")


def test_no_example_sets_or_mentions_the_setting_for_networkd() -> None:
    files = (x for top in FOLDERS for x in top.rglob("*") if x.is_file() and x.suffix != ".pyc")
    texts = {path.name: path.read_text() for path in files}
    assert {"install.yml", "upgrade.yml", "cloud-init.yaml"} <= texts.keys()
    assert [
        name for name, text in texts.items() if re.search("networkd|ManageForeign", text)
    ] == []
