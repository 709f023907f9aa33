"""The wheel has what the packages install beside Python, and puts it where they do."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from trialboot.features.install import install_system_files
from trialboot.features.install.rules.file_destinations import CHECK_FOLDERS, PLACES

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

ROOT = Path(__file__).parents[3]
DOCUMENTS = "usr/local/share/doc/trialboot"
# Folders of a distribution's packages that have a local counterpart.
LOCAL = {
    "lib/systemd/system-shutdown": "usr/lib/systemd/system-shutdown",  # it has none
    "lib/systemd/system": "etc/systemd/system",
    "usr/lib/kernel/install.d": "etc/kernel/install.d",
    "usr/lib/tmpfiles.d": "etc/tmpfiles.d",
    "usr/share/bash-completion": "usr/local/share/bash-completion",
    "usr/share/fish": "usr/local/share/fish",
    "usr/share/zsh/vendor-completions": "usr/local/share/zsh/site-functions",  # Debian's name
    "usr/share/dbus-1/system.d": "etc/dbus-1/system.d",
    "usr/share/initramfs-tools": "etc/initramfs-tools",
    "usr/share/trialboot": "etc/trialboot",  # postinst copies it there
}
DNF_PLUGINS = "usr/lib/python3.12/site-packages/dnf-plugins"
# Files of a package that no wheel brings, each with its reason.
NOT_IN_THE_WHEEL = {
    "packaging/rpm/set-up-python": "the wheel is installed into an existing environment",
}


def files_of(word: str) -> Iterator[tuple[str, str]]:
    """Give the files that a word of debian/ stands for, and where below the folder they go."""
    for path in ROOT.glob(word):
        inside = path.rglob("*") if path.is_dir() else [path]
        for file in inside:
            if file.is_file() and "__pycache__" not in file.parts:
                yield str(file.relative_to(ROOT)), str(file.relative_to(path.parent))


def by_debian() -> Iterator[tuple[str, str]]:
    """Give each file that the .deb installs, with the path that it has without a package."""
    for line in (ROOT / "debian/trialboot.install").read_text().splitlines():
        word, folder = line.split()
        place = next((place for place in LOCAL if folder.startswith(place)), "")
        local = LOCAL[place] + folder.removeprefix(place) if place else folder
        yield from ((source, f"{local}/{below}") for source, below in files_of(word))
    for name in ("docs", "examples"):
        for word in (ROOT / f"debian/trialboot.{name}").read_text().split():
            yield from ((source, f"{DOCUMENTS}/{below}") for source, below in files_of(word))


def by_rpm() -> set[str]:
    """Give the files of the checkout that the spec installs."""
    text = (ROOT / "packaging/rpm/trialboot.spec").read_text()
    section = text.partition("\n%install\n")[2].partition("\n%files\n")[0]
    words = re.findall(r"(?<=\s)(?:packaging|systemd)/[\w./*-]+", section)
    return {source for word in words for source, _ in files_of(word)}


@pytest.fixture
def by_wheel(tmp_path: Path) -> set[tuple[str, str]]:
    """Each file with its path on a host that has all package managers."""
    for place in PLACES:
        if place.needs:
            (tmp_path / place.needs[1:]).mkdir(parents=True, exist_ok=True)
    (tmp_path / DNF_PLUGINS).mkdir(parents=True)
    host = folder_host(tmp_path, run=lambda *_, **__: "5.3.0")
    return {
        (str(path.relative_to(ROOT)), target[1:])
        for place in install_system_files._iter_install_locations_for_host(host)
        for path, target in install_system_files._iter_source_and_target_paths(host, ROOT, place)
    }


def test_wheel_installs_every_deb_file_at_matching_path(by_wheel: set[tuple[str, str]]) -> None:
    missing = {(source, path) for source, path in by_debian() if source not in NOT_IN_THE_WHEEL}
    assert missing
    assert sorted(missing - by_wheel) == []


def test_each_file_of_the_rpm_is_in_the_wheel(by_wheel: set[tuple[str, str]]) -> None:
    wanted = by_rpm() - NOT_IN_THE_WHEEL.keys()
    assert wanted
    assert sorted(wanted - {source for source, _ in by_wheel}) == []


def test_wheel_installs_only_packaged_files_and_removal_script(
    by_wheel: set[tuple[str, str]],
) -> None:
    packaged = {source for source, _ in by_debian()} | by_rpm()
    ours = {"packaging/node/local/remove-local-files"}
    assert {source for source, _ in by_wheel} - packaged == ours


def test_pyproject_bundles_exactly_the_system_files_that_wheel_installs(
    by_wheel: set[tuple[str, str]],
) -> None:
    with (ROOT / "pyproject.toml").open("rb") as file:
        wheel = tomllib.load(file)["tool"]["hatch"]["build"]["targets"]["wheel"]
    included = wheel["force-include"]
    assert {source: f"trialboot/system_files/{source}" for source in included} == included
    sources = {source for source, _ in by_wheel}
    built = {source for word in included for source, _ in files_of(word)}
    assert sorted(sources - built) == []
    assert sorted(path for path in built - sources if "__pycache__" not in path) == []


def test_installed_manual_has_no_dead_link(tmp_path: Path) -> None:
    environment = install_system_files.PythonEnvironment(
        files=ROOT, python="p", base="p", build="b"
    )
    files = install_system_files.collect_files_to_install(folder_host(tmp_path), environment)
    pages = "".join(content.decode() for path, content in files.items() if path.endswith(".md"))
    targets = set(re.findall(r"\]\(([^:#)]+)[#)]", pages))
    assert {"support-matrix.md", "trialboot.1.md", "SECURITY.md"} < targets
    assert {each for each in targets if f"/{DOCUMENTS}/{each}" not in files} == set()


def test_deb_omits_duplicate_system_files_directory() -> None:
    lines = (ROOT / "debian/trialboot.pyremove").read_text().splitlines()
    assert [line for line in lines if not line.startswith("#")] == ["trialboot/system_files"]


def test_file_is_executable_exactly_when_it_has_shebang(by_wheel: set[tuple[str, str]]) -> None:
    for source, _ in by_wheel:
        is_run = (ROOT / source).read_bytes().startswith(b"#!")
        assert bool((ROOT / source).stat().st_mode & 0o100) == is_run, source


def test_deb_creates_folders_for_custom_checks() -> None:
    dirs = (ROOT / "debian/trialboot.dirs").read_text().split()
    assert sorted(f"/{folder}" for folder in dirs) == sorted(CHECK_FOLDERS)
