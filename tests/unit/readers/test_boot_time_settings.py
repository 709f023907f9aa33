"""Settings that files make at the next boot: order, precedence, and hidden files."""

import hashlib
import os
from pathlib import Path

import pytest

from tests.fakes.folder import write
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.modules_and_devices import BootTimeSetting
from trialboot.host.host import Host
from trialboot.readers.boot_time_settings import (
    parse_modprobe_conf,
    parse_modules_load_conf,
    parse_sysctl_conf,
    read_boot_time_settings,
)


def host(root: Path, files: dict[str, str]) -> Host:
    for path, content in files.items():
        write(root, path, content)
    return Host(root=root)


def values(
    found: tuple[BootTimeSetting, ...] | Unknown, *kinds: str
) -> list[tuple[str, str, str]]:
    return [(row.subject, row.value, row.source) for row in found if row.kind in kinds]


def test_host_without_config_files_yields_no_settings(tmp_path: Path) -> None:
    assert read_boot_time_settings(Host(root=tmp_path)) == ()


@pytest.mark.parametrize(
    ("text", "rows"),
    [
        ("net.ipv4.ip_forward=1", (("net.ipv4.ip_forward", "1"),)),
        (" net/ipv4/ip_forward = 1 ", (("net.ipv4.ip_forward", "1"),)),
        ("net/ipv4/conf/eth0.7/rp_filter=2", (("net.ipv4.conf.eth0/7.rp_filter", "2"),)),
        ("net.ipv4.conf.eth0/7.rp_filter=2", (("net.ipv4.conf.eth0/7.rp_filter", "2"),)),
        ("/net/core/somaxconn=1", (("net.core.somaxconn", "1"),)),
        (
            "net.ipv4.tcp_rmem = 4096\t131072  6291456",
            (("net.ipv4.tcp_rmem", "4096 131072 6291456"),),
        ),
        ("-kernel.x = 1", (("kernel.x", "1"),)),
        ("-net.ipv4.conf.lo.rp_filter", (("net.ipv4.conf.lo.rp_filter", ""),)),
        ("net.ipv4.conf.*.rp_filter=1", (("net.ipv4.conf.*.rp_filter", "1"),)),
        ("kernel.core_pattern=|/bin/x -a=%p", (("kernel.core_pattern", "|/bin/x -a=%p"),)),
        ("a.b=1\na.b=2", (("a.b", "1"), ("a.b", "2"))),
        ("# a.b=1\n; a.b=1\n\nno assignment\n=1\n-\n", ()),
    ],
)
def test_sysctl_lines_are_parsed_with_systemd_syntax(
    text: str, rows: tuple[tuple[str, str], ...]
) -> None:
    assert parse_sysctl_conf(text) == rows


def test_alphabetically_last_sysctl_file_wins_across_folders(tmp_path: Path) -> None:
    files = {
        "etc/sysctl.d/10-a.conf": "net.ipv4.ip_forward=0\nkernel.panic=10\n",
        "usr/lib/sysctl.d/90-b.conf": "net.ipv4.ip_forward=1\n",
    }
    assert values(read_boot_time_settings(host(tmp_path, files)), "sysctl") == [
        ("kernel.panic", "10", "/etc/sysctl.d/10-a.conf"),
        ("net.ipv4.ip_forward", "1", "/usr/lib/sysctl.d/90-b.conf"),
    ]


@pytest.mark.parametrize(
    ("folders", "winner"),
    [
        (("etc", "usr/local/lib", "usr/lib"), "etc"),
        (("usr/local/lib", "usr/lib", "lib"), "usr/local/lib"),
        (("usr/lib", "lib"), "usr/lib"),
        (("lib",), "lib"),
    ],
)
def test_same_named_sysctl_files_follow_folder_precedence(
    tmp_path: Path, folders: tuple[str, ...], winner: str
) -> None:
    files = {
        f"{folder}/sysctl.d/50-a.conf": f"a.b={folder}\na.{folder[:3]}=1\n" for folder in folders
    }
    found = values(read_boot_time_settings(host(tmp_path, files)), "sysctl")
    assert (len(found), found[0]) == (2, ("a.b", winner, f"/{winner}/sysctl.d/50-a.conf"))


def test_files_in_run_neither_set_nor_mask_anything_for_next_boot(tmp_path: Path) -> None:
    files = {
        "usr/lib/sysctl.d/50-a.conf": "a.b=1\n",
        "run/sysctl.d/50-a.conf": "a.b=2\na.c=2\n",
        "run/modprobe.d/a.conf": "blacklist vxlan\n",
        "run/modules-load.d/a.conf": "overlay\n",
    }
    assert read_boot_time_settings(host(tmp_path, files)) == (
        BootTimeSetting(
            kind="sysctl", subject="a.b", value="1", source="/usr/lib/sysctl.d/50-a.conf"
        ),
    )


def test_vendor_file_is_masked_by_dev_null_link_dangling_link_or_empty_file(
    tmp_path: Path,
) -> None:
    made = host(tmp_path, {f"usr/lib/sysctl.d/{name}.conf": "a.b=1\n" for name in "xyz"})
    (tmp_path / "etc/sysctl.d").mkdir(parents=True)
    (tmp_path / "etc/sysctl.d/x.conf").symlink_to("/dev/null")
    (tmp_path / "etc/sysctl.d/y.conf").symlink_to("gone")
    (tmp_path / "etc/sysctl.d/z.conf").touch()
    assert values(read_boot_time_settings(made), "sysctl") == []


def test_only_non_hidden_conf_files_in_sysctl_d_are_read(tmp_path: Path) -> None:
    files = {
        "etc/sysctl.conf": "a.b=1\n",
        "etc/sysctl.d/a.conf.dpkg-old": "a.b=1\n",
        "etc/sysctl.d/.a.conf": "a.b=1\n",
        "etc/sysctl.d/README": "a.b=1\n",
    }
    made = host(tmp_path, files)
    assert values(read_boot_time_settings(made), "sysctl") == []
    (tmp_path / "etc/sysctl.d/99-sysctl.conf").symlink_to("../sysctl.conf")
    assert values(read_boot_time_settings(made), "sysctl") == [
        ("a.b", "1", "/etc/sysctl.d/99-sysctl.conf")
    ]


@pytest.mark.parametrize(
    ("text", "rules"),
    [
        ("blacklist snd-hda", (("blacklist", "snd_hda", ""),)),
        ("install usb-storage /bin/false", (("install", "usb_storage", "/bin/false"),)),
        ("install dccp /usr/bin/true", (("install", "dccp", "/usr/bin/true"),)),
        ("install a /sbin/modprobe --ignore-install a; true", ()),
        ("install a /sbin/modprobe --ignore-install a; /bin/true", ()),
        ("install a", ()),
        ("options kvm nested=1 x=2", (("options", "kvm", "nested=1 x=2"),)),
        ("options kvm nested=1 \\\n  x=2", (("options", "kvm", "nested=1 x=2"),)),
        ("alias a b\nremove a b\nsoftdep a pre: b\n# blacklist c\nblacklist\n\n", ()),
    ],
)
def test_modprobe_blacklist_install_and_options_lines_are_parsed(
    text: str, rules: tuple[tuple[str, str, str], ...]
) -> None:
    assert parse_modprobe_conf(text) == rules


def test_modprobe_rules_are_merged_across_files(tmp_path: Path) -> None:
    files = {
        "etc/modprobe.d/a.conf": "install dccp /bin/false\noptions kvm nested=1\nblacklist b\n",
        "lib/modprobe.d/z.conf": "blacklist dccp\noptions kvm x=2\n",
    }
    assert values(
        read_boot_time_settings(host(tmp_path, files)), "blacklist", "modprobe option"
    ) == [
        ("b", "blacklist", "/etc/modprobe.d/a.conf"),
        ("dccp", "install /bin/false", "/etc/modprobe.d/a.conf"),
        ("kvm", "nested=1 x=2", "/lib/modprobe.d/z.conf"),
    ]


def test_modules_load_d_entries_are_listed(tmp_path: Path) -> None:
    assert parse_modules_load_conf("# a\n; b\nbr-netfilter \n\noverlay\n") == (
        ("br_netfilter", "load"),
        ("overlay", "load"),
    )
    files = {"etc/modules-load.d/k8s.conf": "overlay\n", "usr/lib/modules-load.d/a.conf": "b\n"}
    assert values(read_boot_time_settings(host(tmp_path, files)), "load at boot") == [
        ("b", "load", "/usr/lib/modules-load.d/a.conf"),
        ("overlay", "load", "/etc/modules-load.d/k8s.conf"),
    ]


def test_boot_and_network_config_files_are_hashed_recursively(tmp_path: Path) -> None:
    paths = [
        "/etc/NetworkManager/NetworkManager.conf",
        "/etc/NetworkManager/system-connections/eth0.nmconnection",
        "/etc/cni/net.d/10-a.conflist",
        "/etc/crypttab",
        "/etc/default/grub",
        "/etc/dracut.conf.d/a.conf",
        "/etc/firewalld/zones/public.xml",
        "/etc/fstab",
        "/etc/initramfs-tools/conf.d/resume",
        "/etc/initramfs-tools/initramfs.conf",
        "/etc/modprobe.d/a.conf",
        "/etc/netplan/50-cloud-init.yaml",
        "/etc/network/interfaces",
        "/etc/network/interfaces.d/eth0",
        "/etc/sysconfig/network-scripts/ifcfg-eth0",
        "/etc/systemd/network/10-eth0.network",
        "/etc/systemd/network/10-eth0.network.d/a.conf",
    ]
    made = host(tmp_path, {path[1:]: path for path in paths} | {"etc/default/cron": ""})
    assert values(read_boot_time_settings(made), "file") == [
        (path, hashlib.sha256(path.encode()).hexdigest(), "") for path in paths
    ]


def test_hashing_follows_symlinks_and_skips_fifos_and_dangling_links(tmp_path: Path) -> None:
    made = host(tmp_path, {"etc/other": "x"})
    folder = tmp_path / "etc/netplan"
    folder.mkdir()
    (folder / "a.yaml").symlink_to("../other")
    (folder / "b.yaml").symlink_to("gone")
    os.mkfifo(folder / "c.yaml")
    assert values(read_boot_time_settings(made), "file") == [
        ("/etc/netplan/a.yaml", hashlib.sha256(b"x").hexdigest(), "")
    ]


@pytest.mark.parametrize(
    "path",
    [
        "etc/sysctl.d/a.conf",
        "etc/sysctl.d",
        "usr/lib/modprobe.d/a.conf",
        "etc/modules-load.d/a.conf",
        "etc/fstab",
        "etc/netplan/a.yaml",
    ],
)
def test_one_unreadable_file_makes_settings_unknown_with_its_path(
    tmp_path: Path, path: str
) -> None:
    made = host(tmp_path, {"etc/crypttab": ""})
    (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / path).symlink_to(Path(path).name)
    assert read_boot_time_settings(made) == Unknown(
        f"{tmp_path / path}: Too many levels of symbolic links"
    )


def test_oversized_file_makes_settings_unknown(tmp_path: Path) -> None:
    made = host(tmp_path, {"etc/sysctl.d/a.conf": ""})
    with (tmp_path / "etc/sysctl.d/a.conf").open("wb") as file:
        file.truncate(1 << 40)
    file = tmp_path / "etc/sysctl.d/a.conf"
    assert read_boot_time_settings(made) == Unknown(f"{file}: File too large")
