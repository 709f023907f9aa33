"""File systems as GRUB finds them: whose files an entry loads, and disks that were cloned."""

import pytest

from tests.fakes.folder import folder_host
from tests.unit.answers import known
from tests.unit.loaders.host_folder import UUID, make_node
from trialboot.loaders.grub_disks import find_device_with_same_uuid
from trialboot.loaders.menu_files import read_menu

UDEV = """\
E:ID_FS_UUID=AAAA
E:ID_FS_LABEL=my_root
E:ID_FS_LABEL_ENC=my\\x20root
E:ID_PART_ENTRY_UUID=aaaa-part
"""


def write(root, path, text):
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    (root / path).write_text(text, encoding="utf-8")


def generated(device, uuid, load="linux /vmlinuz ro"):
    """An entry as grub-mkconfig writes it."""
    hints = f"--hint-bios={device} --hint-efi={device}"
    return f"""\
menuentry '{device} {uuid}' {{
    set root='{device}'
    if [ x$feature_platform_search_hint = xy ]; then
      search --no-floppy --fs-uuid --set=root {hints}  {uuid}
    else
      search --no-floppy --fs-uuid --set=root {uuid}
    fi
    {load}
}}
"""


def uncertainty_of(root, menu, find, partitions=("sda1", "sda2")):
    """Give the uncertainty about an entry that finds its disk so, on a host whose root is sda2."""
    write(
        root, "boot/grub/grub.cfg", f"{menu}menuentry 'mine' {{\n {find}\n linux /vmlinuz ro\n}}\n"
    )
    write(root, "proc/self/mountinfo", "1 0 8:2 / / rw - ext4 /dev/sda2 rw\n")
    write(root, "run/udev/data/b8:2", UDEV)
    for name in partitions:
        write(root, f"sys/class/block/{name}/partition", f"{name[-1]}\n")
    read = known(read_menu(folder_host(root)))
    assert read.entries[0].uncertainty == ""
    return read.entries[-1].uncertainty


OWN = generated("hd0,gpt2", "AAAA")


@pytest.mark.parametrize(
    "find",
    [
        "set root=(hd0,gpt2)",
        "set root='hd0,gpt2'",
        "set root=(hd0,2)",
        "search --no-floppy --label --set=root 'my root'",
        "search --no-floppy --part-uuid --set=root aaaa-part",
        "set root=(hd0,gpt2)\n search --part-uuid --set=root aaaa-part",
    ],
)
def test_host_disk_is_recognized_by_device_name_label_or_partuuid(tmp_path, find):
    menu = OWN + generated("hd1,gpt1", "BBBB")
    assert uncertainty_of(tmp_path, menu, find, ("sda1", "sda2", "sdb1")) == ""


@pytest.mark.parametrize(
    ("menu", "find"),
    [
        (OWN, "set root=(hd0,gpt1)"),
        (OWN, "set root=(hd1,gpt2)"),
        # udev's name for the label; another file system may have it.
        (OWN, "search --label --set=root my_root"),
        (OWN, "search --part-uuid --set=root bbbb-part"),
        # GRUB 2.06 knows no such search, and stays with the device.
        (OWN, "set root=(hd1,gpt2)\n search --part-uuid --set=root aaaa-part"),
        (generated("", "AAAA"), "set root=(hd0,gpt2)"),
        (generated("hd0", "AAAA"), "set root=(hd0)"),
        (OWN + generated("hd0,gpt2", "BBBB"), "set root=(hd0,gpt2)"),
        (OWN + generated("hd0,gpt2", "BBBB", "chainloader +1"), "set root=(hd0,gpt2)"),
        (OWN + generated("hd1,gpt2", "AAAA"), "set root=(hd0,gpt2)"),
    ],
)
def test_entry_on_possibly_foreign_disk_is_marked_uncertain(tmp_path, menu, find):
    assert "its files may be another system's" in uncertainty_of(tmp_path, menu, find)


def test_disk_number_is_ambiguous_if_two_disks_have_same_partition_number(tmp_path):
    uncertainty = uncertainty_of(tmp_path, OWN, "set root=(hd0,gpt2)", ("sda1", "sda2", "sdb2"))
    assert uncertainty == (
        "its files may be another system's: they are on (hd0,gpt2), and only "
        "«search --fs-uuid» tells disks apart"
    )


@pytest.mark.parametrize("name", ["lvm/vg-root", "mduuid/0123", "cryptouuid/4567"])
def test_lvm_md_and_crypto_device_names_are_unambiguous(tmp_path, name):
    menu, find = generated(name, "AAAA"), f"set root=({name})"
    assert uncertainty_of(tmp_path, menu, find, ("sda1", "sda2", "sdb2")) == ""


def test_unreadable_partition_in_sysfs_leaves_entry_uncertain(tmp_path):
    (tmp_path / "sys/class/block/sdb2/partition").mkdir(parents=True)
    assert uncertainty_of(tmp_path, OWN, "set root=(hd0,gpt2)")


BY_UUID = "search --no-floppy --fs-uuid --set=root AAAA"


@pytest.mark.parametrize(
    ("before", "find", "other"),
    [
        (BY_UUID, "search --no-floppy --fs-uuid AAAA --set=root", ""),
        (BY_UUID, "search -n -u -s root AAAA", ""),
        (BY_UUID, "search --fs-uuid --set=elsewhere BBBB", ""),
        (BY_UUID, "search --no-floppy --fs-uuid --set BBBB", "BBBB"),
        (BY_UUID, "search --fs-uuid BBBB --set=root", "BBBB"),
        (BY_UUID, "search.fs_uuid BBBB root hd1,gpt1", "BBBB"),
        (BY_UUID, "search --label --set=root data", "data"),
        (BY_UUID, "search --file --set=root /vmlinuz", "/vmlinuz"),
        (BY_UUID, "set root=(hd1,1)", "(hd1,1)"),
        (BY_UUID, "root='hd1,msdos1'", "(hd1,msdos1)"),
        (BY_UUID, f"set root='hd0,gpt2'\n {BY_UUID}", ""),
        # GRUB_DISABLE_UUID, and menus that are written by hand.
        ("set root=(hd0,1)", "set root='hd0,1'", ""),
        ("set root=(hd0,1)", "set root=(hd1,1)", "(hd1,1)"),
    ],
)
def test_foreign_disk_is_detected_for_every_search_and_set_root_syntax(
    tmp_path, before, find, other
):
    first = f"menuentry 'a' {{\n {before}\n linux /vmlinuz ro\n}}\n"
    uncertainty = f"its files may be another system's: they are on {other}" if other else ""
    assert uncertainty_of(tmp_path, first, find).partition(", and")[0] == uncertainty


# --- a disk that was cloned ----------------------------------------------------------------------

BTRFS = "1 0 8:2 / / rw - btrfs /dev/sda2 rw\n"


def cloned(root, disk="sdb", *, uuid=UUID):
    """Make a host whose second disk has the file system of the first one."""
    node = make_node(root)
    (root / "sys/class/block").mkdir(parents=True)
    for name, number, told in (("sda2", "8:2", UUID), (f"{disk}2", "8:18", uuid)):
        node.partition(name, number, f"E:ID_FS_UUID={told}\n")
        there = (root / f"sys/dev/block/{number}").readlink()
        (root / f"sys/class/block/{name}").symlink_to(there)
    return node


@pytest.mark.parametrize(
    ("disk", "twin"), [("sdb", "/dev/sdb2"), ("cciss!c0d1p", "/dev/cciss/c0d1p2")]
)
def test_partition_with_same_uuid_is_reported_as_clone(tmp_path, disk, twin):
    assert find_device_with_same_uuid(cloned(tmp_path, disk).host) == twin


def test_partition_with_different_uuid_is_not_a_clone(tmp_path):
    assert find_device_with_same_uuid(cloned(tmp_path, uuid="another").host) == ""


@pytest.mark.parametrize("disk", ["loop0p", "nbd0p", "rbd0p"])
def test_loop_nbd_and_rbd_devices_are_not_clones(tmp_path, disk):
    assert find_device_with_same_uuid(cloned(tmp_path, disk).host) == ""


def test_raid_multipath_and_btrfs_members_are_not_clones(tmp_path):
    """Those of an array, of a disk with two paths, and of btrfs."""
    node = cloned(tmp_path)
    node.write("/sys/devices/sdb/sdb2/holders/dm-0", "")
    assert find_device_with_same_uuid(node.host) == ""
    (tmp_path / "sys/devices/sdb/sdb2/holders/dm-0").unlink()
    assert find_device_with_same_uuid(node.host) == "/dev/sdb2"
    (tmp_path / "sys/devices/sda/sda2/md").mkdir()
    assert find_device_with_same_uuid(node.host) == ""
    (tmp_path / "sys/devices/sda/sda2/md").rmdir()
    node.write("/proc/self/mountinfo", BTRFS)
    assert find_device_with_same_uuid(node.host) == ""


def test_no_clone_is_reported_when_device_data_is_missing(tmp_path):
    node = cloned(tmp_path)
    (tmp_path / "run/udev/data/b8:18").unlink()
    assert find_device_with_same_uuid(node.host) == ""
    (tmp_path / "sys/devices/sdb/sdb2/dev").unlink()
    assert find_device_with_same_uuid(node.host) == ""
    node.write("/proc/self/mountinfo", "")
    assert find_device_with_same_uuid(node.host) == ""
