"""The links of the manual once its pages are in one folder."""

import pytest

from trialboot.features.install.rules.manual_links import relink_page

INSTALLED = {"why.md", "trialboot.1.md", "README.md", "examples/a.yaml", "b.yaml"}


@pytest.mark.parametrize(
    ("target", "relinked"),
    [
        ("why.md#suspects", "[it](why.md#suspects)"),
        ("docs/operations/why.md", "[it](why.md)"),
        ("../dev/why.md", "[it](why.md)"),
        ("../man/trialboot.1.md#state", "[it](trialboot.1.md#state)"),
        ("../../packaging/examples/a.yaml", "[it](examples/a.yaml)"),
        ("../../packaging/examples/b.yaml", "[it](b.yaml)"),
        ("../adr/README.md", "it (`adr/README.md` in the source)"),
        ("https://example.org/a.md", "[it](https://example.org/a.md)"),
        ("#limits", "[it](#limits)"),
    ],
)
def test_link_leads_to_an_installed_file_or_becomes_text(target, relinked):
    assert relink_page(f"See [it]({target}).", INSTALLED) == f"See {relinked}."
