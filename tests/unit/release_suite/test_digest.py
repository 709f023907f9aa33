"""A package's digest changes with all that it does, and with none of its documents."""

import pytest

from tests.release_suite.digest import package_digest
from tests.unit.release_suite.toy_package import build


@pytest.mark.parametrize(
    ("name", "counts"),
    [
        ("usr/share/doc/trialboot/tasks/pause.md", False),
        ("usr/share/doc/trialboot/changelog.gz", False),
        ("usr/share/man/man1/trialboot.1.gz", False),
        ("usr/lib/python3/dist-packages/trialboot-1.dist-info/METADATA", False),
        ("DEBIAN/md5sums", False),
        ("DEBIAN/postinst", True),
        ("usr/lib/python3/dist-packages/trialboot/config.py", True),
        ("usr/share/doc/trialboot/trialboot.rules.yml", True),
        ("usr/share/doc/trialboot/examples/reboot/script", True),
    ],
)
def test_new_or_changed_file_counts_unless_it_is_a_document(tmp_path, name, counts):
    builds: list[dict[str, str]] = [{}, {name: "old"}, {name: "newer"}]
    digests = {package_digest(build(tmp_path, files)) for files in builds}
    assert len(digests) == (3 if counts else 1)


def test_mode_of_a_file_counts(tmp_path):
    before = package_digest(build(tmp_path, {"hook": ""}))
    (tmp_path / "tree/hook").chmod(0o700)
    assert package_digest(build(tmp_path, {})) != before
