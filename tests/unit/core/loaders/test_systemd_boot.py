"""systemd-boot's menu: patterns, variables, and the entry that all settings lead to."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.answers import why_not
from trialboot.core.facts import Unknown
from trialboot.core.loaders.bls import EntryFile
from trialboot.core.loaders.booted_entry import entry_of
from trialboot.core.loaders.menu import (
    KNOWN_GOOD,
    SYSTEMD_BOOT,
    MenuEntry,
    Resolved,
    next_entry,
    wanted_entry,
)
from trialboot.core.loaders.systemd_boot import (
    ENTRY_DEFAULT,
    ENTRY_ONE_SHOT,
    OURS,
    Before,
    Choices,
    can_reboot_on_error,
    format_before,
    format_text,
    has_counted_ids,
    image_of,
    known_good_file,
    menu_of,
    parse_before,
    parse_default,
    parse_features,
    parse_names,
    parse_variable,
    pattern_of,
    reboots_on_error,
    why_it_waits,
)
from trialboot.core.loaders.uki import ImageFile, ImageSection, UnifiedImage

OLD, NEW = "debian-6.1.0-56-amd64.conf", "debian-6.12.117-amd64.conf"


def file_of(name, *more, linux="linux /l"):
    return EntryFile(name=name, text="\n".join((linux, f"options root={name}", *more)))


FILES = (file_of(OLD, "initrd /i", "initrd /j"), file_of(NEW, "title New"))


def made(files=FILES, images=(), **choices):
    return menu_of(files, images, Choices(**choices))


def answer(files=FILES, images=(), **choices):
    found = next_entry(made(files, images, **choices))
    return found.entry.id if isinstance(found, Resolved) else found.why


def variable(text):
    return b"\x07\0\0\0" + text.encode("utf-16-le") + b"\0\0"


def test_entries_are_named_by_their_files_and_lie_on_the_host():
    menu = made()
    first = MenuEntry(id=NEW, name=NEW, title="New", place=(0,), kernel="/boot/l")
    initrds = ("/boot/i", "/boot/j")
    second = replace(first, id=OLD, name=OLD, title=OLD, place=(1,), initrds=initrds)
    assert menu.entries == tuple(replace(e, arguments=f"root={e.id}") for e in (first, second))
    assert menu.loader == SYSTEMD_BOOT


@pytest.mark.parametrize(
    ("choices", "entry"),
    [
        ({}, NEW),
        ({"file": OLD}, OLD),
        ({"file": "debian-6.1.*"}, OLD),
        ({"file": "DEBIAN-6.1.*"}, OLD),
        ({"file": "gone*"}, NEW),
        ({"file": "debian-6.1"}, NEW),
        ({"file": NEW, "default": OLD}, OLD),
        ({"file": OLD, "default": "gone"}, OLD),
        ({"file": "@saved", "last": OLD}, OLD),
        ({"file": "@saved", "last": "gone"}, NEW),
        ({"file": NEW, "default": "@SAVED", "last": OLD}, OLD),
        ({"file": OLD, "default": "@saved", "last": "gone"}, OLD),
        ({"file": NEW, "default": NEW, "once": OLD.upper()}, OLD),
        ({"file": OLD, "once": "gone"}, OLD),
        ({"file": NEW, "default": NEW, "preferred": OLD}, OLD),
        ({"default": NEW, "file_preferred": OLD}, OLD),
        ({"preferred": NEW, "file_preferred": OLD}, NEW),
        ({"preferred": "gone", "default": OLD}, OLD),
        ({"preferred": OLD, "once": NEW}, NEW),
    ],
)
def test_settings_are_followed_in_the_loader_s_order(choices, entry):
    assert answer(**choices) == entry


@pytest.mark.parametrize(
    ("settings", "variable", "where"),
    [
        ("", "", ""),
        ("timeout 3\n", "", ""),
        ("timeout menu-hidden\n", "", ""),
        ("timeout menu-force\n", "", "loader.conf says timeout menu-force: "),
        ("timeout menu-force\ntimeout 3\n", "", ""),
        ("timeout menu-force\ntimeout soon\n", "", "loader.conf says timeout menu-force: "),
        ("timeout menu-force\n", "5", ""),
        ("timeout menu-force\n", "soon", "loader.conf says timeout menu-force: "),
        ("timeout 3\n", "menu-force", "LoaderConfigTimeout says timeout menu-force: "),
        ("", "4294967295", "LoaderConfigTimeout says timeout 4294967295: "),
    ],
)
def test_a_menu_without_an_end_waits_for_a_key(settings, variable, where):
    assert why_it_waits(settings, variable) == (where and f"{where}the menu waits for a key")


def test_a_path_may_have_the_backslashes_of_uefi():
    file = file_of(NEW, "initrd \\a\\initrd", linux="linux \\a\\linux")
    assert image_of(file) == "/boot/a/linux"
    (entry,) = made([file]).entries
    assert (entry.kernel, entry.initrds) == ("/boot/a/linux", ("/boot/a/initrd",))


def test_what_is_wanted_leaves_a_one_shot_out():
    menu = made(file=OLD, once=NEW)
    found = wanted_entry(menu)
    assert (found.entry.id, found.fell_back, menu.once) == (OLD, False, NEW)


def test_a_default_that_names_nothing_is_the_first_entry():
    found = next_entry(made(file="gone"))
    assert found.fell_back


def test_an_entry_without_tries_comes_last_but_may_still_be_named():
    worn = file_of("debian-9+0-3.conf")
    assert answer([*FILES, worn]) == NEW
    assert answer([*FILES, worn], file="debian-9*") == "debian-9.conf"
    assert answer([*FILES, file_of("debian-9+2-1.conf")]) == "debian-9.conf"


def unread(*names):
    odd = Unknown("it is no PE file")
    return [ImageFile(name=name, folder="/boot", image=odd) for name in names]


def test_where_a_unified_image_may_come_first_nothing_is_said():
    image = unread("Debian-7.efi")
    assert "it is no PE file" in answer(images=image)
    assert "«debian-7.efi»" in answer(images=image, file="debian-*")
    assert answer(images=image, file="debian-*.conf") == NEW
    assert answer(images=unread("debian-7+0-3.efi")) == NEW
    assert "no PE" in answer([], images=unread("debian-7+0-3.efi"))
    assert answer(images=unread("notes.txt", ".a.efi", "auto-a.efi")) == NEW


def unified(name, **told):
    image = UnifiedImage(linux=ImageSection(0, 1), initrd=None, command_line="ro x", **told)
    return ImageFile(name=name, folder="/efi", image=image)


def test_a_unified_image_is_sorted_by_its_os_release():
    newer = unified("z+3.efi", sort_key="debian", version="7", title="Debian 7")
    keyed = file_of("a.conf", "sort-key debian", "version 6")
    menu = menu_of([keyed, *FILES], [newer], Choices())
    entry = menu.entries[0]
    assert [e.id for e in menu.entries] == ["z.efi", "a.conf", NEW, OLD]
    assert (entry.kernel, entry.arguments) == ("/efi/EFI/Linux/z+3.efi", "ro x")
    assert (entry.name, entry.image, entry.title) == ("z+3.efi", newer.image, "Debian 7")
    assert answer([keyed], [unified("b.efi", sort_key="debian", version="5")]) == "a.conf"


def test_entries_that_only_a_counter_tells_apart_are_in_doubt():
    twins = [file_of("a.conf"), file_of("a+3.conf")]
    assert "but for the counter of tries" in answer(twins)
    assert answer([*twins, *FILES], file=NEW) == NEW


def test_a_counter_beside_the_blessed_entry_of_the_same_boot_set_is_no_doubt():
    """kernel-install leaves both after it has made an initrd anew."""
    blessed = file_of("a.conf")
    twins = [blessed, replace(blessed, name="a+3.conf")]
    assert answer(twins) == "a.conf"
    assert [entry.id for entry in made(twins).entries] == ["a.conf"]


# --- our own entry -----------------------------------------------------------------------------

OUR_FILES = (("linux", "/trialboot/ab/vmlinuz"), ("initrd", "/trialboot/ab/initrd.img"))
OUR_FILE = EntryFile(
    name=OURS,
    text=known_good_file("6.1", OUR_FILES, "root=x trialboot.boot=ab"),
)


def test_our_entry_stands_first_and_goes_by_the_name_that_all_loaders_share():
    menu = made([*FILES, OUR_FILE])
    ours = menu.entries[0]
    assert (ours.id, ours.name, menu.known_good) == (KNOWN_GOOD, OURS, "ab")
    assert (ours.kernel, ours.initrds) == (
        "/boot/trialboot/ab/vmlinuz",
        ("/boot/trialboot/ab/initrd.img",),
    )
    assert answer([*FILES, OUR_FILE]) == KNOWN_GOOD
    assert made([*FILES, file_of(OURS)]).known_good == ""


@pytest.mark.parametrize(
    ("choices", "host_default"),
    [
        (Choices(), NEW),
        (Choices(default=OURS), NEW),
        (Choices(default=OURS.upper(), file=OLD), OLD),
        (Choices(default=OURS, before=Before(default=OLD)), OLD),
        (Choices(default=OURS, before=Before(default="@saved", last=OLD)), OLD),
        (Choices(default=OURS, file="@saved", before=Before(last=OLD)), OLD),
        (Choices(default=OLD, before=Before(default=NEW)), OLD),
        (Choices(default="@saved", last=OURS), NEW),
        (Choices(file="trialboot*"), NEW),
    ],
)
def test_what_the_host_asks_for_is_found_behind_our_default(choices, host_default):
    menu = menu_of([*FILES, OUR_FILE], [], choices)
    assert menu.host_default == host_default
    found = wanted_entry(menu)
    assert (found.entry.id, found.fell_back) == (host_default, False)


def test_a_host_that_has_nothing_of_ours_has_no_default_behind_ours():
    assert made(file=OLD).host_default == ""
    assert made(default=OURS).host_default == NEW
    assert made([OUR_FILE]).host_default == ""


def test_a_default_before_ours_that_the_loader_found_by_itself_is_not_known():
    before = Before(default="auto-windows")
    assert "whether it finds this entry" in why_not(
        wanted_entry(made([*FILES, OUR_FILE], default=OURS, before=before))
    )


@pytest.mark.parametrize("options", ["a\nlinux /evil", "", " a", '"a"', "a\rb"])
def test_what_a_boot_entry_cannot_say_is_not_written(options):
    with pytest.raises(ValueError, match="no boot entry can say"):
        known_good_file("6.1", OUR_FILES, options)


@given(st.text(max_size=80) | st.text("ab =\"'\\\t\n\r#", max_size=20))
def test_any_command_line_is_written_as_it_is_or_not_at_all(line):
    try:
        text = known_good_file("6.1", OUR_FILES, line)
    except ValueError:
        return
    menu = made([EntryFile(name=OURS, text=text)])
    assert [(e.id, e.arguments, e.kernel) for e in menu.entries] == [
        (KNOWN_GOOD, line, "/boot/trialboot/ab/vmlinuz")
    ]


@given(
    st.text("abc-+.0129", min_size=1, max_size=12).filter(lambda name: name[0] != "."),
    st.integers(0, 10**8),
    st.integers(0, 10**8),
    st.sampled_from([".conf", ".CONF"]),
)
def test_an_entry_keeps_its_name_while_its_tries_are_counted(name, left, done, ending):
    names = [f"{name}+{left + 1}{ending}", f"{name}+{left}-{done}{ending}"]
    menus = [made([file_of(each)], once=each, booted=each) for each in names]
    (first,), (second,) = (menu.entries for menu in menus)
    assert first.id == second.id == menus[0].once == menus[1].once == menus[1].booted
    assert [first.name, second.name] == [each.lower() for each in names]


@given(st.text(), st.text())
def test_what_was_set_before_us_comes_back(default, last):
    before = Before(default=default, last=last)
    assert parse_before(format_before(before)) == before


@given(st.text(max_size=50) | st.just("[" * 100000))
def test_any_text_was_written_by_us_or_not(text):
    assert isinstance(parse_before(text), Before | Unknown)


def test_a_preferred_entry_is_not_taken_when_it_is_bad():
    worn = file_of("debian-9+0-3.conf")
    assert answer([*FILES, worn], preferred="debian-9*", default=OLD) == OLD


def test_what_the_host_preferred_is_found_behind_ours():
    before = Before(default=NEW, preferred=OLD)
    menu = made([*FILES, OUR_FILE], default=OURS, preferred=OURS, before=before)
    assert (menu.default_spec, menu.host_default) == (KNOWN_GOOD, OLD)


@pytest.mark.parametrize(
    ("info", "names", "counted"),
    [
        ("systemd-boot 252.39-1~deb12u2", (), True),
        ("systemd-boot 259.1", (), False),
        ("systemd-boot 257.9-1~deb13u1", ("a.conf",), None),
        ("systemd-boot 257.7", ("a+3.conf", "b.conf"), True),
        ("", (), None),
    ],
)
def test_whether_ids_have_counters(info, names, counted):
    assert has_counted_ids(info, names) is counted


@pytest.mark.parametrize("setting", ["debian-9+3.conf", "debian-9.conf"])
def test_an_id_is_what_the_loader_calls_it(setting):
    files = [*FILES, file_of("debian-9+3.conf")]
    is_counted = "+" in setting
    asked = {"default": setting, "file": OLD}
    assert answer(files, **asked, is_counted=is_counted) == "debian-9.conf"
    assert answer(files, **asked, is_counted=not is_counted) == OLD
    assert answer(files, **asked) == "debian-9.conf"


@pytest.mark.parametrize(
    ("names", "pattern"),
    [
        (("a.conf",), "a.conf"),
        (("a+3.conf", "b.conf"), "a*.conf"),
        (("a[1]+2-1.conf",), r"a\[1]*.conf"),
        (("a+3.conf", "ab.conf"), "a+3.conf"),
    ],
)
def test_a_pattern_names_one_entry_with_counters_or_without(names, pattern):
    files = [file_of(name) for name in names]
    entries = made(files).entries
    entry = next(entry for entry in entries if entry.name == names[0])
    assert pattern_of(entries, entry) == pattern
    assert pattern_of(entries, entry, "systemd-boot 250.4") == pattern
    assert pattern_of(entries, entry, "systemd-boot 249.11-0ubuntu3") == entry.name
    for is_counted in (True, False, None):
        counted = None if "+" in pattern else is_counted
        assert made(files, once=pattern, is_counted=counted).once == entry.id


def test_the_loader_names_its_entries():
    raw = b"\7\0\0\0" + "a+3.conf\0b.conf\0".encode("utf-16-le")
    assert parse_names(raw) == ("a+3.conf", "b.conf")
    assert parse_names(b"") == ()


def test_what_we_did_not_write_is_not_believed():
    older = parse_before('{"default": "a", "last": "b"}')
    assert older == Before(default="a", last="b")
    assert isinstance(parse_before("{}"), Unknown)
    assert isinstance(parse_before("[]"), Unknown)


@given(st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"]), max_size=99))
def test_a_variable_says_what_was_written(text):
    assert parse_variable(b"\7\0\0\0" + format_text(text)) == text


@given(st.binary(max_size=20))
def test_features_are_a_number_of_eight_bytes(raw):
    found = parse_features(raw)
    assert isinstance(found, int) is (len(raw) == 12)
    assert parse_features(b"\7\0\0\0\x0c" + bytes(7)) == ENTRY_DEFAULT | ENTRY_ONE_SHOT


def test_an_entry_that_was_not_read_may_come_first_too():
    refused = EntryFile(name="big.conf", text=Unknown("it is too large"))
    assert "it is too large" in answer([*FILES, refused])
    assert answer([*FILES, refused], file=NEW) == NEW


@pytest.mark.parametrize("setting", ["once", "default", "file"])
def test_what_the_loader_finds_by_itself_is_not_known(setting):
    asked: dict[str, Any] = {setting: "auto-windows"}
    assert "whether it finds this entry" in answer(**asked)


def test_no_entry_at_all_is_an_empty_menu():
    assert "its partition (the ESP) mounted?" in answer([])


@pytest.mark.parametrize(
    "hidden",
    [
        EntryFile(name="z.txt", text="linux /l"),
        EntryFile(name="auto-z.conf", text="linux /l"),
        EntryFile(name=".z.conf", text="linux /l"),
        EntryFile(name="z.conf", text="title z"),
        file_of("z.conf", "architecture aa64"),
    ],
)
def test_what_systemd_boot_hides_is_hidden(hidden):
    assert answer([*FILES, hidden]) == NEW


def test_an_architecture_is_compared_without_case():
    assert answer([*FILES, file_of("z.conf", "architecture X64")]) == "z.conf"


@pytest.mark.parametrize("kind", ["efi", "uki", "uki-url"])
def test_what_is_no_linux_is_in_doubt(kind):
    assert "not understood yet: /grub.efi" in answer(
        [file_of("z.conf", linux=f"{kind} /grub.efi")]
    )


def test_the_image_is_told_so_that_the_caller_can_look():
    assert image_of(EntryFile(name="a.conf", text="linux a/l", folder="/efi")) == "/efi/a/l"
    assert image_of(EntryFile(name="a.conf", text="efi /a.efi", folder="/efi")) == "/efi/a.efi"
    assert image_of(EntryFile(name="a.conf", text="uki-url http://a/b")) == ""
    assert image_of(EntryFile(name="a.conf", text="title a")) == ""
    assert image_of(EntryFile(name="a.conf", text=Unknown("a"))) == ""


@pytest.mark.parametrize(
    ("pattern", "name", "fits"),
    [
        ("a.conf", "a.conf", True),
        ("a", "a.conf", False),
        ("a*", "a.conf", True),
        ("*", "a.conf", True),
        ("*.conf", "a.conf", True),
        ("*.conf*", "a.conf", True),
        ("a*b*c.conf", "axxbyycc.conf", True),
        ("a*b*d*c.conf", "axxbyyc.conf", False),
        ("ab*ba.conf", "aba.conf", False),
        ("?.conf", "a.conf", True),
        ("?.conf", "ab.conf", False),
        ("[ab].conf", "b.conf", True),
        ("[a-c].conf", "b.conf", True),
        ("[a-c].conf", "-.conf", False),
        ("[a-c-f].conf", "-.conf", True),
        ("[a-c-f].conf", "e.conf", False),
        ("[-a].conf", "-.conf", True),
        ("[a-].conf", "-.conf", True),
        ("[]a].conf", "].conf", True),
        (r"[\]a].conf", "].conf", True),
        ("[!a].conf", "a.conf", True),
        (r"\*.conf", "*.conf", True),
        (r"\*.conf", "a.conf", False),
        ("[a.conf", "[a.conf", False),
        ("a.conf\\", "a.conf", False),
        ("*a" * 200 + "b", "a" * 250 + ".conf", False),
    ],
)
def test_patterns_fit_as_efi_fnmatch_has_it(pattern, name, fits):
    menu = made([file_of(name)], default=pattern)
    assert (menu.default_spec == name) is fits


@pytest.mark.parametrize(
    ("text", "default"),
    [
        ("", ""),
        ("timeout 3\n#default a\ndefault debian-*\n", "debian-*"),
        ("default a\ndefault b\n", "b"),
        ("default a\ndefault @weird\n", "a"),
        ("default @Saved\n", "@Saved"),
        ("default\n", ""),
    ],
)
def test_loader_conf_names_the_default(text, default):
    assert parse_default(text) == default


@pytest.mark.parametrize(
    ("raw", "text"),
    [
        (variable("a.conf"), "a.conf"),
        (variable("a.conf")[:-2], "a.conf"),
        (variable("a\0b"), "a"),
        (b"\x07\0\0\0", ""),
        (b"", None),
        (b"\x07\0\0\0a", None),
        (b"\x07\0\0\0\x00\xd8", None),
        (variable("a" * 9000), None),
    ],
)
def test_variables_are_utf_16_behind_their_attributes(raw, text):
    found = parse_variable(raw)
    assert isinstance(found, Unknown) if text is None else found == text


def booted(menu, command_line):
    found = entry_of(menu, command_line)
    return found.why if isinstance(found, Unknown) else found


def test_the_running_kernel_is_found_by_its_arguments():
    menu = made()
    assert booted(menu, f"initrd=\\i initrd=\\j root={OLD}") == OLD
    assert "no entry of the menu" in booted(menu, "root=other")


def test_of_equal_arguments_the_loader_says_which_it_was():
    files = [
        EntryFile(name="a+2-1.conf", text="linux /a\noptions initrd=/x ro"),
        EntryFile(name="b.conf", text="linux /b\noptions ro"),
    ]
    assert booted(made(files, booted="A+3.conf"), "ro") == "a.conf"
    assert booted(made(files, booted="b.conf"), "ro") == "b.conf"
    assert "more than one entry" in booted(made(files, booted="gone"), "ro")
    assert "more than one entry" in booted(made(files), "ro")


TEXTS = st.text(max_size=60) | st.text("ab*?[]\\-!.conf", max_size=20)


@given(st.lists(st.tuples(TEXTS, TEXTS), max_size=5), st.lists(TEXTS, max_size=3), TEXTS, TEXTS)
def test_any_files_and_settings_have_an_answer(files, images, first, second):
    given_files = [file_of(f"{name}.conf", text) for name, text in files]
    odd = unread(*(f"{name}.efi" for name in images))
    file = parse_default(f"default {first}")
    menu = made(given_files, odd, file=file, default=second, once=first, last=second)
    assert isinstance(next_entry(menu), Unknown | Resolved)
    assert isinstance(wanted_entry(menu), Unknown | Resolved)


@given(st.binary(max_size=100))
def test_any_bytes_are_a_variable_or_unknown(raw):
    assert isinstance(parse_variable(raw), str | Unknown)


def test_what_is_written_into_the_loaders_variables_is_read_again():
    assert parse_variable(b"\7\0\0\0" + format_text("naïve.conf")) == "naïve.conf"
    before = Before(default="a*.conf", last="")
    assert parse_before(format_before(before)) == before
    assert isinstance(parse_before('{"default": "a"}'), Unknown)


def test_features_are_the_number_behind_the_attributes():
    assert parse_features(b"\7\0\0\0" + b"\5".ljust(8, b"\0")) == 5
    assert isinstance(parse_features(b"\7\0\0\0\5"), Unknown)


@pytest.mark.parametrize(
    ("info", "can"),
    [("systemd-boot 257.9-1~deb13u1", False), ("systemd-boot 258-1", True), ("GRUB 2.12", False)],
)
def test_newer_loaders_can_reboot_after_an_entry_that_fails(info, *, can):
    assert can_reboot_on_error(info) is can


@pytest.mark.parametrize(
    ("settings", "reboots"),
    [
        ("timeout 3\n", False),
        ("reboot-on-error Yes\n", True),
        ("reboot-on-error yes\nreboot-on-error perhaps\n", True),
        ("reboot-on-error yes\nreboot-on-error auto\n", False),
        ("reboot-on-error 0\n", False),
    ],
)
def test_only_a_yes_reboots_whatever_entry_fails(settings, *, reboots):
    assert reboots_on_error(settings) is reboots
