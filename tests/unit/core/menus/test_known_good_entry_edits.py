"""What others have changed in the known-good's entry."""

import re
from pathlib import Path

import pytest

from trialboot.core.menus.known_good_entry_edits import (
    describe_argument_changes,
    describe_changed_bls_keys,
    find_foreign_commands,
    find_trialboot_kernel_argument,
    strip_copied_trialboot_arguments,
)
from trialboot.core.menus.menu import GRUB_BLS, SYSTEMD_BOOT

ROOT = Path(__file__).parents[4]
LINE = 'root=UUID=a ro "dyndbg=file x.c +p" panic=10'


@pytest.mark.parametrize(
    ("found", "told"),
    [
        (LINE, ""),
        (LINE.replace(" ro ", "   ro \t") + " ", ""),
        (f"BOOT_IMAGE=/x {LINE} trialboot.boot=a", ""),
        (f"{LINE} mem=64M", "adds «mem=64M»"),
        (f"{LINE} mem=64M quiet", "adds «mem=64M quiet»"),
        (LINE.replace(" panic=10", ""), "lacks «panic=10»"),
        (LINE.replace("panic=10", "panic=0"), "adds «panic=0» and lacks «panic=10»"),
        (
            LINE.replace("file x.c", "file  x.c"),
            'adds «"dyndbg=file  x.c +p"» and lacks «"dyndbg=',
        ),
        ("ro root=UUID=a", "has its arguments in another way: «ro root=UUID=a»"),
    ],
)
def test_changed_cmdline_is_reported_as_added_and_missing_arguments(found, told):
    written = "root=UUID=a ro" if found == "ro root=UUID=a" else LINE
    difference = describe_argument_changes(found, written)
    assert difference.startswith(told)
    assert bool(difference) == bool(told)


OURS = """\
menuentry 'host' $menuentry_id_option 'own' {
	chainloader /x
}
menuentry 'ours' $menuentry_id_option 'trialboot-known-good' {
	load_video
	if [ x$grub_platform = xxen ]; then insmod xzio; fi
	linux	/vmlinuz ro
}
menuentry 'copy' $menuentry_id_option 'trialboot-known-good' {
	halt
}
"""


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("", ()),
        ("\t# a note\n\n", ()),
        ("\tchainloader (hd0)+1\n", ("chainloader (hd0)+1",)),
        ("if [ $a ]; then\n acpi /x\nelse\n halt\nfi\n", ("acpi /x", "halt")),
        ("while badram 1; do\n reboot\ndone\n", ("badram 1", "reboot")),
    ],
)
def test_foreign_command_in_known_good_entry_is_reported(line, told):
    assert find_foreign_commands(OURS.replace("\tlinux", f"{line}\tlinux")) == told


def test_menu_without_known_good_entry_reports_no_foreign_commands():
    assert find_foreign_commands("function f {\n halt\n}\nf\n") == ()


def test_entry_generated_by_09_trialboot_has_no_foreign_commands():
    """The entry of 09_trialboot, with the variables of its shell as plain words."""
    script = (ROOT / "packaging/node/grub/09_trialboot").read_text()
    head = re.search(r"(?s)\nmenuentry .*?(?=\nEND)", script)[0]
    body = re.search(r"(?s)\$\(begin_entry trialboot-known-good[^\n]*(.*?)\nEND", script)[1]
    entry = head.replace("'$1'", "'trialboot-known-good'") + body
    entry = re.sub(r"\n\$\(printf[^\n]*", "", entry).replace("\\$", "$")
    assert find_foreign_commands(f"{entry}\n}}\n") == ()


@pytest.mark.parametrize(
    ("loader", "text", "told"),
    [
        (GRUB_BLS, "title a\nlinux /x\ngrub_users $grub_users\ngrub_class x\n", ()),
        (GRUB_BLS, "linux /x\n", ("lacks «grub_users $grub_users»",)),
        (GRUB_BLS, "devicetree /x\ngrub_users $grub_users\n", ()),
        (SYSTEMD_BOOT, "title  a\nsort-key\t00-trialboot \n# devicetree /x\n", ()),
        (SYSTEMD_BOOT, "sort-key zz\n", ("has «sort-key zz»",)),
        (
            SYSTEMD_BOOT,
            "devicetree-overlay /x\n",
            ("lacks «sort-key 00-trialboot»", "has «devicetree-overlay /x»"),
        ),
    ],
)
def test_changes_to_bls_keys_are_reported_only_if_loader_uses_them(loader, text, told):
    assert describe_changed_bls_keys(text, loader) == told


WORDS = "trialboot.boot=c386 initrd=\\trialboot\\c386\\firmware.cpio trialboot.firmware=/usr/x"


@pytest.mark.parametrize(
    ("text", "word"),
    [
        ("", ""),
        ("root=UUID=a ro\n", ""),
        (f"root=UUID=a ro {WORDS}\n", "trialboot.boot="),
        ('GRUB_CMDLINE_LINUX="trialboot.modules=/x"\n', "trialboot.modules="),
        ("ro initrd=\\trialboot\\c386\\initrd.img", "initrd=\\trialboot\\"),
        ("# trialboot.boot=c386\nGRUB_DEFAULT=0\n", ""),
        ("ro x.trialboot.boot=c386 initrd=\\host\\initrd.img", ""),
    ],
)
def test_trialboot_argument_copied_into_host_config_is_detected(text, word):
    assert find_trialboot_kernel_argument(text) == word


@pytest.mark.parametrize(
    ("entry", "clean"),
    [
        ("title a\noptions ro\nlinux /x\n", "title a\noptions ro\nlinux /x\n"),
        (f"options\tro {WORDS} quiet\nlinux /x\n", "options\tro quiet\nlinux /x\n"),
        (f"options  {WORDS}\tro\noptions {WORDS} b\n", "options \tro\noptions b\n"),
        (f"options {WORDS}\nlinux /x\n", "linux /x\n"),
        (f"options ro {WORDS}\r\n", "options ro\r\n"),
        (f"# options {WORDS}\ntitle {WORDS}\n", f"# options {WORDS}\ntitle {WORDS}\n"),
        (f"linux /trialboot/c386/vmlinuz\noptions {WORDS}\n",) * 2,
        ("options  \n", "options  \n"),
    ],
)
def test_only_copied_trialboot_arguments_are_removed_from_entry(entry, clean):
    assert strip_copied_trialboot_arguments(entry) == clean
