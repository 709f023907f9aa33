"""GRUB itself, in its emulator, boots what we read from a menu.

`linux` and `initrd` are functions that print their words, and an entry halts when it is done.
"""

import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from tests.fakes.module_files import program
from tests.host.grub_emulator import PRINT, printed_by_grub
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import format_environment, parse_menu
from trialboot.core.menus.grub_script import parse_script
from trialboot.core.menus.menu import Menu, ResolvedEntry, resolve_next_boot_entry

DEBIAN = """\
if [ -s $prefix/grubenv ]; then
  set have_grubenv=true
  load_env
fi
if [ "${next_entry}" ] ; then
   set default="${next_entry}"
   set next_entry=
   save_env next_entry
   set boot_once=true
else
   set default="${saved_entry}"
fi
if [ "${prev_saved_entry}" ]; then
  set saved_entry="${prev_saved_entry}"
  save_env saved_entry
  set prev_saved_entry=
  save_env prev_saved_entry
  set boot_once=true
fi
"""
UBUNTU = """\
if [ -s $prefix/grubenv ]; then
  load_env
fi
if [ "${initrdfail}" = 2 ]; then
   set initrdfail=
elif [ "${initrdfail}" = 1 ]; then
   set next_entry="${prev_entry}"
   set prev_entry=
   save_env prev_entry
   if [ "${next_entry}" ]; then
      set initrdfail=2
   fi
fi
""" + DEBIAN.replace('"${saved_entry}"', '"0"')
SUSE = """\
set btrfs_relative_path="y"
export btrfs_relative_path
if [ -f ${config_directory}/grubenv ]; then
  load_env -f ${config_directory}/grubenv
elif [ -s $prefix/grubenv ]; then
  load_env
fi
if [ "${env_block}" ]; then
  set env_block="(${root})${env_block}"
  export env_block
  load_env -f "${env_block}"
fi
if [ "${next_entry}" ]; then
  set default="${next_entry}"
  set next_entry=
  save_env next_entry
  if [ "${env_block}" ]; then
    save_env -f "${env_block}" next_entry
  fi
  set boot_once=true
else
  set default="${saved_entry}"
fi
"""
"""Its environment block may name a second one, in the header of btrfs."""
FORGETFUL = 'set default="${saved_entry}"\n'
"""By hand: nobody has loaded the environment block."""
SNAPSHOTS = """\
if [ -z "$extra_cmdline" ]; then
  submenu 'Snapshots' {
    if [ -f "/.snapshots/7/snapshot/boot/grub2/grub.cfg" ]; then
      found=true
      menuentry 'Seven' "/.snapshots/7/snapshot" "/@/.snapshots/7/snapshot" {
        extra_cmdline="rootflags=subvol=$3"
        export extra_cmdline
        configfile "$2/boot/grub2/grub.cfg"
      }
    fi
    if [ x$found != xtrue ]; then
      submenu 'Not Found' { true; }
    fi
  }
fi
"""
"""What snapper adds to the menu of openSUSE and SLES, in a file of its own."""
CLOUD = """\
function initrdfail {
  if [ -n "${have_grubenv}" ]; then if [ -n "${partuuid}" ]; then
    if [ -z "${initrdfail}" ]; then
      set initrdfail=1
      if [ -n "${boot_once}" ]; then
        set prev_entry="${default}"
        save_env prev_entry
      fi
    fi
    save_env initrdfail
  fi; fi
}
set partuuid=p
"""
"""What Ubuntu's cloud images have besides: kernels are started without an initrd first."""
_ESCAPES = re.compile(r"\x1b\[[0-9;?]*[a-zA-Z]|\x1b\([A-Z0-9]|[\x0f\r]")


def booted(menu: str, environment: dict[str, str]) -> str:
    """Give the lines that GRUB's default entry prints."""
    with tempfile.TemporaryDirectory(prefix="trialboot-emu-") as name:
        folder = Path(name)
        (folder / "grub.cfg").write_text(f"{PRINT}{menu}set timeout=0\n", encoding="utf-8")
        (folder / "grubenv").write_bytes(format_environment(environment))
        said = _ESCAPES.sub("\n", printed_by_grub(folder))
    return "\n".join(" ".join(line.split()) for line in said.splitlines() if line.startswith("+"))


def answer_to(menu: str, environment: dict[str, str]) -> ResolvedEntry | Unknown:
    found = parse_menu(menu, environment)
    assert isinstance(found, Menu), found
    return resolve_next_boot_entry(found)


def read(menu: str, environment: dict[str, str]) -> str:
    """Give the same by our own reading."""
    answer = answer_to(menu, environment)
    assert isinstance(answer, ResolvedEntry), answer
    entry = answer.entry
    words = f"{entry.kernel} {entry.arguments}".replace('"', "").split()
    lines = [" ".join(["+linux", *words])]
    lines += [f"+initrd {' '.join(entry.initrds)}"] if entry.initrds else []
    return "\n".join(lines)


NAMES = ("one", "two", "three", "more>four", "more>1", "more", ">two", "2", "0", "")
VALUES = st.sampled_from(
    ("", "x", "1", "$a", '"$b"', "'$a'", "x$a", '"$a $b"', "$1", "y${b}z", "$2", '"$@"', "$#")
)
VARIABLES = st.sampled_from(("a", "b", "default"))
CONDITIONS = st.sampled_from((
    *("[ $a ]", '[ "$a" ]', "[ $a = x ]", '[ "$a" = "$b" ]', '[ -z "$b" ]', "[ -n $b ]"),
    *('[ "$a" != x -a "$b" ]', '[ "$a" = x -o ! "$b" = 1 ]', "[ ! ( x = x ) ]", "true", "f x"),
    *("[ -s $prefix/grubenv ]", "[ -f $prefix/custom.cfg ]", '[ "$default" = one ]', "false"),
    *("[ 1 -lt 10 ]", '[ 10 "<" 2 ]', "f"),
))  # fmt: skip


HEADERS = st.sampled_from((DEBIAN, UBUNTU, SUSE, FORGETFUL))
WORDS = st.sampled_from(("", "single", "'a  b' /k", "--class x y --hotkey=z", "$a --users=u '' v"))
INNER = st.sampled_from((
    *("", "set default=1\n", "default=five\n", "set default=\n", "default=gone\n"),
    *("a=x\nset b=$2\n", "export default\n", "default=$1\n", "if f; then default=1; fi\n"),
))  # fmt: skip


def _statements(inner: st.SearchStrategy[str]) -> st.SearchStrategy[str]:
    blocks = st.lists(inner, max_size=3).map("".join)
    return st.one_of(
        st.builds(
            "if {}; then\n true\n{}elif {}; then\n true\n{}fi\n".format, *[CONDITIONS, blocks] * 2
        ),
        st.builds("if {}; then\n true\n{}else\n true\n{}fi\n".format, CONDITIONS, blocks, blocks),
        st.builds("for c in {} q; do\n true\n{}done\n".format, VALUES, blocks),
        st.builds("f {}\n".format, VALUES),
    )


COMMANDS = st.lists(
    st.recursive(
        st.one_of(
            st.builds("set {}={}\n".format, VARIABLES, VALUES),
            st.builds("{}={}\n".format, VARIABLES, VALUES),
            st.sampled_from([f"set default={n}\n" for n in ("two", "2", "more\\>four", "x")]),
            st.just("export a\n"),
        ),
        _statements,
        max_leaves=8,
    ),
    max_size=5,
).map("".join)  # fmt: skip
FUNCTIONS = st.builds("function g {{\n true\n{}}}\ng {}\n".format, COMMANDS, VALUES)
SCRIPTS = st.lists(st.one_of(COMMANDS, FUNCTIONS), max_size=3).map("".join)


def entry(name: str, body: str, words: str = "") -> str:
    start = f"menuentry 'Title {name}' --id {name} {words}"
    return f"{start} {{\n linux /{name} {body}\n initrd /i\n halt\n}}\n"


def entries(body: str, words: str = "", inner: str = "") -> str:
    below = entry("four", body, words) + entry("five", "$2 $a $chosen")
    more = f"submenu 'More' --id more x {{\n{inner}{below}}}\n"
    first = entry("one", body, words) + entry("two", f"b={body}") + entry("three", "$b $a")
    return f"{first}{more}{SNAPSHOTS}"


def menu_of(header: str, before: str, after: str, *parts: str) -> str:
    return f"function f {{\n false\n}}\n{header}{before}{entries(*parts)}{after}"


@settings(max_examples=150, deadline=None, derandomize=True)
@given(
    st.builds(menu_of, HEADERS, SCRIPTS, SCRIPTS, VALUES, WORDS, INNER),
    st.fixed_dictionaries(
        {},
        optional={
            "next_entry": st.sampled_from(NAMES),
            "saved_entry": st.sampled_from(NAMES),
            "prev_saved_entry": st.sampled_from(NAMES),
            "prev_entry": st.sampled_from(NAMES),
            "initrdfail": st.sampled_from(("", "1", "2")),
            "a": st.sampled_from(("x", "", "one")),
        },
    ),
)
def test_predicted_entry_matches_real_grub_for_generated_menus(
    menu: str, environment: dict[str, str]
) -> None:
    answer = answer_to(menu, environment)
    assume(isinstance(answer, ResolvedEntry) or "start with a digit" not in answer.why)
    assert read(menu, environment) == booted(menu, environment)


def cloud_entry(name: str) -> str:
    """Write an entry as Ubuntu's 10_linux does with GRUB_FORCE_PARTUUID."""
    return f"""\
menuentry '{name}' --id {name} {{
 if [ "${{initrdfail}}" = 1 ]; then
  linux /{name} ro
  initrd /i
 else
  linux /{name} ro panic=-1
 fi
 initrdfail
 halt
}}
"""


CLOUD_MENU = f"""\
{UBUNTU}{CLOUD}{cloud_entry("one")}{cloud_entry("two")}
submenu 'more' --id more {{
{cloud_entry("four")}}}
"""


@pytest.mark.parametrize("failed", ["", "1", "2"])
@pytest.mark.parametrize("repeated", ["", "two", "more>four"])
@pytest.mark.parametrize("once", ["", "two", "more>four"])
def test_ubuntu_initrdfail_prediction_matches_real_grub(
    failed: str, repeated: str, once: str
) -> None:
    environment = {"initrdfail": failed, "prev_entry": repeated, "next_entry": once}
    assert read(CLOUD_MENU, environment) == booted(CLOUD_MENU, environment)


def test_predicted_entry_matches_real_grub_for_simple_menu() -> None:
    menu = f"set default=two\n{entries('quiet $1')}"
    assert read(menu, {}) == booted(menu, {}) == "+linux /two b=quiet Title two\n+initrd /i"


@pytest.mark.parametrize(
    "text",
    [
        "if ! true; then\n true\nelse\n set default=two\nfi\n",
        "function echo {\n set default=two\n}\necho x\n",
        "set a=1 default=two\n",
        "export default=two\n",
        "set default=two\nset a=1\nunset a default\n",
        "function g {\n return 1\n}\nif g; then\n set default=two\nfi\n",
        "function g {\n false\n return 0\n}\nif g; then\n set default=two\nfi\n",
        'false\nif [ "$?" = 1 ]; then\n set default=two\nfi\n',
        "set default=$4two\n",
    ],
)
def test_hand_written_scripts_are_evaluated_as_in_real_grub(text: str) -> None:
    menu = entries("quiet") + text
    assert read(menu, {}) == booted(menu, {})


@pytest.mark.parametrize(
    "text",
    [
        "menuentry 'A' --id a single {\n linux /vm ro $2\n halt\n}\n",
        "menuentry 'A' --id a /vmlinuz-6 {\n linux $2 ro\n halt\n}\n",
        'menuentry --users root A -x --y=z -- --id {\n linux /vm "$@" $#\n halt\n}\n',
        "menuentry 'A' --id {\n linux /none\n halt\n}\nmenuentry B {\n linux /b\n halt\n}\n",
        "menuentry 'A' b c {\n shift\n linux /vm $1\n setparams d\n linux $1 $#\n halt\n}\n",
        "function l {\n linux \"$@\"\n}\nmenuentry 'A' {\n l /vm 'a b' $chosen\n halt\n}\n",
    ],
)
def test_menuentry_positional_arguments_evaluate_like_real_grub(text: str) -> None:
    assert read(text, {}).splitlines()[-1] == booted(text, {}).splitlines()[-1]


PIECES = st.sampled_from((
    *("true", "echo", "if", "then", "elif", "else", "fi", "for", "a", "in", "do", "done"),
    *("while", "until", "function", "{", "}", ";", "\n", "'a b'", '"a$x"', '"$"', "$x", "${y}"),
    *("$", "#c", "a#", "'", '"', "\\\n", "[", "[[", "menuentry", "!", "&", "set a=b"),
))  # fmt: skip
PARTS = st.recursive(
    st.one_of(st.just("true"), PIECES),
    lambda inner: st.one_of(
        st.builds("{}; {}".format, inner, inner),
        st.builds("if {}; then {}; fi".format, inner, inner),
        st.builds("if {}\nthen\n{}\nelse {}\nfi".format, inner, inner, inner),
        st.builds("menuentry a {{ {} }}".format, inner),
        st.builds("for x in a b; do {}; done".format, inner),
        st.builds("while {}; do {}; done".format, inner, inner),
        st.builds("function f {{\n{}\n}}".format, inner),
        st.builds("{} {}".format, inner, inner),
    ),
    max_leaves=6,
)


@settings(max_examples=300, deadline=None, derandomize=True)
@given(PARTS)
def test_parser_agrees_with_grub_script_check_on_syntax_errors(text: str) -> None:
    script = f"{text}\ntrue\n"
    checked = subprocess.run(
        [program("grub-script-check")], input=script.encode(), capture_output=True, check=False
    )
    try:
        parse_script(script)
    except LoaderError:
        assert checked.returncode != 0
    else:
        assert checked.returncode == 0, checked.stderr
