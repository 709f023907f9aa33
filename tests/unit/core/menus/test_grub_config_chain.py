"""Where GRUB goes on reading: with the scripts that distributions write to the ESP, and others."""

import pytest

from tests.unit.answers import known
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub_config_chain import (
    FILE,
    LABEL,
    PARTITION,
    STARTED_FROM,
    UUID,
    MenuLocation,
    NextGrubConfigFile,
    ScriptTrace,
    list_places_grub_looks_for_menu,
    simulate_grub_script_on_esp,
)
from trialboot.core.menus.grub_image import EmbeddedConfig

ID = "5f0c6b3e-1111-2222-3333-444455556666"
FOLDER = "/EFI/debian"
DEBIAN = f"""\
search.fs_uuid {ID} root hd0,gpt2
set prefix=($root)'/boot/grub'
configfile $prefix/grub.cfg
"""
FEDORA = f"""\
search --no-floppy --root-dev-only --fs-uuid --set=dev {ID}
set prefix=($dev)/grub2
export $prefix
configfile $prefix/grub.cfg
"""
OPENSUSE = f"""\
set btrfs_relative_path="yes"
search --fs-uuid --set=root {ID}
set prefix=(${{root}})/boot/grub2
source "${{prefix}}/grub.cfg"
"""
BY_BOOTUPD = """\
if [ -f ${config_directory}/bootuuid.cfg ]; then
  source ${config_directory}/bootuuid.cfg
fi
if [ -n "${BOOT_UUID}" ]; then
  search --fs-uuid "${BOOT_UUID}" --set prefix --no-floppy
else
  search --label boot --set prefix --no-floppy
fi
if [ -d ($prefix)/grub2 ]; then
  set prefix=($prefix)/grub2
  configfile $prefix/grub.cfg
else
  set prefix=($prefix)/boot/grub2
  configfile $prefix/grub.cfg
fi
boot
"""
LOAD = f"search.fs_uuid {ID} root hd0,gpt2\nset prefix=($root)'/boot/grub'\n"
ENTRY = "menuentry a { linux /vmlinuz }\n"


def nothing(_):
    return None


def followed(text, **files):
    return simulate_grub_script_on_esp(
        text, FOLDER, {f"{FOLDER}/{n}.cfg": text for n, text in files.items()}.get
    )


def steps(text, **files):
    found = known(followed(text, **files))
    return found.steps


def uuid(path):
    return MenuLocation(UUID, ID, path)


def on_esp(path):
    return MenuLocation(STARTED_FROM, "", path)


# --- scripts on the ESP -------------------------------------------------------------------------


def test_esp_stub_of_each_distribution_resolves_to_main_grub_cfg():
    for text, folder in ((DEBIAN, "/boot/grub"), (FEDORA, "/grub2"), (OPENSUSE, "/boot/grub2")):
        there = NextGrubConfigFile(uuid(f"{folder}/grub.cfg"))
        assert followed(text) == ScriptTrace((there,), has_menu=False)


def test_bootupd_stub_searches_by_uuid_and_falls_back_to_label():
    both = (
        NextGrubConfigFile(uuid("/grub2/grub.cfg"), perhaps=True),
        NextGrubConfigFile(uuid("/boot/grub2/grub.cfg"), perhaps=True),
    )
    assert steps(BY_BOOTUPD, bootuuid=f'set BOOT_UUID="{ID}"\n') == both
    by_label = tuple(
        NextGrubConfigFile(place._replace(by=LABEL, name="boot"), perhaps=True)
        for place, _ in both
    )
    assert steps(BY_BOOTUPD) == by_label


def test_script_is_treated_as_menu_only_if_it_has_menuentry_or_blscfg():
    assert followed(ENTRY) == ScriptTrace((), has_menu=True)
    assert followed("blscfg\n") == ScriptTrace((), has_menu=True)
    assert followed("# nothing\n") == ScriptTrace((), has_menu=False)


@pytest.mark.parametrize(
    ("search", "place"),
    [
        (f"search -u {ID}", on_esp("/grub.cfg")),  # it only prints
        (f"search --set -u {ID}", uuid("/grub.cfg")),
        (f"search -s root -u {ID}", uuid("/grub.cfg")),
        (f"search -u --set=root --hint hd0,gpt2 --hint-efi hd1 {ID}", uuid("/grub.cfg")),
        ("search -l --set=root boot", MenuLocation(LABEL, "boot", "/grub.cfg")),
        ("search --file --set /.disk/info", MenuLocation(FILE, "/.disk/info", "/grub.cfg")),
        ("search.fs_label boot root", MenuLocation(LABEL, "boot", "/grub.cfg")),
        ("search.file /x root", MenuLocation(FILE, "/x", "/grub.cfg")),
        ("search --fs-uuid --set=other a", on_esp("/grub.cfg")),
        ("true", on_esp("/grub.cfg")),
    ],
)
def test_path_without_device_uses_device_found_by_search_command(search, place):
    assert steps(f"{search}\nconfigfile /grub.cfg\n") == (NextGrubConfigFile(place),)


@pytest.mark.parametrize(
    "text",
    [
        "search --set=root something\nconfigfile /grub.cfg\n",
        "search -u --set=root $grub_cpu\nconfigfile /grub.cfg\n",
        "search.fs_uuid\nset root=hd0,gpt2\nconfigfile /grub.cfg\n",
        "configfile (lvm/vg-boot)/grub.cfg\n",
    ],
)
def test_device_determined_at_boot_stays_unresolved(text):
    assert [place.by for place, _ in steps(text)] == [""]


def test_path_with_boot_time_variable_stays_unresolved():
    assert steps("configfile ${grub_cpu}/a.cfg\n") == (
        NextGrubConfigFile(MenuLocation("", "", "${grub_cpu}/a.cfg")),
    )


def test_two_searches_resolve_to_separate_devices():
    text = "search -u --set=a 1\nsearch -u --set=b 2\nconfigfile ($b)/x\nconfigfile ($a)/y\n"
    assert steps(text) == (
        NextGrubConfigFile(MenuLocation(UUID, "2", "/x")),
        NextGrubConfigFile(MenuLocation(UUID, "1", "/y")),
    )


def test_identical_search_in_both_branches_resolves_to_one_device():
    text = "if [ -f (hd0)/a ]; then search -l --set=a x; else search -l --set=a x; fi\n"
    assert steps(f"{text}configfile ($a)/b\n") == (
        NextGrubConfigFile(MenuLocation(LABEL, "x", "/b")),
    )


def test_syntax_error_gives_unknown():
    assert followed("fi\n") == Unknown("line 1: «fi» is a syntax error to GRUB there")


def test_grub_commands_normal_and_configfile_are_ignored_without_argument():
    assert steps("normal\nconfigfile\n") == ()


# --- what is built into the image ---------------------------------------------------------------


BESIDE = NextGrubConfigFile(on_esp("/EFI/debian/grub.cfg"))
PERHAPS_BESIDE = BESIDE._replace(perhaps=True)
IN_BOOT = NextGrubConfigFile(uuid("/boot/grub/grub.cfg"))
LOOKS_AROUND = "normal (memdisk)/grub.cfg\n"


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        (Unknown("no image"), (BESIDE,)),
        (EmbeddedConfig("", ""), (BESIDE,)),
        (EmbeddedConfig("/EFI/debian", LOOKS_AROUND), (BESIDE,)),
        (
            EmbeddedConfig("/boot/grub", LOOKS_AROUND),
            (NextGrubConfigFile(on_esp("/boot/grub/grub.cfg")), BESIDE),
        ),
        (
            EmbeddedConfig("/EFI/fedora", ""),
            (PERHAPS_BESIDE, NextGrubConfigFile(on_esp("/EFI/fedora/grub.cfg"))),
        ),
        (EmbeddedConfig("/boot/grub", LOAD), (IN_BOOT,)),
        (EmbeddedConfig("/boot/grub", DEBIAN), (IN_BOOT, IN_BOOT)),
        (
            EmbeddedConfig("(,gpt2)/boot/grub", ""),
            (
                PERHAPS_BESIDE,
                NextGrubConfigFile(MenuLocation(PARTITION, "2", "/boot/grub/grub.cfg")),
            ),
        ),
        (
            EmbeddedConfig("(lvmid/a/b)/boot/grub", ""),
            (PERHAPS_BESIDE, NextGrubConfigFile(MenuLocation("", "", "/boot/grub/grub.cfg"))),
        ),
        (
            EmbeddedConfig("(memdisk)/boot/grub", ""),
            Unknown("the image of GRUB has its menu built in"),
        ),
        (
            EmbeddedConfig("/boot/grub", "fi"),
            Unknown("line 1: «fi» is a syntax error to GRUB there"),
        ),
    ],
)
def test_menu_search_paths_come_from_embedded_prefix_and_script(image, expected):
    assert list_places_grub_looks_for_menu(image, FOLDER, nothing) == expected
