"""systemd-boot's menu: patterns, variables, and the entry that all settings lead to."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.answers import why_not
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.booted_entry import find_booted_entry
from trialboot.core.menus.menu import (
    KNOWN_GOOD,
    SYSTEMD_BOOT,
    MenuEntry,
    ResolvedEntry,
    resolve_next_boot_entry,
    resolve_wanted_entry,
)
from trialboot.core.menus.systemd_boot import (
    ENTRY_DEFAULT,
    ENTRY_ONE_SHOT,
    OURS,
    EntrySelectionSettings,
    OriginalLoaderSettings,
    build_menu,
    encode_string_variable,
    entry_image_path,
    format_known_good_entry,
    format_original_settings,
    glob_for_entry_id,
    ids_have_boot_counters,
    is_reboot_on_error_enabled,
    parse_entry_ids,
    parse_loader_conf_setting,
    parse_loader_features,
    parse_original_settings,
    parse_string_variable,
    supports_reboot_on_error,
    why_menu_waits_for_key,
)
from trialboot.core.menus.uki import ImageFile, ImageSection, UnifiedImage

OLD, NEW = "debian-6.1.0-56-amd64.conf", "debian-6.12.117-amd64.conf"


def file_of(name, *more, linux="linux /l"):
    return EntryFile(name=name, text="\n".join((linux, f"options root={name}", *more)))


FILES = (file_of(OLD, "initrd /i", "initrd /j"), file_of(NEW, "title New"))


def made(files=FILES, images=(), **choices):
    return build_menu(files, images, EntrySelectionSettings(**choices))


def answer(files=FILES, images=(), **choices):
    found = resolve_next_boot_entry(made(files, images, **choices))
    return found.entry.id if isinstance(found, ResolvedEntry) else found.why


def variable(text):
    return b"\x07\0\0\0" + text.encode("utf-16-le") + b"\0\0"


def test_entry_id_is_its_file_name_and_its_paths_are_absolute():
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
def test_default_entry_follows_systemd_boot_precedence_rules(choices, entry):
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
def test_infinite_timeout_is_reported_as_waiting_for_key(settings, variable, where):
    assert why_menu_waits_for_key(settings, variable) == (
        where and f"{where}the menu waits for a key"
    )


def test_backslashes_in_paths_are_converted_to_slashes():
    file = file_of(NEW, "initrd \\a\\initrd", linux="linux \\a\\linux")
    assert entry_image_path(file) == "/boot/a/linux"
    (entry,) = made([file]).entries
    assert (entry.kernel, entry.initrds) == ("/boot/a/linux", ("/boot/a/initrd",))


def test_wanted_entry_ignores_one_shot():
    menu = made(file=OLD, once=NEW)
    found = resolve_wanted_entry(menu)
    assert (found.entry.id, found.fell_back, menu.once) == (OLD, False, NEW)


def test_loader_falls_back_if_default_matches_no_entry():
    found = resolve_next_boot_entry(made(file="gone"))
    assert found.fell_back


def test_entry_with_no_tries_left_sorts_last_but_can_be_selected():
    worn = file_of("debian-9+0-3.conf")
    assert answer([*FILES, worn]) == NEW
    assert answer([*FILES, worn], file="debian-9*") == "debian-9.conf"
    assert answer([*FILES, file_of("debian-9+2-1.conf")]) == "debian-9.conf"


def unread(*names):
    odd = Unknown("it is no PE file")
    return [ImageFile(name=name, folder="/boot", image=odd) for name in names]


def test_next_entry_is_unknown_if_unreadable_uki_could_sort_first():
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


def test_uki_is_sorted_by_os_release_fields():
    newer = unified("z+3.efi", sort_key="debian", version="7", title="Debian 7")
    keyed = file_of("a.conf", "sort-key debian", "version 6")
    menu = build_menu([keyed, *FILES], [newer], EntrySelectionSettings())
    entry = menu.entries[0]
    assert [e.id for e in menu.entries] == ["z.efi", "a.conf", NEW, OLD]
    assert (entry.kernel, entry.arguments) == ("/efi/EFI/Linux/z+3.efi", "ro x")
    assert (entry.name, entry.image, entry.title) == ("z+3.efi", newer.image, "Debian 7")
    assert answer([keyed], [unified("b.efi", sort_key="debian", version="5")]) == "a.conf"


def test_different_entries_with_same_id_are_marked_uncertain():
    twins = [file_of("a.conf"), file_of("a+3.conf")]
    assert "but for the counter of tries" in answer(twins)
    assert answer([*twins, *FILES], file=NEW) == NEW


def test_identical_entries_with_and_without_counter_are_merged():
    """kernel-install leaves both after it has made an initrd anew."""
    blessed = file_of("a.conf")
    twins = [blessed, replace(blessed, name="a+3.conf")]
    assert answer(twins) == "a.conf"
    assert [entry.id for entry in made(twins).entries] == ["a.conf"]


# --- our own entry -----------------------------------------------------------------------------

OUR_FILES = (("linux", "/trialboot/ab/vmlinuz"), ("initrd", "/trialboot/ab/initrd.img"))
OUR_FILE = EntryFile(
    name=OURS,
    text=format_known_good_entry("6.1", OUR_FILES, "root=x trialboot.boot=ab"),
)


def test_known_good_entry_sorts_first_and_has_loader_independent_id():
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
        (EntrySelectionSettings(), NEW),
        (EntrySelectionSettings(default=OURS), NEW),
        (EntrySelectionSettings(default=OURS.upper(), file=OLD), OLD),
        (EntrySelectionSettings(default=OURS, before=OriginalLoaderSettings(default=OLD)), OLD),
        (
            EntrySelectionSettings(
                default=OURS, before=OriginalLoaderSettings(default="@saved", last=OLD)
            ),
            OLD,
        ),
        (
            EntrySelectionSettings(
                default=OURS, file="@saved", before=OriginalLoaderSettings(last=OLD)
            ),
            OLD,
        ),
        (EntrySelectionSettings(default=OLD, before=OriginalLoaderSettings(default=NEW)), OLD),
        (EntrySelectionSettings(default="@saved", last=OURS), NEW),
        (EntrySelectionSettings(file="trialboot*"), NEW),
    ],
)
def test_host_default_is_found_while_known_good_is_pinned(choices, host_default):
    menu = build_menu([*FILES, OUR_FILE], [], choices)
    assert menu.host_default == host_default
    found = resolve_wanted_entry(menu)
    assert (found.entry.id, found.fell_back) == (host_default, False)


def test_host_default_is_empty_if_not_pinned_or_host_has_no_entries():
    assert made(file=OLD).host_default == ""
    assert made(default=OURS).host_default == NEW
    assert made([OUR_FILE]).host_default == ""


def test_wanted_entry_is_unknown_if_original_default_is_auto_detected_entry():
    before = OriginalLoaderSettings(default="auto-windows")
    assert "whether it finds this entry" in why_not(
        resolve_wanted_entry(made([*FILES, OUR_FILE], default=OURS, before=before))
    )


@pytest.mark.parametrize("options", ["a\nlinux /evil", "", " a", '"a"', "a\rb"])
def test_options_not_expressible_in_entry_file_are_rejected(options):
    with pytest.raises(ValueError, match="no boot entry can say"):
        format_known_good_entry("6.1", OUR_FILES, options)


@given(st.text(max_size=80) | st.text("ab =\"'\\\t\n\r#", max_size=20))
def test_arbitrary_cmdline_is_written_verbatim_or_rejected(line):
    try:
        text = format_known_good_entry("6.1", OUR_FILES, line)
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
def test_entry_id_is_stable_as_boot_counter_changes(name, left, done, ending):
    names = [f"{name}+{left + 1}{ending}", f"{name}+{left}-{done}{ending}"]
    menus = [made([file_of(each)], once=each, booted=each) for each in names]
    (first,), (second,) = (menu.entries for menu in menus)
    assert first.id == second.id == menus[0].once == menus[1].once == menus[1].booted
    assert [first.name, second.name] == [each.lower() for each in names]


@given(st.text(), st.text())
def test_backup_of_efi_variables_survives_formatting_and_parsing(default, last):
    before = OriginalLoaderSettings(default=default, last=last)
    assert parse_original_settings(format_original_settings(before)) == before


@given(st.text(max_size=50) | st.just("[" * 100000))
def test_arbitrary_text_parses_to_backup_of_efi_variables_or_unknown(text):
    assert isinstance(parse_original_settings(text), OriginalLoaderSettings | Unknown)


def test_preferred_entry_with_no_tries_left_is_skipped():
    worn = file_of("debian-9+0-3.conf")
    assert answer([*FILES, worn], preferred="debian-9*", default=OLD) == OLD


def test_preferred_entry_of_host_is_found_while_known_good_is_pinned():
    before = OriginalLoaderSettings(default=NEW, preferred=OLD)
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
def test_whether_ids_have_boot_counters_is_inferred_from_version_or_names(info, names, counted):
    assert ids_have_boot_counters(info, names) is counted


@pytest.mark.parametrize("setting", ["debian-9+3.conf", "debian-9.conf"])
def test_default_must_include_boot_counter_exactly_if_entry_ids_do(setting):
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
def test_glob_for_entry_matches_only_that_entry_with_any_boot_counter(names, pattern):
    files = [file_of(name) for name in names]
    entries = made(files).entries
    entry = next(entry for entry in entries if entry.name == names[0])
    assert glob_for_entry_id(entries, entry) == pattern
    assert glob_for_entry_id(entries, entry, "systemd-boot 250.4") == pattern
    assert glob_for_entry_id(entries, entry, "systemd-boot 249.11-0ubuntu3") == entry.name
    for is_counted in (True, False, None):
        counted = None if "+" in pattern else is_counted
        assert made(files, once=pattern, is_counted=counted).once == entry.id


def test_entry_names_are_parsed_from_efi_variable():
    raw = b"\7\0\0\0" + "a+3.conf\0b.conf\0".encode("utf-16-le")
    assert parse_entry_ids(raw) == ("a+3.conf", "b.conf")
    assert parse_entry_ids(b"") == ()


def test_backup_in_old_format_is_accepted_but_other_json_is_rejected():
    older = parse_original_settings('{"default": "a", "last": "b"}')
    assert older == OriginalLoaderSettings(default="a", last="b")
    assert isinstance(parse_original_settings("{}"), Unknown)
    assert isinstance(parse_original_settings("[]"), Unknown)


@given(st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"]), max_size=99))
def test_arbitrary_text_round_trips_through_efi_variable(text):
    assert parse_string_variable(b"\7\0\0\0" + encode_string_variable(text)) == text


@given(st.binary(max_size=20))
def test_loader_features_must_be_exactly_eight_bytes(raw):
    found = parse_loader_features(raw)
    assert isinstance(found, int) is (len(raw) == 12)
    assert parse_loader_features(b"\7\0\0\0\x0c" + bytes(7)) == ENTRY_DEFAULT | ENTRY_ONE_SHOT


def test_next_entry_is_unknown_if_unreadable_entry_could_sort_first():
    refused = EntryFile(name="big.conf", text=Unknown("it is too large"))
    assert "it is too large" in answer([*FILES, refused])
    assert answer([*FILES, refused], file=NEW) == NEW


@pytest.mark.parametrize("setting", ["once", "default", "file"])
def test_auto_detected_entry_as_default_or_one_shot_gives_unknown(setting):
    asked: dict[str, Any] = {setting: "auto-windows"}
    assert "whether it finds this entry" in answer(**asked)


def test_error_for_empty_menu_asks_whether_esp_is_mounted():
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
def test_entries_ignored_by_systemd_boot_are_skipped(hidden):
    assert answer([*FILES, hidden]) == NEW


def test_architecture_is_compared_case_insensitively():
    assert answer([*FILES, file_of("z.conf", "architecture X64")]) == "z.conf"


@pytest.mark.parametrize("kind", ["efi", "uki", "uki-url"])
def test_efi_and_uki_entry_types_are_reported_as_unsupported(kind):
    assert "not understood yet: /grub.efi" in answer(
        [file_of("z.conf", linux=f"{kind} /grub.efi")]
    )


def test_entry_image_path_returns_local_path_or_empty_string():
    assert (
        entry_image_path(EntryFile(name="a.conf", text="linux a/l", folder="/efi")) == "/efi/a/l"
    )
    assert (
        entry_image_path(EntryFile(name="a.conf", text="efi /a.efi", folder="/efi"))
        == "/efi/a.efi"
    )
    assert entry_image_path(EntryFile(name="a.conf", text="uki-url http://a/b")) == ""
    assert entry_image_path(EntryFile(name="a.conf", text="title a")) == ""
    assert entry_image_path(EntryFile(name="a.conf", text=Unknown("a"))) == ""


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
def test_patterns_match_like_efi_fnmatch(pattern, name, fits):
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
def test_default_is_parsed_from_loader_conf(text, default):
    assert parse_loader_conf_setting(text) == default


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
def test_efi_variable_is_decoded_as_utf16_after_attribute_bytes(raw, text):
    found = parse_string_variable(raw)
    assert isinstance(found, Unknown) if text is None else found == text


def booted(menu, command_line):
    found = find_booted_entry(menu, command_line)
    return found.why if isinstance(found, Unknown) else found


def test_booted_entry_is_identified_from_cmdline():
    menu = made()
    assert booted(menu, f"initrd=\\i initrd=\\j root={OLD}") == OLD
    assert "no entry of the menu" in booted(menu, "root=other")


def test_efi_variable_identifies_booted_entry_if_cmdlines_are_identical():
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
def test_arbitrary_files_and_settings_resolve_to_entry_or_unknown(files, images, first, second):
    given_files = [file_of(f"{name}.conf", text) for name, text in files]
    odd = unread(*(f"{name}.efi" for name in images))
    file = parse_loader_conf_setting(f"default {first}")
    menu = made(given_files, odd, file=file, default=second, once=first, last=second)
    assert isinstance(resolve_next_boot_entry(menu), Unknown | ResolvedEntry)
    assert isinstance(resolve_wanted_entry(menu), Unknown | ResolvedEntry)


@given(st.binary(max_size=100))
def test_arbitrary_bytes_parse_to_variable_or_unknown(raw):
    assert isinstance(parse_string_variable(raw), str | Unknown)


def test_non_ascii_efi_variable_and_backup_are_parsed_back_unchanged():
    assert (
        parse_string_variable(b"\7\0\0\0" + encode_string_variable("naïve.conf")) == "naïve.conf"
    )
    before = OriginalLoaderSettings(default="a*.conf", last="")
    assert parse_original_settings(format_original_settings(before)) == before
    assert isinstance(parse_original_settings('{"default": "a"}'), Unknown)


def test_loader_features_are_parsed_after_attribute_bytes():
    assert parse_loader_features(b"\7\0\0\0" + b"\5".ljust(8, b"\0")) == 5
    assert isinstance(parse_loader_features(b"\7\0\0\0\5"), Unknown)


@pytest.mark.parametrize(
    ("info", "can"),
    [("systemd-boot 257.9-1~deb13u1", False), ("systemd-boot 258-1", True), ("GRUB 2.12", False)],
)
def test_reboot_on_error_is_supported_from_systemd_boot_258(info, *, can):
    assert supports_reboot_on_error(info) is can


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
def test_reboot_on_error_is_enabled_only_if_last_valid_value_is_yes(settings, *, reboots):
    assert is_reboot_on_error_enabled(settings) is reboots
