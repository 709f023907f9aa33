"""A release: its files, its apt repository, its source archive, and the workflow for a tag."""

import os
import re
import shutil
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

from tests.system import ansible, roots
from tests.system.conftest import OLDER
from tests.system.made_once import made_once
from tests.system.packages import Installed, apt
from tests.system.release import PACKAGING, make_key, make_repository
from tests.vm import command
from tests.vm.node import REPOSITORY
from trialboot import __version__

DEB = f"trialboot_{__version__}_all.deb"
SOURCE = f"trialboot-{__version__}"
PLAYS = f"trialboot-ansible-{__version__}.tar.gz"
FILES = {
    *(DEB, f"{SOURCE}-1.noarch.rpm", f"{SOURCE}.tar.gz", f"{SOURCE}.tgz", "kubectl-trialboot"),
    *("fleet.yaml", PLAYS),
    *("kured-values.yaml", "install.yml", "upgrade.yml", "cloud-init.yaml"),
    *("SHA256SUMS", "SHA256SUMS.asc"),
    *("InRelease", "Packages", "Packages.gz", "trialboot.asc"),
}
# Each command in a root has a network of its own, with only a loopback.
SERVED = """
python3 -m http.server --bind 127.0.0.1 --directory /srv/release 8000 >/dev/null 2>&1 &
until ss -Htln | grep -q :8000; do sleep 0.1; done
apt-get -q update --error-on=any && "$@"
"""


@pytest.fixture(scope="module")
def key(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_key(tmp_path_factory.mktemp("key") / "secret.asc")


@pytest.fixture(scope="module")
def release(key: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("release") / "dist"
    command.output(PACKAGING / "build-release", folder, key, timeout=900)
    return folder


def contents(folder: Path) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in folder.iterdir() if file.is_file()}


def unpack(archive: Path, into: Path) -> None:
    command.output("tar", "--extract", "--file", archive, "--directory", into)


def test_release_contains_all_files_with_signed_checksums(release: Path, tmp_path: Path) -> None:
    assert contents(release).keys() == FILES
    said = command.output("env", "--chdir", release, "sha256sum", "--check", "SHA256SUMS")
    assert set(re.findall(r"(\S+): OK", said)) == FILES - {"SHA256SUMS", "SHA256SUMS.asc"}
    public = tmp_path / "public.gpg"
    gpg = ("gpg", "--homedir", tmp_path)
    command.output(*gpg, "--output", public, "--dearmor", release / "trialboot.asc")
    command.output("gpgv", "--keyring", public, release / "SHA256SUMS.asc", release / "SHA256SUMS")
    assert b"PRIVATE" not in (release / "trialboot.asc").read_bytes()
    assert __version__ in command.output(release / "kubectl-trialboot", "--version")
    with tarfile.open(release / f"{SOURCE}.tgz") as chart:
        assert all(member.isfile() for member in chart), "links are replaced by their files"
        assert {"trialboot/Chart.yaml", "trialboot/files/fleet.yaml"} <= set(chart.getnames())


def test_plays_run_in_the_release_and_from_their_archive(release: Path, tmp_path: Path) -> None:
    unpack(release / PLAYS, tmp_path)
    for folder in (release, tmp_path):
        plays = (folder / "install.yml", folder / "upgrade.yml")
        done = ansible.run(tmp_path, "ansible-playbook", "--syntax-check", *plays)
        assert done.returncode == 0, done.stdout + done.stderr


def test_apt_installs_and_upgrades_from_the_repository(
    fresh: Installed, release: Path, key: Path
) -> None:
    served = fresh.place / "srv/release"
    make_repository(served, fresh.place / OLDER[1:], key)
    page = (REPOSITORY / "docs/operations/platforms.md").read_text()
    (source,) = re.findall(r'echo "(deb \[signed-by.*)" >', page)
    line = source.replace("$URL", "http://127.0.0.1:8000")
    fresh.write("/etc/apt/sources.list.d/trialboot.list", f"{line}\n")
    fresh.write("/etc/apt/keyrings/trialboot.asc", (release / "trialboot.asc").read_text())
    fresh.run("sh", "-c", SERVED, "sh", *apt("install", "trialboot"))
    assert fresh.state("trialboot") == "installed 0.0.9"

    shutil.rmtree(served)
    make_repository(served, release / DEB, make_key(fresh.place / "srv/other.asc"))
    os.utime(served / "InRelease", (2e9, 2e9))  # or the server may answer «not modified»
    code, said = fresh.try_run("sh", "-c", SERVED, "sh", *apt("upgrade"))
    assert code != 0
    assert "NO_PUBKEY" in said

    shutil.rmtree(served)
    shutil.copytree(release, served)
    os.utime(served / "InRelease", (2e9, 2e9))
    fresh.run("sh", "-c", SERVED, "sh", *apt("upgrade"))
    assert fresh.state("trialboot") == f"installed {__version__}"


@pytest.mark.parametrize(
    "fault", ["passphrase", "expired", "exactly one secret", "not an OpenPGP"]
)
def test_unusable_signing_key_is_rejected(
    package: Path, key: Path, tmp_path: Path, fault: str
) -> None:
    file = tmp_path / "key.asc"
    if fault == "passphrase":
        make_key(file, passphrase="words")  # noqa: S106  of a key that this test makes
    elif fault == "expired":
        make_key(file, "--faked-system-time=1700000000", life="1y")
    elif "secret" in fault:
        file = make_repository(tmp_path / "good", package, key) / "trialboot.asc"
    else:
        file.touch()
    shutil.copy(package, tmp_path)
    script = ("env", "SOURCE_DATE_EPOCH=1700000000", str(PACKAGING / "build-apt-repository"))
    code, said = roots.said_by((*script, str(tmp_path), str(file)), timeout=60)
    assert code == 1
    assert fault in said.splitlines()[-1]


@pytest.mark.long
def test_release_is_reproducible_from_source_archive(
    release: Path, key: Path, tmp_path: Path
) -> None:
    unpack(release / f"{SOURCE}.tar.gz", tmp_path)
    other = ("env", "TZ=Asia/Tokyo", "LC_ALL=C", "sh", "-c", 'umask 077; exec "$@"', "sh")
    command.output(*other, "make", "-C", tmp_path / SOURCE, "dist", f"KEY={key}", timeout=900)
    first, second = contents(release), contents(tmp_path / SOURCE / "build/dist")
    assert [name for name in sorted(FILES) if first[name] != second[name]] == []


@pytest.mark.long
def test_make_deb_needs_only_the_build_dependencies(release: Path, tmp_path: Path) -> None:
    control = (REPOSITORY / "debian/control").read_text()
    field = control.partition("Build-Depends:\n")[2].partition("Standards-Version")[0]
    virtual = {"debhelper-compat": "debhelper", "dh-sequence-python3": "dh-python"}
    needed = [
        virtual.get(line.split()[0].rstrip(","), line.strip(" ,")) for line in field.splitlines()
    ]
    with roots.copy(roots.root("bookworm", ("build-essential", *needed)), tmp_path) as place:
        assert not (place / "usr/bin/git").exists()
        unpack(release / f"{SOURCE}.tar.gz", place / "srv")
        roots.chroot_run(place, ("make", "-C", f"/srv/{SOURCE}", "deb"), timeout=600)
        assert (place / "srv" / SOURCE / "build" / DEB).read_bytes() == (
            release / DEB
        ).read_bytes()


@pytest.mark.long
def test_source_builds_with_python_3_10(release: Path, tmp_path: Path) -> None:
    """The wheel is the only step of `make deb` that runs Python."""
    pyenv = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv"))
    found = [*pyenv.glob("versions/3.10.*/bin/python"), *Path("/usr/bin").glob("python3.10")]
    if not found:
        pytest.skip("there is no Python 3.10 here")
    pip = (sys.executable, "-m", "pip", "--python", found[0], "install", "--quiet")
    command.output(*pip, "--target", tmp_path / "tools", "hatchling==0.15.0", timeout=300)
    unpack(release / f"{SOURCE}.tar.gz", tmp_path)
    python = ("env", "--chdir", tmp_path / SOURCE, f"PYTHONPATH={tmp_path}/tools", found[0])
    command.output(*python, "-c", "from hatchling.build import build_wheel as b; b('wheel')")
    (wheel,) = (tmp_path / SOURCE / "wheel").iterdir()
    with zipfile.ZipFile(wheel) as built:
        names = built.namelist()
        (entry_points,) = (built.read(name) for name in names if name.endswith("entry_points.txt"))
    modules = (REPOSITORY / "agent").rglob("*.py")
    assert {str(path.relative_to(REPOSITORY / "agent")) for path in modules} <= set(names)
    assert b"trialbootd" in entry_points
    command.output(*python, "-m", "compileall", "-q", "agent")


@pytest.mark.long
def test_actionlint_accepts_the_workflow() -> None:
    if shutil.which("micromamba") is None:
        pytest.skip("no actionlint: micromamba, which would fetch it, is not installed")

    def fetch(into: Path) -> None:
        places = ("--prefix", into / "tool", "--root-prefix", into / "packages")
        create = ("micromamba", "create", "--yes", "--channel", "conda-forge")
        command.output(*create, *places, "actionlint", timeout=600)

    actionlint = made_once("actionlint-1", fetch) / "tool/bin/actionlint"
    assert command.output(actionlint, PACKAGING / "release-workflow.yml") == ""
