"""The source packages in dpkg's database."""

from trialboot.readers.packages import parse_dpkg_status


def test_source_has_its_own_version_only_if_dpkg_names_one() -> None:
    sources = (b"", b"Source: systemd\n", b"Source: util-linux (2.38-5)\n")
    status = b"\n".join(b"Package: a\nStatus: install ok installed\n" + x for x in sources)
    assert [(x.source, x.source_version) for x in parse_dpkg_status(status)[0]] == [
        ("", ""),
        ("systemd", ""),
        ("util-linux", "2.38-5"),
    ]
