"""What keeps an entry of GRUB from starting: passwords, menus without a timeout, no initrd."""

import re
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.unit.answers import known, why_not
from tests.unit.core.menus.menus import ENTRY, HEADER, WITH, WITHOUT
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.booted_entry import find_booted_entry
from trialboot.core.menus.grub import GrubScriptFile, parse_menu
from trialboot.core.menus.grub_saved_default import with_one_shot, without_any_one_shot
from trialboot.core.menus.menu import (
    BOOT_NEXT,
    KNOWN_GOOD,
    NEEDS_INITRD,
    OWN_BLOCK,
    Menu,
    OneShotCarrier,
    ResolvedEntry,
    resolve_next_boot_entry,
    unattended_boot_obstacles,
)

TIMED = "set timeout=5\n"
ENTRIES = """
menuentry 'trialboot: known-good' --unrestricted $menuentry_id_option 'trialboot-known-good' {
  linux /k
}
menuentry 'open' --class os --unrestricted --id open {
  linux /k
}
menuentry 'closed' --users alice --id closed {
  linux /k
}
menuentry 'odd' --unrestricted --id odd {
  chainloader +1
}
submenu 'more' --id more {
  menuentry 'inner' --unrestricted --id inner {
    linux /k
  }
}
submenu 'all' --unrestricted --id all {
  menuentry 'inner' --unrestricted --id inner {
    linux /k
  }
}
"""
LOCKED = "set superusers='root'\npassword_pbkdf2 root grub.pbkdf2.sha512.1.2.3\n"
# Ubuntu's 00_header.
RECORDFAIL = """
if [ "${recordfail}" = 1 ] ; then
  set timeout=%s
else
  if [ x$feature_timeout_style = xy ] ; then
    set timeout_style=hidden
    set timeout=0
  else
    set timeout=0
  fi
fi
function recordfail {
  set recordfail=1
  if [ -n "${have_grubenv}" ]; then if [ -z "${boot_once}" ]; then save_env recordfail; fi; fi
}
"""
# Fedora's and RHEL's 01_users.
USERS = """
if [ -f ${prefix}/user.cfg ]; then
  source ${prefix}/user.cfg
  if [ -n "${GRUB2_PASSWORD}" ]; then
    set superusers="root"
    export superusers
    password_pbkdf2 root ${GRUB2_PASSWORD}
  fi
fi
"""


def against(text, entry, **environment):
    return obstacles_of(parse_menu(text, environment), entry)


def obstacles_of(menu, entry):
    return tuple(
        unattended_boot_obstacles(menu, next(each for each in menu.entries if each.id == entry))
    )


@pytest.mark.parametrize(
    ("entry", "asks"),
    [
        (KNOWN_GOOD, ""),
        ("open", ""),
        ("closed", "before it starts «closed»"),
        ("more>inner", "before it starts «more»"),
        ("all>inner", ""),
    ],
)
def test_password_protected_entry_is_obstacle(entry, asks):
    assert against(TIMED + ENTRIES, entry) == ()
    told = against(TIMED + LOCKED + ENTRIES, entry)
    assert asks in "".join(told)
    assert len(told) == bool(asks)


@pytest.mark.parametrize(
    ("timeout", "why"),
    [
        ("", "sets no timeout"),
        ("set timeout=-1\n", "timeout=-1: the menu waits"),
        ("if [ x$grub_platform = xefi ]; then\n set timeout=-1\nfi\n" + TIMED, ""),
        (TIMED + "if [ x$grub_platform = xefi ]; then\n set timeout=-1\nfi\n", "timeout=-1"),
        ("set timeout=${nobody_sets_it}\n", "sets no timeout"),
        ("set timeout=${cmdpath}\n", "not known: timeout=${cmdpath}"),
        ("set timeout=soon\n", "timeout=soon: the menu waits"),
        ("set timeout=0.1\n", ""),
        ("timeout=0\n", ""),
    ],
)
def test_infinite_menu_timeout_is_obstacle(timeout, why):
    found = against(timeout + ENTRIES, "open")
    assert why in "".join(found)
    assert bool(found) is bool(why)


@pytest.mark.parametrize(
    ("seconds", "failed", "waits"),
    [("30", "1", False), ("30", "", False), ("-1", "1", True), ("-1", "", False)],
)
def test_recordfail_timeout_is_obstacle_only_after_failed_boot(seconds, failed, waits):
    for entry in ("open", KNOWN_GOOD):
        found = against("load_env" + RECORDFAIL % seconds + ENTRIES, entry, recordfail=failed)
        assert bool(found) is waits


def test_rhel_password_is_obstacle_only_if_set_in_user_cfg():
    assert against(TIMED + USERS + ENTRIES, "closed") == ()
    user_cfg = GrubScriptFile("user.cfg beside it", "GRUB2_PASSWORD=grub.pbkdf2.sha512.1.2.3\n")
    menu = parse_menu(
        [GrubScriptFile("/boot/grub/grub.cfg", TIMED + USERS + ENTRIES), user_cfg], {}
    )
    assert len(obstacles_of(menu, "closed")) == 1


@pytest.mark.parametrize(
    ("users", "setting", "asks"),
    [
        ("grub_users $grub_users\ngrub_arg --unrestricted\n", "", False),
        ("", "", False),
        ("grub_users $grub_users\n", "set grub_users=root\n", True),
        ("grub_users root\ngrub_arg --unrestricted\n", "", True),
    ],
)
def test_bls_entry_needs_password_only_if_grub_users_is_set(users, setting, asks):
    file = EntryFile(name="a.conf", text=f"title A\nlinux /a\noptions ro\n{users}")
    menu = parse_menu(f"{TIMED}{LOCKED}{setting}blscfg\n", {}, [file])
    assert bool(obstacles_of(menu, "a")) is asks


def test_unevaluable_script_is_reported_with_file_and_line():
    scripts = [
        GrubScriptFile("/boot/grub/grub.cfg", "set a=b\n\nsource $prefix/custom.cfg\n"),
        GrubScriptFile(
            "custom.cfg beside it", "echo 'two\nlines'\nsource /a.cfg\nconfigfile /x\n"
        ),
    ]
    told = "unevaluable custom.cfg beside it, line 3: it goes on in another"
    assert why_not(parse_menu(scripts, {})).startswith(told)


@pytest.mark.parametrize(
    ("value", "carrier"),
    [
        ("boot-next:/boot/efi", OneShotCarrier(BOOT_NEXT, "/boot/efi")),
        ("own-block:/boot/plain", OneShotCarrier(OWN_BLOCK, "/boot/plain")),
        *((odd, None) for odd in ("", "boot-next:", "boot-next:efi", "tape:/dev/st0")),
    ],
)
def test_one_shot_carrier_in_grub_cfg_is_parsed_or_rejected_if_invalid(value, carrier):
    menu = parse_menu(f"set trialboot_carrier='{value}'\n", {})
    if carrier:
        assert menu.carrier == carrier
    else:
        assert "grub.cfg, line 1: what carries its one-shots" in why_not(menu)


OURS = (Path(__file__).parents[2] / "loaders/debian12-grub-known-good.cfg").read_text()
FRAGMENTS = (
    *OURS.splitlines(),
    *USERS.splitlines(),
    *(RECORDFAIL % "-1").splitlines(),
    *("else", "elif [ -s x ]; then", "fi", "}", "{", "if true; then set default=1; fi"),
    *("set default=2", "set default=${x}", "default='a>b'", "set timeout=", "set superusers="),
    *("source $prefix/x", ". /y", "configfile z", "blscfg", "menuentry", "submenu 'x'", "linux"),
    *("menuentry 'a' { linux /a ; initrd /b }", "set trialboot_carrier='boot-next:/e'", "'", '"'),
    *("function f {", "while [ -s x ]; do", "done", "load_env --file x y", "\\", "$", "# '"),
)


@settings(max_examples=300, deadline=None)
@given(
    st.lists(st.sampled_from(FRAGMENTS), max_size=40),
    st.dictionaries(st.sampled_from(["next_entry", "saved_entry", "recordfail"]), st.text()),
)
def test_arbitrary_menu_is_parsed_or_rejected_with_line_number(lines, environment):
    menu = parse_menu([GrubScriptFile("/boot/grub/grub.cfg", "\n".join(lines))], environment)
    if isinstance(menu, Unknown):
        assert re.match(r"unevaluable /boot/grub/grub\.cfg, line [1-9]\d*: .", menu.why)
        return
    assert isinstance(resolve_next_boot_entry(menu), ResolvedEntry | Unknown)
    for entry in menu.entries:
        assert all(unattended_boot_obstacles(menu, entry))


@settings(max_examples=100, deadline=None)
@given(st.data())
def test_password_obstacle_is_found_in_menu_with_random_lines_removed(data):
    lines = (LOCKED + OURS).splitlines()
    lost = data.draw(st.sets(st.integers(3, len(lines) - 1), max_size=6))
    menu = parse_menu("\n".join(line for n, line in enumerate(lines) if n not in lost), {})
    if isinstance(menu, Menu):
        closed = [entry for entry in menu.entries if not entry.unrestricted]
        assert all(any(unattended_boot_obstacles(menu, entry)) for entry in closed)


# --- Ubuntu's cloud images start a kernel without an initrd, and then perhaps with one -----------

MENU = (
    HEADER
    + "".join(ENTRY.replace("NAME", name) for name in ("a", "b"))
    + f"submenu 'more' --id more {{\n{ENTRY.replace('NAME', 'c')}}}\n"
)


def menu_of(**environment):
    return known(parse_menu(MENU, environment))


def boots(menu):
    answer = known(resolve_next_boot_entry(menu))
    return answer.entry.id, answer.entry.arguments, answer.entry.initrds


@pytest.mark.parametrize(
    ("environment", "boot"),
    [
        ({}, ("a", WITHOUT, ())),
        ({"saved_entry": "b"}, ("b", WITHOUT, ())),
        ({"saved_entry": "b", "initrdfail": "1"}, ("b", WITH, ("/i",))),
        ({"next_entry": "b"}, ("b", WITHOUT, ())),
        # A one-shot is repeated as it was.
        ({"initrdfail": "1", "prev_entry": "b"}, ("b", WITHOUT, ())),
        ({"initrdfail": "2", "prev_entry": "b"}, ("a", WITHOUT, ())),
        # In a submenu GRUB does not know of the failure.
        ({"saved_entry": "more>c", "initrdfail": "1"}, ("more>c", WITHOUT, ())),
    ],
)
def test_predicted_next_boot_depends_on_initrdfail_variable(environment, boot):
    assert boots(menu_of(**environment)) == boot


def test_initrdless_entry_has_obstacle_only_after_failed_boot():
    for failed, told in (("", []), ("1", [NEEDS_INITRD])):
        menu = menu_of(initrdfail=failed)
        (entry,) = (each for each in menu.entries if each.id == "b")
        assert list(unattended_boot_obstacles(menu, entry)) == told


@pytest.mark.parametrize("failed", ["", "1"])
def test_boot_through_initrd_fallback_is_reported_as_needing_initrd(failed):
    menu = menu_of(initrdfail=failed)
    assert find_booted_entry(menu, f"BOOT_IMAGE=/b {WITH}") == Unknown(NEEDS_INITRD)


def test_initrdless_boot_is_identified_by_cmdline():
    assert find_booted_entry(menu_of(), f"BOOT_IMAGE=/b {WITHOUT}") == "b"


def test_new_one_shot_overrides_pending_initrdfail_retry():
    failed = {"saved_entry": "a", "initrdfail": "1", "prev_entry": "more>c"}
    assert boots(menu_of(**{**failed, "next_entry": "b"}))[0] == "more>c"
    assert boots(menu_of(**with_one_shot(failed, "b")))[0] == "b"


def test_clearing_one_shot_also_cancels_initrdfail_retry():
    failed = {"saved_entry": "a", "initrdfail": "1", "prev_entry": "b", "next_entry": "b"}
    assert boots(menu_of(**without_any_one_shot(failed)))[0] == "a"
