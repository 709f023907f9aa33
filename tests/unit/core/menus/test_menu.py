"""The menu, GRUB's files and their words: parsed, resolved, written back."""

import shlex
import string
from dataclasses import replace
from itertools import product
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from tests.unit.answers import known, why_not
from tests.unit.core.menus.menus import menu_of
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.formats.kernel_command_line import OUR_PANIC
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.booted_entry import find_booted_entry, find_entry_of_booted_kernel
from trialboot.core.menus.grub import (
    GrubScriptFile,
    format_environment,
    list_sourced_files,
    parse_environment,
    parse_menu,
    uses_blscfg,
)
from trialboot.core.menus.grub_lexer import (
    quote_command_line,
    split_commands,
    to_kernel_command_line,
)
from trialboot.core.menus.grub_saved_default import with_default_entry as with_saved_default
from trialboot.core.menus.menu import (
    GRUB,
    GRUB_BLS,
    KNOWN_GOOD,
    NOT_STARTED,
    SYSTEMD_BOOT,
    Menu,
    ResolvedEntry,
    may_have_one_shot,
    resolve_next_boot_entry,
    resolve_one_shot_entry_id,
    resolve_wanted_entry,
    why_default_not_pinned,
)

LOADERS = Path(__file__).parents[2] / "loaders"
PLAIN = (LOADERS / "debian12-grub.cfg").read_text(encoding="utf-8")
OURS = (LOADERS / "debian12-grub-known-good.cfg").read_text(encoding="utf-8")
UUID = "5f0c6b3e-1111-2222-3333-444455556666"
SIMPLE = f"gnulinux-simple-{UUID}"
ADVANCED = f"gnulinux-advanced-{UUID}"
OLD = f"{ADVANCED}>gnulinux-6.1.0-56-amd64-advanced-{UUID}"
NEW = f"{ADVANCED}>gnulinux-6.12.117-amd64-advanced-{UUID}"
PLAIN_LINE = 'root=/dev/sda2 ro "dyndbg=file x.c +p" quiet panic=10'
SAVED_DEFAULT = PLAIN.replace('default="0"', 'default="${saved_entry}"')


def resolved(answer):
    assert isinstance(answer, ResolvedEntry), answer
    return answer.entry.id, answer.fell_back


def with_default(spec):
    return PLAIN.replace('default="0"', f"default='{spec}'")


def test_known_good_counts_as_pinned_only_if_it_is_the_saved_entry():
    assert why_default_not_pinned(menu_of(OURS, saved_entry=KNOWN_GOOD)) == ""
    assert why_default_not_pinned(menu_of(OURS, saved_entry=KNOWN_GOOD, next_entry=NEW)) == ""
    other = "the boot loader's default is no longer the known-good"
    assert why_default_not_pinned(menu_of(OURS, saved_entry=NEW)) == other
    # GRUB takes the first entry, which is ours.
    chance = "the boot loader has no default, and takes the first of its menu"
    assert why_default_not_pinned(menu_of(OURS, saved_entry="gone")) == chance
    assert why_default_not_pinned(menu_of(OURS)) == chance
    assert isinstance(why_default_not_pinned(menu_of(OURS, saved_entry="1st")), Unknown)


def test_debian_menu_is_parsed_including_submenu():
    menu = menu_of(PLAIN)
    assert [entry.place for entry in menu.entries] == [(0,), (1, 0), (1, 1), (1, 2), (1, 3)]
    assert menu.submenus[0].id == ADVANCED
    first = menu.entries[0]
    assert (first.id, first.title, first.kernel, first.initrds, first.arguments) == (
        SIMPLE,
        "Debian GNU/Linux",
        "/vmlinuz-6.12.117-amd64",
        ("/initrd.img-6.12.117-amd64",),
        PLAIN_LINE,
    )
    assert (menu.default_spec, menu.host_default, menu.known_good) == ("0", "", "")


def test_menu_of_armed_host_boots_known_good_and_remembers_original_default():
    menu = menu_of(OURS, saved_entry=KNOWN_GOOD)
    assert (menu.default_spec, menu.host_default, menu.known_good) == ("saved", "0", "aaaa")
    assert resolved(resolve_next_boot_entry(menu)) == (KNOWN_GOOD, False)
    assert resolved(resolve_wanted_entry(menu)) == (SIMPLE, False)


@pytest.mark.parametrize(
    ("spec", "entry", "fell_back"),
    [
        ("0", SIMPLE, False),
        ("1", NEW, False),
        ("1>2", OLD, False),
        (OLD, OLD, False),
        (f"{ADVANCED}>Debian GNU/Linux, with Linux 6.1.0-56-amd64", OLD, False),
        ("Advanced options for Debian GNU/Linux", NEW, False),
        ("Debian GNU/Linux", SIMPLE, False),
        (f"{ADVANCED}>nothing", NEW, True),
        ("7", SIMPLE, True),
        ("nothing", SIMPLE, True),
        (f"{SIMPLE}>2", SIMPLE, False),
    ],
)
def test_default_is_resolved_by_index_id_or_title_as_in_grub(spec, entry, fell_back):
    assert resolved(resolve_next_boot_entry(menu_of(with_default(spec)))) == (
        entry,
        bool(fell_back),
    )


@pytest.mark.parametrize(
    ("more", "environment", "place"),
    [
        ("", {}, ""),
        ("", {"next_entry": OLD}, ""),
        ("", {"initrdfail": "1", "prev_entry": OLD}, ""),
        ("menuentry 'a' {\n set default=1\n}\n", {}, ""),
        ("set default=1\n", {}, "custom.cfg, line 1"),
        ('if [ -z "$next_entry" ]; then\n set default=1\nfi\n', {}, "custom.cfg, line 2"),
    ],
)
def test_script_line_that_overrides_one_shot_is_reported(more, environment, place):
    files = [
        GrubScriptFile("grub.cfg", f"{PLAIN}source $prefix/custom.cfg\n"),
        GrubScriptFile("custom.cfg", more),
    ]
    menu = known(parse_menu(files, environment))
    assert menu.sets_default == place


def test_menu_without_next_entry_support_is_reported():
    assert menu_of(_entries("a")).sets_default == "grub.cfg"


def test_empty_default_falls_back_to_first_entry():
    assert resolved(resolve_next_boot_entry(menu_of(SAVED_DEFAULT))) == (SIMPLE, True)


def test_one_shot_takes_precedence_over_default():
    answer = resolve_next_boot_entry(menu_of(SAVED_DEFAULT, saved_entry=SIMPLE, next_entry=OLD))
    assert resolved(answer) == (OLD, False)
    assert isinstance(answer, ResolvedEntry)
    assert answer.why.startswith("one-shot")


ONCE_MORE = {"saved_entry": OLD, "prev_saved_entry": SIMPLE}


@pytest.mark.parametrize(
    ("text", "environment", "then", "afterwards"),
    [
        (SAVED_DEFAULT, ONCE_MORE, OLD, SIMPLE),
        (SAVED_DEFAULT, {"saved_entry": OLD, "prev_saved_entry": ""}, OLD, OLD),
        (SAVED_DEFAULT, {**ONCE_MORE, "next_entry": NEW}, NEW, SIMPLE),
        (PLAIN, {"saved_entry": OLD, "prev_saved_entry": NEW}, SIMPLE, SIMPLE),
        (OURS, {"saved_entry": KNOWN_GOOD, "prev_saved_entry": OLD}, KNOWN_GOOD, OLD),
        (SAVED_DEFAULT.replace("${prev_saved_entry}", ""), ONCE_MORE, OLD, OLD),
    ],
)
def test_prev_saved_entry_becomes_default_after_next_boot(text, environment, then, afterwards):
    menu = menu_of(text, **environment)
    assert resolved(resolve_next_boot_entry(menu))[0] == then
    assert resolved(resolve_next_boot_entry(replace(menu, once="")))[0] == afterwards


def test_known_good_does_not_count_as_pinned_while_prev_saved_entry_is_set():
    menu = menu_of(OURS, saved_entry=KNOWN_GOOD, prev_saved_entry=OLD)
    assert why_default_not_pinned(menu) == "the boot loader's default is no longer the known-good"
    repaired = with_saved_default({"saved_entry": KNOWN_GOOD, "prev_saved_entry": OLD}, KNOWN_GOOD)
    assert why_default_not_pinned(menu_of(OURS, **repaired)) == ""


def _entries(*names):
    return "".join(f"menuentry 'Title {n}' --id {n} {{\n linux /{n}\n}}\n" for n in names)


def _on_efi(text):
    return f'if [ "${{grub_platform}}" = efi ]; then\n{text}fi\n'


ONE_LINE = 'if [ $grub_platform = efi ]; then menuentry "Title e" --id e { linux /e; }; fi\n'
SPELLINGS = [
    _on_efi(_entries("e")),
    ONE_LINE,
    ONE_LINE.replace("$grub_platform", '"$grub_platform"').replace("then", "\nthen\n"),
    f"if [ $grub_cpu = i386 ]; then\n true\nelse\n{_entries('e')}fi\n",
    f"if [ $grub_cpu = i386 ]; then\n true\nelif [ $cmdpath ]; then\n{_entries('e')}fi\n",
    f"for n in $cmdpath; do\n{_entries('e')}done\n",
    "until [ $grub_cpu = i386 ]; do menuentry 'Title e' --id e { linux /e; }; done\n",
    f"function late {{\n{_entries('e')}}}\nif search --file /x; then late; fi\n",
]


@pytest.mark.parametrize("perhaps", SPELLINGS)
@pytest.mark.parametrize(
    ("spec", "entry"),
    [
        ("0", "a"),
        ("1", None),
        ("2", None),
        ("3", "a"),
        ("a", "a"),
        ("e", None),
        ("Title e", None),
        ("b", "b"),
        ("Title b", "b"),
        ("nothing", "a"),
        ("", "a"),
    ],
)
def test_next_entry_is_unknown_if_it_depends_on_conditional_entry(perhaps, spec, entry):
    text = f'load_env\n{_entries("a")}{perhaps}{_entries("b")}set default="$saved_entry"\n'
    menu = menu_of(text, saved_entry=spec)
    assert [(known.id, known.perhaps) for known in menu.entries] == [
        ("a", False),
        ("e", True),
        ("b", False),
    ]
    answer = resolve_next_boot_entry(menu)
    if entry is not None:
        assert resolved(answer)[0] == entry
    else:
        assert isinstance(answer, Unknown)
        assert answer.why.endswith("whether the menu has «Title e» is decided by the boot")


@pytest.mark.parametrize("spec", ["", "0", "nothing", "9"])
def test_next_entry_is_unknown_if_grub_falls_back_to_conditional_first_entry(spec):
    menu = menu_of(_on_efi(_entries("e")) + _entries("b"), next_entry=spec)
    assert isinstance(resolve_next_boot_entry(menu), Unknown)
    assert resolved(resolve_next_boot_entry(replace(menu, once="b"))) == ("b", False)


def test_submenu_path_is_unknown_only_if_it_depends_on_conditional_entry():
    sub = f"submenu 'Sub' --id sub {{\n{_entries('a')}{_on_efi(_entries('e'))}{_entries('b')}}}\n"
    menu = menu_of(_entries("top") + sub + _on_efi(_entries("last")))
    assert resolved(resolve_next_boot_entry(replace(menu, once="sub>0")))[0] == "sub>a"
    assert resolved(resolve_next_boot_entry(replace(menu, once="1>b")))[0] == "sub>b"
    assert isinstance(resolve_next_boot_entry(replace(menu, once="sub>2")), Unknown)
    whole = menu_of(_entries("top") + _on_efi(sub))
    assert isinstance(resolve_next_boot_entry(replace(whole, once="sub>a")), Unknown)


def test_entries_inside_if_block_are_resolved_if_condition_is_known():
    condition = 'load_env\nif [ "${recordfail}" = 1 ]; then\n'
    text = f"{condition}{_entries('a')}else\n{_entries('b')}fi\n"
    assert resolved(resolve_next_boot_entry(menu_of(text))) == ("b", False)
    assert resolved(resolve_next_boot_entry(menu_of(text, recordfail="1"))) == ("a", False)
    three = text.replace("else", f"elif [ $grub_cpu = i386 ]; then\n{_entries('c')}else")
    assert resolved(resolve_next_boot_entry(menu_of(three, recordfail="1"))) == ("a", False)
    assert [e.id for e in menu_of(three, recordfail="1").entries] == ["a"]
    assert [(e.id, e.perhaps) for e in menu_of(three).entries] == [("c", True), ("b", True)]


LAST_ANSWER = (
    'if [ "${next_entry}" ]; then\n set default="${next_entry}"\nelse\n set default=1\nfi\n'
)


@pytest.mark.parametrize(
    "text", [LAST_ANSWER, LAST_ANSWER.replace('[ "', '[ -n "'), "set default=1\n", "default=1\n"]
)
def test_hard_coded_default_is_found_with_or_without_next_entry_check(text):
    assert menu_of(text + _entries("a", "b")).default_spec == "1"


@pytest.mark.parametrize(
    "text",
    [
        _on_efi("set default=1\n"),
        _on_efi("default=1\n"),
        'set default="${cmdpath}"\n',
        "if [ $cmdpath ]; then set default=1; fi\n",
        f"if [ $cmdpath ]; then\n true\nelse\n{LAST_ANSWER}fi\n",
        LAST_ANSWER.replace("else", "elif [ $cmdpath ]; then"),
        LAST_ANSWER.replace("else", "elif [ $cmdpath ]; then\n true\nelse"),
        "function f {\n set default=1\n}\nif search --file /x; then f; fi\n",
        "for n in $cmdpath; do set default=1; done\n",
        "regexp --set=1:default '(.*)' $cmdpath\n",
        "load_env --file /x default\n",
        "if [ -d /x ]; then set default=1; fi\n",
        "while [ -f /x ]; do set default=1; done\n",
    ],
)
def test_menu_is_unknown_if_default_depends_on_boot_time_state(text):
    menu = parse_menu(text + _entries("a", "b"), {})
    assert isinstance(menu, Unknown)
    assert "depends on the boot" in menu.why


@pytest.mark.parametrize(
    ("text", "default"),
    [
        ("function f {\n set default=b\n}\n", "a"),
        ("function f {\n set default=$1\n}\nf b\n", "b"),
        ("function f {\n return\n set default=b\n}\nf\n", "a"),
        ("function f {\n false\n}\nif f; then set default=b; fi\n", "a"),
        ("if [ $nobody_sets_it ]; then set default=b; fi\n", "b"),  # [ ] is true to GRUB
        ('if [ "$nobody_sets_it" ]; then set default=b; fi\n', "a"),
        ("if [ 2 -gt 10 -o ! a = b ]; then set default=b; fi\n", "b"),
        ("if [ ( a = b ) -o -z x ]; then set default=b; fi\n", "a"),
        ("if [ -s $prefix/grubenv -a -f $prefix/custom.cfg ]; then set default=b; fi\n", "a"),
        ("if [ x -o $nobody_sets_it = x ]; then set default=b; fi\n", "a"),  # -o = x
        ("if [ x = x -a ! -a y = z ]; then set default=b; fi\n", "b"),
        ("if [ 010 -eq 8 -a 0x1F -eq 31 -a -2 -lt x -a 08 -eq 8 ]; then set default=b; fi\n", "b"),
        ("for n in a b; do set default=$n; done\n", "b"),
        ("set n=\nuntil [ x$n = xyy ]; do set n=y$n; done\nset default=b$n\n", "a"),
        ("set names='b a'\nset default=$names\n", "b"),
        ("set x=de\n${x}fault=b\n", "b"),
        ("set default=b\nunset default\n", "a"),
        ("set default=1\n", "b"),
        ('set default="${nobody_sets_it}"\n', "a"),
        ("menuentry 'x' {\n set default=b\n}\nset default=a\n", "a"),
        ("set n='  b  a'\nset default=$n\n", "b"),
        ("set n='b  a'\nset default=$n$n\n", "b"),
        ("set n=' b'\nif [ x$n = x ]; then true; else set default=b; fi\n", "b"),
        ("false\nif [ $? = 1 ]; then set default=b; fi\n", "b"),
        ("function f {\n f\n}\nf\nset default=b\n", "b"),
        ("return\nset default=b\n", "b"),
        ("configfile $prefix/custom.cfg\nset default=b\n", "b"),
        ("set n='default=b'\neval \"set $n\"\n", "b"),
        ("set n=' '\nset x='b '\nif [ x${n}y = xy ]; then set default=$x$n; fi\n", "b"),
        ("$nobody_sets_it\nset n=' b'\nset default=b\nset $n default=a\n", "b"),
        ("set n=\nset $n default=b\n", "b"),
        ("set a=1 default=b\n", "a"),
        ("export default=b\n", "a"),
        ("a=1\ndefault=b\nunset a default\n", "b"),
        ("if ! false; then set default=b; fi\n", "b"),
        ("if ! [ x = x ]; then true; else set default=b; fi\n", "b"),
        ("if ! [ $cmdpath = x ]; then true; fi\nset default=b\n", "b"),
        ("function echo {\n set default=b\n}\necho x\n", "a"),
        ("function f {\n return 1\n}\nif f; then set default=b; fi\n", "a"),
        ("function f {\n false\n return 0\n}\nif f; then set default=b; fi\n", "b"),
        ("function f {\n return\n}\nif [ $cmdpath ]; then f; fi\nset default=b\n", "b"),
        ('false\nif [ "$?" = 1 ]; then set default=b; fi\n', "b"),
        ("set x4G=b\nset default=$1x\nset default=$x4G\n", "b"),
        ("while false; do set default=b; done\n", "a"),
        ("false\nsource $prefix/custom.cfg\nif [ $? = 0 ]; then set default=b; fi\n", "b"),
        ("set default=b\nload_env --file=/x trialboot_a\n", "b"),
        ("set default=b\nload_env -s -f $prefix/custom.cfg\nsave_env -f /x default\n", "b"),
        ("save_env default\nset default=b\nload_env default nothing\n", "b"),
        ("true; function f { set default=a; }; f; function f { set default=b; }\n", "b"),
        ("function f {\n for x in b a; do\n  return\n done\n}\nf\nset default=$x\n", "b"),
        ("function f {\n shift\n set default=$1$#\n}\nf a b\nset default=b$default\n", "a"),
        ("function f {\n shift; set default=$1; shift 7; shift x\n}\nf a b\n", "b"),
        ("function f {\n setparams x b; set default=$2\n}\nf a\nshift; setparams a\n", "b"),
        ("function f {\n for x in \"$@\"; do set default=$x; done\n}\nf 'a a' b\n", "b"),
        ("function f {\n set default=$#\n}\nf x\nif [ x$# = x ]; then true; fi\n", "b"),
        ("set default=b\nfor x in a*; do true; done\nif [ $x = a* ]; then true; fi\n", "b"),
        ("set default=b\nsave_env default\nset default=a\nload_env\n", "b"),
    ],
)
def test_script_evaluation_follows_grub_semantics(text, default):
    assert resolved(resolve_next_boot_entry(menu_of(text + _entries("a", "b"))))[0] == default


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("true && set default=b\n", "line 7: «&» is a syntax error to GRUB there"),
        ("set default=more>b\n", "line 7: «>» is a"),
        ("menuentry 'c' {\n linux /c || true\n}\n", "line 8: «|» is a"),
        ("menuentry 'Bob's' {\n linux /b\n}\nset default=b\n", "line 7: «'» is a syntax error"),
        ("for n in a b; do set default=$n; break; done\n", "line 7: what «break» does is not"),
        ("if true; fi\n", "line 7: «fi» is a"),
        ("function f {\n if [ $cmdpath ]; then shift; fi\n}\nf x\n", "line 8: which arguments a"),
        ("load_env -f /x\n", "line 7: it loads all variables of another file: «/x»"),
        ("menuentry c --source 'linux /c'\n", "line 7: an entry from a text is not followed"),
        ("if [ -f /x ]; then source /x; fi\n", "line 7: it goes on in another file: «/x»"),
        ("blscfg\n", "line 7: it goes on in another file: «blscfg»"),
        ("configfile /x\n", "line 7: another file has the menu: «/x»"),
        ("while true; do echo x; done\n", "line 7: its loops do not end"),
        ("submenu 'a' {\n" * 16_000, "line 67: more than 60 blocks are nested"),
        (f"eval '{'m { ' * 100}'\n", "line 7: in a text, line 1: more than 60 blocks"),
        (
            "function f {\n if [ $cmdpath ]; then return; fi\n set default=b\n}\nf\n",
            "line 8: whether a function ends here is decided by the boot",
        ),
    ],
)
def test_unsupported_construct_is_reported_with_line_number(text, why):
    menu = parse_menu(_entries("a", "b") + text, {})
    assert isinstance(menu, Unknown)
    assert menu.why.startswith(f"unevaluable grub.cfg, {why}")


def test_syntax_error_in_sourced_file_reports_file_name():
    files = [GrubScriptFile("grub.cfg", "source /x\n"), GrubScriptFile("/x", "true\na & b\n")]
    menu = parse_menu(files, {})
    assert isinstance(menu, Unknown)
    assert menu.why.startswith("unevaluable /x, line 2: ")


FIRMWARE = """\
if [ "$grub_platform" = "efi" ]; then
	fwsetup --is-supported
	if [ "$?" = 0 ]; then
		menuentry 'UEFI Firmware Settings' $menuentry_id_option 'uefi-firmware' {
			fwsetup
		}
	fi
fi
"""


def test_default_index_after_firmware_setup_entry_is_ambiguous_only_on_efi():
    """Debian 13 asks with `$?` whether the firmware has settings: only the boot knows."""
    text = f"set default=2\n{_entries('a')}{FIRMWARE}{_entries('mine', 'other')}"
    menu = known(parse_menu(text, {}, platform="efi"))
    assert isinstance(resolve_next_boot_entry(menu), Unknown)
    menu = known(parse_menu(text, {}, platform="pc"))
    assert resolved(resolve_next_boot_entry(menu))[0] == "other"


def test_grub_platform_condition_is_resolved_for_known_platform():
    text = _on_efi(_entries("e")) + _entries("a")
    for platform, first in (("efi", "e"), ("pc", "a")):
        menu = known(parse_menu(text, {}, platform=platform))
        assert resolved(resolve_next_boot_entry(menu))[0] == first


def test_recursive_source_command_does_not_loop():
    custom = GrubScriptFile("custom.cfg", "set default=b\nsource $prefix/custom.cfg\n")
    menu = known(
        parse_menu([GrubScriptFile("grub.cfg", _entries("a", "b") + custom.text), custom], {})
    )
    assert resolved(resolve_next_boot_entry(menu))[0] == "b"


def test_source_command_with_bare_file_name_loads_nothing():
    for name, default in (("custom.cfg", "a"), ("$prefix/custom.cfg", "b")):
        text = f"{_entries('a', 'b')}source {name}\n"
        menu = known(
            parse_menu(
                [
                    GrubScriptFile("grub.cfg", text),
                    GrubScriptFile("custom.cfg", "set default=b\n"),
                ],
                {},
            )
        )
        assert resolved(resolve_next_boot_entry(menu))[0] == default


@pytest.mark.parametrize(
    ("find", "disk", "hint"),
    [
        ("search --no-floppy --fs-uuid --set=root --hint-bios=hd0,gpt2 A", "A", ""),
        ("search -u A -s root", "A", ""),
        ("search --fs-uuid --set A", "A", ""),
        ("search --fs-uuid --set=x A", "", ""),
        ("search --fs-uuid A --set x", "", ""),
        ("search --fs-uuid A", "", ""),
        ("search.fs_uuid A root hd0,gpt2", "A", ""),
        ("set root='hd0,gpt2'", "(hd0,gpt2)", ""),
        ("set root=(hd0,gpt2)\n search --fs-uuid --set=root A", "A", "(hd0,gpt2)"),
        ("set root='hd0,gpt2'\n search --fs-uuid --set=x A", "(hd0,gpt2)", ""),
        ("set root='hd0,gpt2'\n search -u -s root B\n search -u -s root A", "A", ""),
    ],
)
def test_disk_of_entry_comes_from_search_command_or_root_variable(find, disk, hint):
    """The device before the search is a hint of the same disk."""
    (entry,) = menu_of(f"menuentry 'a' {{\n {find}\n linux /a\n}}\n").entries
    assert (entry.disk, entry.uncertainty) == (disk, "")
    assert entry.hint == ((hint, disk) if hint else ("", ""))


def test_submenu_inherits_root_from_preceding_search():
    menu = menu_of(f"search --fs-uuid --set=root A\nsubmenu 's' {{\n{_entries('a')}}}\n")
    assert [entry.disk for entry in menu.entries] == ["A"]


def test_files_sourced_by_script_are_listed():
    text = 'source "/a b"\nif [ x ]; then source ${prefix}/b.cfg; fi\n. $x/c\nconfigfile /d;'
    assert list_sourced_files(f"{text} source $config_directory/b.cfg") == ("/a", "b.cfg", "/d")


def test_entry_depending_on_initrdfail_is_marked_uncertain():
    """Ubuntu's cloud images try it without an initrd first."""
    body = 'if [ "$initrdfail" = 1 ]; then initrd /i; fi\n initrdfail'
    entry = f"menuentry 'a' {{\n linux /a\n {body}\n}}\n"
    (changing,) = menu_of(entry).entries
    assert "after a boot that failed" in changing.uncertainty
    (same,) = menu_of(entry.replace("initrd /i", "true")).entries
    assert same.uncertainty == ""


@pytest.mark.parametrize("spec", ["0", "1>2", SIMPLE, OLD, "nothing"])
def test_trailing_uefi_settings_entry_does_not_affect_default(spec):
    plain = known(resolve_next_boot_entry(menu_of(with_default(spec))))
    assert resolve_next_boot_entry(menu_of(with_default(spec) + FIRMWARE)) == plain
    armed = menu_of(OURS + FIRMWARE, saved_entry=KNOWN_GOOD)
    assert resolved(resolve_next_boot_entry(armed)) == (KNOWN_GOOD, False)
    assert resolved(resolve_wanted_entry(armed)) == (SIMPLE, False)


def test_next_entry_of_empty_menu_is_unknown():
    assert isinstance(resolve_next_boot_entry(menu_of("")), Unknown)
    assert isinstance(
        resolve_next_boot_entry(menu_of("submenu 'a' --id a {\n true\n}\n")), Unknown
    )


@pytest.mark.parametrize(
    ("host", "admin", "saved", "entry"),
    [
        ("0", "", KNOWN_GOOD, SIMPLE),
        ("1>2", "", KNOWN_GOOD, OLD),
        ("saved", OLD, KNOWN_GOOD, OLD),
        ("saved", OLD, NEW, NEW),
        ("saved", "", KNOWN_GOOD, SIMPLE),
        (OLD, SIMPLE, KNOWN_GOOD, OLD),
        (KNOWN_GOOD, "", KNOWN_GOOD, SIMPLE),
    ],
)
def test_wanted_entry_is_resolved_without_regard_to_pin_or_one_shot(host, admin, saved, entry):
    text = OURS.replace("host_default='0'", f"host_default='{host}'")
    menu = menu_of(text, saved_entry=saved, trialboot_admin_saved=admin, next_entry=NEW)
    assert resolved(resolve_wanted_entry(menu))[0] == entry


def test_wanted_entry_of_unarmed_host_is_menu_default():
    assert resolved(resolve_wanted_entry(menu_of(SAVED_DEFAULT, saved_entry=OLD))) == (OLD, False)
    assert resolved(resolve_wanted_entry(menu_of(with_default("1>2")))) == (OLD, False)


def test_wanted_entry_is_found_when_known_good_is_not_first():
    moved = "menuentry 'a' --id a {\n linux /a\n}\n" + OURS
    menu = menu_of(moved, saved_entry=KNOWN_GOOD)
    assert resolved(resolve_wanted_entry(menu))[0] == "a"


ARGUMENTS = "root=/dev/sda2 ro dyndbg=x quiet"
ONE = f"menuentry 'One' --id one {{\n linux /vmlinuz {ARGUMENTS}\n initrd /initrd\n}}\n"


@pytest.mark.parametrize(
    ("text", "line", "entry"),
    [
        (ONE, f"/vmlinuz {ARGUMENTS}", "one"),
        (ONE, f"(hd0,gpt2)/vmlinuz {ARGUMENTS}", "one"),
        (ONE, f"/vmlinuz {ARGUMENTS} {OUR_PANIC}", "one"),
        (PLAIN, f"/vmlinuz-6.1.0-56-amd64 {PLAIN_LINE}", OLD),
        (OURS, "/trialboot/aaaa/vmlinuz quiet trialboot.boot=aaaa", KNOWN_GOOD),
    ],
)
def test_booted_entry_is_identified_from_cmdline(text, line, entry):
    assert find_booted_entry(menu_of(text), f"BOOT_IMAGE={line}") == entry


@pytest.mark.parametrize(
    ("line", "why"),
    [
        (f"BOOT_IMAGE=/vmlinuz {ARGUMENTS} single", "with these arguments"),
        (ARGUMENTS, "BOOT_IMAGE= is not"),
        ("BOOT_IMAGE=/trialboot/bbbb/vmlinuz trialboot.boot=bbbb", "any more"),
    ],
)
def test_cmdline_matching_no_entry_gives_unknown(line, why):
    assert why in why_not(find_booted_entry(menu_of(ONE), line))


def test_entry_of_booted_kernel_is_found_whatever_its_arguments():
    menu = menu_of(ONE)
    assert find_entry_of_booted_kernel(menu, "BOOT_IMAGE=/vmlinuz other").id == "one"
    assert find_entry_of_booted_kernel(menu, "BOOT_IMAGE=/gone other") is None
    assert find_entry_of_booted_kernel(menu_of(OURS), "BOOT_IMAGE=/trialboot/aaaa/vmlinuz") is None
    selected = replace(menu, loader=SYSTEMD_BOOT, booted="one")
    assert find_entry_of_booted_kernel(selected, "other").id == "one"


@pytest.mark.parametrize(
    ("heading", "body", "line"),
    [
        ("single", "linux /vm ro $2", "/vm ro single"),
        ("/vmlinuz-6 quiet", "linux $2 ro $3", "/vmlinuz-6 ro quiet"),
        ("--class=x y --users --hotkey=z -- --id b", 'linux /k "$@"', "/k A y --id b"),
        ("-x --unknown", "linux /k $#$chosen ${02}", "/k 3a -x"),
    ],
)
def test_menuentry_arguments_become_positional_parameters(heading, body, line):
    (entry,) = menu_of(f"menuentry 'A' --id a {heading} {{\n{body}\n}}\n").entries
    assert (entry.id, entry.uncertainty, f"{entry.kernel} {entry.arguments}") == ("a", "", line)


@pytest.mark.parametrize(
    "heading", ["", "a --help", "a -h", "a --unrestricted=1", "a --id", "a --id -x", "a --users"]
)
def test_menuentry_with_invalid_options_is_skipped(heading):
    menu = menu_of(f"menuentry {heading} {{\n true\n}}\nmenuentry c\n{_entries('b')}")
    assert [(entry.id, entry.place) for entry in menu.entries] == [("b", (0,))]


@pytest.mark.parametrize(
    ("body", "uncertainty"),
    [
        ("linux /a ro\ninitrd /b\ninitrd /c", "more than one initrd"),
        ("linux ${cmdpath} ro", "the boot decides which kernel"),
        ("linux /a\nif [ $cmdpath ]; then linux /b; fi", "the boot decides which kernel"),
        ("linux /a ro\nif [ $cmdpath ]; then initrd /b; fi", "the boot decides which initrd"),
        ("linux /a ro\nif [ $cmdpath ]; then linux /a; fi", "among its arguments"),
        ("linux /a $default", "what ${rest} holds"),
        ("linux /a\nreturn\ninitrd /b", "what «return» does in an entry"),
        ("linux /boot/vmlinuz-*", "the boot decides which kernel it starts: ${files}"),
        ("set x='/boot/vm*'\nlinux $x", "the boot decides which kernel it starts: ${files}"),
        ("function_of_the_menu { true; }", "what ${block} holds"),
    ],
)
def test_entry_is_uncertain_if_kernel_initrd_or_args_are_unpredictable(body, uncertainty):
    function = "function function_of_the_menu {\n linux /a $1\n}\n"
    menu = menu_of(f"{function}menuentry 'a' {{\n{body}\n}}\n")
    assert uncertainty in menu.entries[0].uncertainty
    assert uncertainty in why_not(resolve_next_boot_entry(menu))


@pytest.mark.parametrize(
    ("setting", "spec", "entry"),
    [
        ("true", "s", "s>a"),
        ("true", "s>b", "s>b"),
        ("set default=1", "s", "s>b"),
        ("set default=b", "s>a", "s>b"),
        ("set default=", "s>b", "s>a"),
        ("set default=gone", "s>b", "s>a"),
        ("if [ $cmdpath ]; then set default=b; fi", "s", None),
        ("if [ $cmdpath ]; then set default=b; fi", "top", "top"),
        ("set default=$2", "s", "s>b"),
    ],
)
def test_default_set_inside_submenu_is_honored(setting, spec, entry):
    sub = f"submenu 'S' --id s b {{\n{setting}\n{_entries('a', 'b')}}}\n"
    answer = resolve_next_boot_entry(menu_of(f"set default='{spec}'\n{_entries('top')}{sub}"))
    if entry is not None:
        assert resolved(answer)[0] == entry
    else:
        assert isinstance(answer, Unknown)
        assert answer.why.endswith("the boot decides which entry of «S» is its default")


@pytest.mark.parametrize("spec", [" 1", "010", "0x1", "1x", "6.1-custom"])
def test_default_name_starting_with_digit_gives_unknown(spec):
    assert why_not(
        resolve_next_boot_entry(menu_of(f"{_entries('a', 'b')}set default='{spec}'\n"))
    ).endswith("versions differ over names that start with a digit")


def test_first_entry_boots_if_default_starts_with_submenu_separator():
    assert resolved(
        resolve_next_boot_entry(menu_of(f"{_entries('a', 'b')}set default='>b'\n"))
    ) == ("a", False)


def test_default_in_submenu_with_infinite_timeout_gives_unknown():
    sub = f"submenu 'S' --id s {{\nset timeout=-1\n{_entries('a')}}}\n"
    assert why_not(resolve_next_boot_entry(menu_of(f"{sub}{_entries('b')}"))).endswith(
        "«S» waits for a key"
    )
    assert (
        resolved(resolve_next_boot_entry(menu_of(f"{sub}{_entries('b')}set default=b\n")))[0]
        == "b"
    )


def test_grubenv_variables_are_unset_without_load_env():
    text = f'set default="${{saved_entry}}"\n{_entries("a", "b")}'
    assert resolved(resolve_next_boot_entry(menu_of(text, saved_entry="b"))) == ("a", True)
    assert resolved(resolve_next_boot_entry(menu_of(f"load_env\n{text}", saved_entry="b"))) == (
        "b",
        False,
    )


def test_if_statement_evaluates_current_value_of_default_variable():
    """10_linux of Debian writes such conditions for titles of earlier releases."""
    moved = 'if [ "x$default" = xold ]; then default=b; fi\n'
    text = f"{SAVED_DEFAULT}{_entries('a', 'b')}{moved}"
    assert resolved(resolve_next_boot_entry(menu_of(text, saved_entry="old"))) == ("b", False)
    assert resolved(resolve_next_boot_entry(menu_of(text, next_entry="old", saved_entry="a"))) == (
        "b",
        False,
    )
    assert menu_of(text, saved_entry="a").default_spec == "saved"


def test_one_shot_equal_to_default_is_still_detected():
    assert menu_of(SAVED_DEFAULT, saved_entry=OLD, next_entry=OLD).once == OLD


def test_entry_depending_on_boot_once_is_marked_uncertain():
    entry = 'menuentry a {\n if [ "$boot_once" ]; then linux /x; else linux /a; fi\n}\n'
    menu = menu_of(SAVED_DEFAULT + entry)
    assert [e.id for e in menu.entries if "when it is booted once" in e.uncertainty] == ["a"]


def test_second_entry_with_duplicate_id_resolves_to_unknown():
    """A stock entry that was copied with its id, and is the host's default by its title."""
    copied = f"menuentry 'Tuned' $menuentry_id_option '{SIMPLE}' {{\n linux /a ro isolcpus=2\n}}\n"
    menu = menu_of(with_default("Tuned") + copied)
    assert "has the same id" in why_not(resolve_next_boot_entry(menu))
    assert "«Tuned»: an entry before it has the same id" in why_not(
        find_booted_entry(menu, "BOOT_IMAGE=/a ro isolcpus=2")
    )
    assert resolved(resolve_next_boot_entry(menu_of(PLAIN + copied))) == (SIMPLE, False)


@pytest.mark.parametrize(
    ("line", "known"),
    [(r"by\x2dlabel x=\\y", True), (r"by\\x2dlabel x=\\y", True), (r"by\x2dlabel x=\y", False)],
)
def test_cmdline_matches_hex_escape_with_single_or_double_backslash(line, *, known):
    menu = menu_of("menuentry 'a' {\n linux /a ro by\\\\x2dlabel x=\\\\y\n}\n")
    assert (find_booted_entry(menu, f"BOOT_IMAGE=/a ro {line}") == "a") == known


def test_entries_in_submenu_with_duplicate_id_are_marked_uncertain():
    sub = "submenu 's' --id s {{\n menuentry '{0}' --id {0} {{\n linux /{0} ro\n }}\n}}\n"
    menu = menu_of(sub.format("a") + sub.format("b"))
    assert [(e.id, bool(e.uncertainty)) for e in menu.entries] == [("s>a", False), ("s>b", True)]


@pytest.mark.parametrize(
    ("setting", "body", "environment", "arguments"),
    [
        ("set more='a=2-7 b'\n", "linux /a ro $more\n", {}, "ro a=2-7 b"),  # tuned
        ("set more='a b'\n", 'linux /a ro x="$more"\n', {}, 'ro "x=a b"'),
        ("set more=\nexport more\n", "linux /a ro $more\n", {}, "ro"),
        ("", "set more=quiet\nlinux /a ro ${more}\n", {}, "ro quiet"),
        ("load_env\n", "linux /a ro $kernelopts\n", {"kernelopts": "quiet"}, "ro quiet"),
        ("", "linux /a ro $kernelopts\n", {"kernelopts": "quiet"}, "ro"),
        ("", "linux /a ro $nobody_sets_it\n", {}, "ro"),
        ("", "linux /a ro $cmdpath\n", {}, None),
        ("search --set=vt_handoff x\n", "linux /a ro $vt_handoff\n", {}, "ro"),
        ("", "linux /a ro\ninitrd /b\nlinux /a ro panic=-1\n", {}, "ro panic=-1"),
        ("function f {\n linux /a $@\n}\n", "f ro quiet\n", {}, "ro quiet"),
        ("", 'linux /a ro memmap=1G$4G "x=$4G"\n', {}, "ro memmap=1GG x=G"),
        ("", "setparams b c\nlinux /a $2\n", {}, "c"),
        ("", "function_of_nobody { true; }\nlinux /a\n", {}, ""),
    ],
)
def test_kernel_arguments_are_expanded_as_in_grub(setting, body, environment, arguments):
    (entry,) = menu_of(f"{setting}menuentry 'a' {{\n{body}}}\n", **environment).entries
    if arguments is None:
        assert "among its arguments is not known" in entry.uncertainty
    else:
        assert (entry.kernel, entry.initrds, entry.arguments, entry.uncertainty) == (
            *("/a", ()),
            *(arguments, ""),
        )


def test_quoted_and_escaped_titles_and_ids_are_parsed():
    text = (
        "menuentry 'It'\\''s > one' --users root --hotkey=x --id=it {\n linux /a $gone b$gone\n}\n"
        'menuentry "With \\"quotes\\" $x" {\n if [ a ]; then initrd /b; fi\n linux\n}\n'
        "submenu Sub {\n menuentry 'a>b' --unrestricted {\n  true\n }\n}\n"
    )
    menu = menu_of(text)
    assert [(entry.id, entry.title) for entry in menu.entries] == [
        ("it", "It's > one"),
        ('With "quotes" ', 'With "quotes" '),
        ("Sub>a>>b", "a>b"),
    ]
    assert menu.entries[0].arguments == "b"
    assert menu.entries[1].initrds == ("/b",)
    assert (
        resolved(resolve_next_boot_entry(menu_of(text + "set default='Sub>a>>b'\n")))[0]
        == "Sub>a>>b"
    )


def test_known_good_entry_without_trialboot_argument_has_no_fingerprint():
    assert menu_of(f"menuentry 'a' --id {KNOWN_GOOD} {{\n linux /a\n}}\n").known_good == ""


MACHINE = "6a9857a393724b7a981ebb5b8495b9ea"
BLS_OLD, BLS_NEW = f"{MACHINE}-6.11.0-63.fc42.x86_64", f"{MACHINE}-6.12.1-1.fc42.x86_64"
BLS_FILES = [
    EntryFile(name=f"{name}.conf", text=f"title {name}\nlinux /{name}\noptions $kernelopts\n")
    for name in (BLS_OLD, BLS_NEW, f"{MACHINE}-0-rescue")
]
BLS = """\
load_env
if [ "${next_entry}" ] ; then
   set default="${next_entry}"
else
   set default="${saved_entry}"
fi
if [ -f ${prefix}/user.cfg ]; then
  source ${prefix}/user.cfg
fi
insmod increment
if [ -n "${boot_counter}" -a "${boot_success}" = "0" ]; then
  if  [ "${boot_counter}" = "0" -o "${boot_counter}" = "-1" ]; then
    set default=1
  else
    decrement boot_counter
  fi
fi
if [ -z "${kernelopts}" ]; then
  set kernelopts="root=UUID=a ro"
fi
insmod blscfg
blscfg
menuentry 'Windows' --id win {
 chainloader /win
}
"""


def bls_menu(text=BLS, **environment):
    return parse_menu(text, environment, BLS_FILES)


@pytest.mark.parametrize(
    ("environment", "entry", "fell_back"),
    [
        ({}, BLS_NEW, True),
        ({"saved_entry": BLS_OLD}, BLS_OLD, False),
        ({"saved_entry": "1"}, BLS_OLD, False),
        ({"saved_entry": BLS_NEW, "next_entry": BLS_OLD}, BLS_OLD, False),
        ({"saved_entry": f"{MACHINE}-gone"}, BLS_NEW, True),
        ({"saved_entry": "9"}, BLS_NEW, True),
        ({"saved_entry": "win"}, "win", False),
        ({"saved_entry": "win", "boot_counter": "1"}, "win", False),
        ({"saved_entry": "win", "boot_counter": "1", "boot_success": "0"}, "win", False),
        ({"saved_entry": "win", "boot_counter": "0", "boot_success": "0"}, BLS_OLD, False),
        ({"saved_entry": "3"}, "win", False),
        ({"saved_entry": "9" * 5000}, BLS_NEW, True),
    ],
)
def test_blscfg_command_inserts_bls_entries_and_default_is_resolved(
    environment,
    entry,
    fell_back,
):
    menu = bls_menu(**environment)
    assert menu.loader == GRUB_BLS
    assert [e.place for e in menu.entries] == [(0,), (1,), (2,), (3,)]
    assert resolved(resolve_next_boot_entry(menu)) == (entry, fell_back)


def test_kernelopts_in_grubenv_override_those_in_grub_cfg():
    for environment, line in (({}, "root=UUID=a ro"), ({"kernelopts": "root=b"}, "root=b")):
        menu = known(bls_menu(**environment))
        assert (menu.entries[0].arguments, menu.entries[0].uncertainty) == (line, "")
        assert find_booted_entry(menu, f"BOOT_IMAGE=(hd0,gpt2)/{BLS_OLD} {line}") == BLS_OLD


def test_bls_entry_with_boot_dependent_kernelopts_is_marked_uncertain():
    text = "if [ $cmdpath = y ]; then\n set kernelopts=a\nelse\n set kernelopts=b\nfi\n" + BLS
    menu = bls_menu(text)
    assert "depends on the boot" in menu.entries[0].uncertainty


def test_blscfg_works_in_submenu_and_adds_entries_only_once():
    submenu = "submenu 'All' --id all {\n blscfg\n}\nblscfg\n"
    text = f"load_env\nexport kernelopts\n{submenu}set default='all>1'\n"
    menu = bls_menu(text, kernelopts="a")
    assert [e.place for e in menu.entries] == [(0, 0), (0, 1), (0, 2)]
    assert resolved(resolve_next_boot_entry(menu)) == (f"all>{BLS_OLD}", False)


@pytest.mark.parametrize(
    ("text", "environment", "why"),
    [
        (BLS.replace("${boot_counter}", "${cmdpath}"), {"boot_success": "0"}, "depends on"),
        (BLS, {"env_block": "(hd0)512+1"}, "second block"),
        (BLS, {"blsdir": "/root/loader"}, "not known"),
        (BLS.replace("\nblscfg\n", "\nblscfg default\n"), {}, "not known: «blscfg default»"),
        (BLS.replace("\nblscfg\n", "\nif [ $cmdpath ]; then\nblscfg\nfi\n"), {}, "not known"),
        (BLS + "source /other.cfg\n", {}, "another file"),
    ],
)
def test_bls_menu_depending_on_boot_time_state_is_unknown(text, environment, why):
    menu = bls_menu(text, **environment)
    assert isinstance(menu, Unknown)
    assert why in menu.why


def test_use_of_blscfg_is_detected():
    assert uses_blscfg(BLS)
    assert not uses_blscfg(PLAIN)
    assert not uses_blscfg("# no blscfg here\n")
    assert menu_of(PLAIN).loader == GRUB


def test_entry_with_empty_title_is_accepted():
    assert resolved(
        resolve_next_boot_entry(menu_of("menuentry '' {\n true\n}\nset default=a\n"))
    ) == ("", True)


NAMES = st.text(string.ascii_letters + "_", min_size=1, max_size=12)
VALUES = st.text(string.printable + "é#\\\n", max_size=30).map(lambda v: v.replace("\r", ""))


@given(st.dictionaries(NAMES, VALUES, max_size=8))
@example({"saved_entry": "a\\b\nc"})
def test_arbitrary_variables_round_trip_through_environment_block(values):
    content = format_environment(values)
    assert len(content) == 1024
    assert parse_environment(content) == values


@given(st.binary(max_size=2048))
def test_arbitrary_bytes_parse_to_environment_or_unknown(content):
    assert isinstance(parse_environment(content), Unknown | dict)


@pytest.mark.parametrize("content", [b"", b"\0" * 1024, b"saved_entry=a\n"])
def test_environment_block_without_header_gives_unknown(content):
    assert isinstance(parse_environment(content), Unknown)


def test_comments_and_malformed_lines_in_grubenv_are_skipped():
    content = b"# GRUB Environment Block\n# WARNING: a=b\nodd\nc=d\n####"
    assert parse_environment(content) == {"c": "d"}


WORDS = st.lists(
    st.text(string.ascii_letters + " $;{}&|<>#*?'=,.-%\"\\x2d", min_size=1), min_size=1
).map(tuple)


@given(WORDS)
@example(("$vt", "a;b", "{x}", "#c"))
@example(("it's here", "a  b", 'x={"a": 1}', "a\\b c", "x2d", "\\x2d", "\\\\x2d", "\\x2"))
def test_kernel_cmdline_round_trips_through_grub_quoting(words):
    """The words of a generated menu, however they are quoted there."""
    line = to_kernel_command_line(words)
    script = quote_command_line(line)
    if "${" in line and isinstance(script, Unknown):
        return  # a variable's name to us, letters to GRUB
    assert isinstance(script, str)
    (command,) = split_commands(f"linux /k {script}")
    assert to_kernel_command_line(command[2:]) == line


@pytest.mark.parametrize("line", ['odd="quote', 'mid"d l"e', "back\\slash", "two  blanks", "a\n"])
def test_cmdline_not_expressible_in_grub_script_gives_unknown(line):
    assert isinstance(quote_command_line(line), Unknown)
    assert quote_command_line("quiet root=/dev/sda1") == "quiet root=/dev/sda1"


@pytest.mark.parametrize(
    ("script", "line"),
    [
        (r'"dyndbg=file x.c +p $y" plain', '"dyndbg=file x.c +p " plain'),
        (
            r"""it\'s 'a b\c' "d\"e" \\x2d '\x2D' \\xg1 z\xyz""",
            r"""it\'s "a b\\c" d\"e \\x2d \\x2D \\xg1 zxyz""",
        ),
        ("one \\\n two th\\\nree 'bo\\\nth' \"fi\\\nve\"", "one two three bo\\\\\nth five"),
    ],
)
def test_kernel_arguments_are_split_and_quoted_as_in_grub(script, line):
    (command,) = split_commands(f"linux /k {script}")
    assert to_kernel_command_line(command[2:]) == line


@pytest.mark.parametrize(
    "body", ["linux \\\n /k ro", "\\\n\tlinux /k ro", "linux /k \\\n \\\n ro"]
)
def test_line_continuation_between_words_is_not_an_empty_word(body):
    (entry,) = parse_menu(f"menuentry a {{\n{body}\n}}\n", {}).entries
    assert (entry.kernel, entry.arguments) == ("/k", "ro")


@given(st.text(max_size=200))
def test_arbitrary_text_parses_to_menu_or_unknown(text):
    assert isinstance(parse_menu(text, {}), Unknown | Menu)
    assert isinstance(parse_menu(f"{BLS}{text}", {}, BLS_FILES), Unknown | Menu)


@given(st.data())
def test_every_entry_can_be_selected_by_id(data):
    titles = st.lists(st.text(string.ascii_letters + " >'", min_size=1), min_size=1, unique=True)
    names = [name for name in data.draw(titles) if name.strip(" >'")]
    body = "".join(
        f"menuentry {shlex.quote(name)} --id {shlex.quote(f'id-{n}')} {{\n linux /k{n}\n}}\n"
        for n, name in enumerate(names)
    )
    if not names:
        return
    chosen = data.draw(st.integers(0, len(names) - 1))
    menu = menu_of(f'load_env\n{body}set default="${{saved_entry}}"\n', saved_entry=f"id-{chosen}")
    assert resolved(resolve_next_boot_entry(menu)) == (f"id-{chosen}", False)


@given(
    st.lists(st.booleans(), min_size=1, max_size=5),
    st.one_of(st.integers(0, 6), st.integers(0, 5).map(lambda n: f"id-{n}"), st.just("")),
)
def test_next_entry_is_predicted_only_if_conditional_entries_cannot_change_it(perhaps, spec):
    nodes = [(_entries(f"id-{n}"), unsure) for n, unsure in enumerate(perhaps)]
    text = "".join(_on_efi(node) if unsure else node for node, unsure in nodes)
    answer = resolve_next_boot_entry(menu_of(text, next_entry=str(spec)))
    if not any(perhaps):
        assert isinstance(answer, ResolvedEntry)
    if isinstance(answer, Unknown):
        return
    for there in product(*((True, False) if unsure else (True,) for unsure in perhaps)):
        real = "".join(node for (node, _), kept in zip(nodes, there, strict=True) if kept)
        assert (
            resolved(resolve_next_boot_entry(menu_of(real, next_entry=str(spec))))[0]
            == answer.entry.id
        )


def test_grubenv_is_parsed_back_as_written_and_overflow_raises_error():
    values = {"saved_entry": "a>b", "next_entry": ""}
    assert parse_environment(format_environment(values)) == values
    with pytest.raises(LoaderError, match="is full"):
        format_environment({"saved_entry": "x" * 1024})


def test_unreadable_one_shot_is_treated_as_possibly_set():
    menu = menu_of(PLAIN)
    assert not may_have_one_shot(menu)
    assert not may_have_one_shot(replace(menu, once_uncertainty=NOT_STARTED))
    assert may_have_one_shot(replace(menu, once=SIMPLE))
    unread = replace(menu, once_uncertainty="the firmware's variables cannot be read")
    assert may_have_one_shot(unread)
    assert (
        resolve_next_boot_entry(unread)
        == resolve_one_shot_entry_id(unread)
        == Unknown(unread.once_uncertainty)
    )


def test_one_shot_resolves_to_entry_id_or_falls_back_to_raw_name():
    menu = menu_of(PLAIN)
    assert resolve_one_shot_entry_id(menu) is None
    for name, entry in ((SIMPLE, SIMPLE), ("0", SIMPLE), ("gone", "gone"), ("1st", "1st")):
        assert resolve_one_shot_entry_id(replace(menu, once=name)) == entry
