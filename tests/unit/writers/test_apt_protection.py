"""What apt is told of the known-good: it understands it, and autoremove obeys."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.unit.loaders.host_folder import PowerCutError, power_for
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.writers import apt_protection

FILE = "etc/apt/apt.conf.d/02trialboot-known-good"
RELEASE = "6.12.117+deb12-cloud-amd64"
KERNELS = {"6.1.0-56-amd64": "6.1.192-2", RELEASE: "6.12.117-1", "7.2.13-amd64": "7.2.13-1"}
NEWER = {"7.3.1-amd64": "7.3.1-1", "7.4.1-amd64": "7.4.1-1"}

needs_apt = pytest.mark.skipif(shutil.which("apt-get") is None, reason="apt is not here")


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return host_with_apt(tmp_path)


def host_with_apt(root: Path) -> Host:
    (root / "etc/apt/apt.conf.d").mkdir(parents=True)
    return Host(root=root)


def test_apt_config_protects_only_current_known_good_release(host: Host) -> None:
    apt_protection.protect_kernel_packages(host, RELEASE)
    text = (host.root / FILE).read_text()
    assert '{ "-6[.]12[.]117[+]deb12-cloud-amd64(-(un)?signed)?$"; };' in text
    assert (host.root / FILE).stat().st_mode & 0o777 == 0o644
    apt_protection.protect_kernel_packages(host, "6.1.0-56-amd64")
    assert "6[.]12" not in (host.root / FILE).read_text()


def test_protecting_same_release_again_does_not_rewrite_file(host: Host) -> None:
    apt_protection.protect_kernel_packages(host, RELEASE)
    inode = (host.root / FILE).stat().st_ino
    apt_protection.protect_kernel_packages(host, RELEASE)
    assert (host.root / FILE).stat().st_ino == inode


def test_nothing_is_written_on_host_without_apt(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    apt_protection.protect_kernel_packages(host, RELEASE)
    apt_protection.unprotect_kernel_packages(host)
    assert list(tmp_path.iterdir()) == []


def test_unprotect_removes_file_and_is_idempotent(host: Host) -> None:
    apt_protection.protect_kernel_packages(host, RELEASE)
    for _ in range(2):
        apt_protection.unprotect_kernel_packages(host)
        assert list((host.root / FILE).parent.iterdir()) == []


@pytest.mark.parametrize(
    "release",
    [
        *("", "6.1$", '6.1";};', "6.1 amd64", "6.1\n", "6.1/x", "6.1\\d", "6.1|.*", "6.1*"),
        *("6.1(x)", "6.1{2}", "6.1[0]", "-6.1", ".6", "6.1é", "6.1\0", "a" * 101, "6.1;#"),
    ],
)
def test_release_with_unsafe_characters_is_rejected(host: Host, release: str) -> None:
    apt_protection.protect_kernel_packages(host, RELEASE)
    before = (host.root / FILE).read_bytes()
    with pytest.raises(HostError, match="not a kernel release"):
        apt_protection.protect_kernel_packages(host, release)
    assert (host.root / FILE).read_bytes() == before


def test_unwritable_config_path_raises_host_error(host: Host) -> None:
    (host.root / FILE).mkdir()
    with pytest.raises(HostError, match="02trialboot-known-good"):
        apt_protection.protect_kernel_packages(host, RELEASE)
    with pytest.raises(HostError, match="02trialboot-known-good"):
        apt_protection.unprotect_kernel_packages(host)


@pytest.mark.parametrize("effects", range(5))
def test_power_cut_leaves_old_or_new_apt_config_intact(host: Host, effects: int) -> None:
    apt_protection.protect_kernel_packages(host, "6.1.0-56-amd64")
    old = (host.root / FILE).read_bytes()
    try:
        with power_for(effects, host.root):
            apt_protection.protect_kernel_packages(host, RELEASE)
    except PowerCutError:
        assert (host.root / FILE).read_bytes() == old
    apt_protection.protect_kernel_packages(host, RELEASE)
    assert [path.name for path in (host.root / FILE).parent.iterdir()] == [Path(FILE).name]


# --- with the real apt --------------------------------------------------------------------------


def apt(root: Path, *words: str) -> subprocess.CompletedProcess[str]:
    """Run a tool of apt on a root of its own; its configuration folder is read as at a start."""
    config = root / "apt.conf"
    config.write_text(
        f'Dir "{root}";\nDir::Etc::Parts "{root}/etc/apt/apt.conf.d";\n'
        f'Dir::State::status "{root}/status";\nDebug::NoLocking "1";\n'
        'APT::Architecture "amd64";\nAPT::Architectures { "amd64"; };\n'
    )
    return subprocess.run(
        words,
        env={"APT_CONFIG": str(config), "PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )


def install(root: Path, kernels: dict[str, str]) -> None:
    """Let apt's state have these kernels, all installed for somebody else's sake."""
    install_packages(
        root,
        {
            f"linux-{kind}-{release}": version
            for release, version in kernels.items()
            for kind in ("image", "modules-extra")
        },
    )


def install_packages(root: Path, packages: dict[str, str]) -> None:
    """Let apt's state have these packages, all installed for somebody else's sake."""
    for folder in (
        *("var/lib/apt/lists/partial", "var/cache/apt/archives/partial"),
        *("etc/apt/sources.list.d", "etc/apt/preferences.d"),
    ):
        (root / folder).mkdir(parents=True)
    (root / "etc/apt/sources.list").touch()
    stock = 'APT::VersionedKernelPackages { "linux-.*"; };\n'
    (root / "etc/apt/apt.conf.d/01autoremove").write_text(stock)
    (root / "status").write_text(
        "".join(
            f"Package: {name}\nStatus: install ok installed\nArchitecture: amd64\n"
            f"Version: {version}\nMaintainer: x\nDescription: x\n\n"
            for name, version in packages.items()
        )
    )
    (root / "var/lib/apt/extended_states").write_text(
        "".join(
            f"Package: {name}\nArchitecture: amd64\nAuto-Installed: 1\n\n" for name in packages
        )
    )


def removable(root: Path) -> set[str]:
    done = apt(root, "apt-get", "-s", "autoremove")
    assert (done.returncode, done.stderr) == (0, "")
    lines = (line.split() for line in done.stdout.splitlines())
    return {words[1] for words in lines if words[:1] == ["Remv"]}


@needs_apt
def test_autoremove_keeps_known_good_only_while_protected(host: Host) -> None:
    install(host.root, {**KERNELS, **NEWER})
    doomed = {f"linux-{kind}-{r}" for r in KERNELS for kind in ("image", "modules-extra")}
    assert removable(host.root) == doomed
    apt_protection.protect_kernel_packages(host, RELEASE)
    assert doomed - removable(host.root) == {
        f"linux-image-{RELEASE}",
        f"linux-modules-extra-{RELEASE}",
    }
    apt_protection.unprotect_kernel_packages(host)
    assert removable(host.root) == doomed


NAMES = {
    "linux-image-{}": True,
    "linux-image-{}-unsigned": True,
    "linux-image-unsigned-{}": True,
    "linux-headers-{}": True,
    "proxmox-kernel-{}-signed": True,
    "openafs-modules-{}": True,
    "linux-image-{}-dbg": False,
    "linux-image-1{}": False,
}
"""Names of packages for one release, and whether the known-good has something of them."""


@needs_apt
def test_autoremove_spares_all_package_name_variants_of_protected_release(host: Host) -> None:
    names = {name.format(RELEASE): stays for name, stays in NAMES.items()}
    # Two newer ones, which apt keeps by itself.
    newer = {f"linux-image-{release}": version for release, version in NEWER.items()}
    install_packages(host.root, {**dict.fromkeys(names, "1"), **newer})
    assert removable(host.root) == set(names)
    apt_protection.protect_kernel_packages(host, RELEASE)
    assert removable(host.root) == {name for name, stays in names.items() if not stays}


@needs_apt
def test_autoremove_keeps_packages_owning_files_of_protected_kernel(host: Host) -> None:
    """Their names need not tell which kernel they are for: dpkg knows whose files these are."""
    lists = {
        "vendor-nic+x.1": f"/.\n/lib/modules/{RELEASE}/updates/nic.ko\n",
        "own-kernel:amd64": f"/boot\n/boot/vmlinuz-{RELEASE}\n",
        "merged-usr": f"/usr/lib/modules/{RELEASE}/extra/a.ko\n",
        "other-kernel": f"/lib/modules/{RELEASE}x/a.ko\n/boot/vmlinuz-{RELEASE}x\n",
        "vendor-nicxx1": "/usr/bin/x\n",
        f"linux-image-{RELEASE}": f"/lib/modules/{RELEASE}/kernel/b.ko\n",
    }
    folder = host.root / "var/lib/dpkg/info"
    folder.mkdir(parents=True)
    for name, text in lists.items():
        (folder / f"{name}.list").write_text(text)
    (folder / "No package's name.list").write_text(f"/lib/modules/{RELEASE}/a.ko\n")
    names = [name.partition(":")[0] for name in lists]
    install_packages(host.root, dict.fromkeys(names, "1"))
    apt_protection.protect_kernel_packages(host, RELEASE)
    assert removable(host.root) == {"other-kernel", "vendor-nicxx1"}
    text = (host.root / FILE).read_text()
    assert '{ "^vendor-nic[+]x[.]1$"; };' in text
    assert text.count("linux-image") == 0  # its release is enough


@needs_apt
def test_plus_sign_in_release_is_matched_literally(host: Host) -> None:
    install(host.root, {"6.1+x": "1-1", "6.11x": "1-2", "6a1+x": "1-3", **NEWER})
    apt_protection.protect_kernel_packages(host, "6.1+x")
    left = {"6.1+x", "6.11x", "6a1+x"} - {
        name.removeprefix("linux-image-") for name in removable(host.root)
    }
    assert "6.1+x" in left
    assert "6.11x" not in left


@needs_apt
def test_apt_ignores_temp_file_left_by_power_cut(host: Host) -> None:
    draft = host.root / f"etc/apt/apt.conf.d/.{Path(FILE).name}.draft"
    draft.write_text('APT::NeverAutoRemove { "^half')
    done = apt(host.root, "apt-config", "dump")
    assert (done.returncode, done.stderr) == (0, "")
    assert "half" not in done.stdout


@needs_apt
def test_apt_config_dump_shows_pattern_unchanged(host: Host) -> None:
    apt_protection.protect_kernel_packages(host, RELEASE)
    done = apt(host.root, "apt-config", "dump", "--format", "%f %v%n")
    assert (done.returncode, done.stderr) == (0, "")
    pattern = "-6[.]12[.]117[+]deb12-cloud-amd64(-(un)?signed)?$"
    assert f"APT::NeverAutoRemove:: {pattern}" in done.stdout.splitlines()


@needs_apt
@settings(deadline=None, max_examples=50)
@given(release=st.from_regex(r"[A-Za-z0-9][A-Za-z0-9.+~_-]{0,40}", fullmatch=True))
def test_any_valid_kernel_release_yields_parsable_apt_config(
    tmp_path_factory: pytest.TempPathFactory, release: str
) -> None:
    root = tmp_path_factory.mktemp("root")
    apt_protection.protect_kernel_packages(host_with_apt(root), release)
    done = apt(root, "apt-config", "dump")
    assert (done.returncode, done.stderr) == (0, "")
    assert "APT::NeverAutoRemove::" in done.stdout
