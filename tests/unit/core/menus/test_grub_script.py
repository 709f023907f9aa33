"""GRUB's grammar: GRUB leaves out what is around a syntax error, so each is one to us too."""

import pytest

from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub_script import parse_script

RIGHT = (
    "",
    "true;",
    "\n\n  \n",
    " #don't\n true",
    "true #don't",
    "menuentry a { true }",
    "menuentry a { true; }",
    "menuentry a {# x\n true\n}# x",
    "menuentry a { echo $x}",
    "echo a{b}",
    "function f\n\n{ true\n}",
    "function f { true; }",
    "if true\n\nthen true\nfi",
    "if if true; then true; fi; then true; elif ! true; then true; else true; fi;",
    "for a in; do true; done",
    "for a in then b; do true; done",
    "while true; do true; done\nuntil true; do true; done",
    "echo then [ a]] a#b $1a $@ $* $# $? ${?} ${1} x!",
    '"if" x',
    "echo 'a\nb' \"c\n$d\" e\\\nf",
    "\\\n then",
)
WRONG = (
    "function f {\n}",
    "function f { true }",
    "function a-b { true; }",
    "function 'a' { true; }",
    "function if { true; }",
    "function f { function g { true; }; }",
    "if true; then function g { true; }; fi",
    "menuentry a {\n}",
    "menuentry a\n{ true\n}",
    "menuentry a { true } b",
    "menuentry a { true } { true }",
    "menuentry a { true;; }",
    "menuentry a { true;\n\n; }",
    "menuentry a { true",
    "}",
    "{ true; }",
    "if true; fi",
    "if true; then fi",
    "if true; then; true; fi",
    "if true; then if true; then true; fi fi",
    "if true; then",
    "true; ;",
    ";",
    "for a; do true; done",
    "for a\nin b\ndo true\ndone",
    "for 'a' in b; do true; done",
    "for a in b c; do true; done true",
    "then",
    "case x",
    "[[ a ]]",
    "echo [[ a",
    "echo $",
    'echo "a$"',
    'echo "$-"',
    "echo ${a",
    "echo $a}",
    "echo ${x}#b {",
    "echo 'a",
    "echo a<b",
    "a &",
)  # fmt: skip


@pytest.mark.parametrize("text", RIGHT)
def test_valid_grub_syntax_is_accepted(text):
    parse_script(text)


@pytest.mark.parametrize("text", WRONG)
def test_invalid_grub_syntax_raises_loader_error(text):
    with pytest.raises(LoaderError, match=r"^line [1-4]: .* is a syntax error to GRUB there"):
        parse_script(text)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("true\nif true\nfi", "line 3: «fi»"),
        ("true\nfunction", "line 2: the end of the line"),
        ("menuentry a {\n true\n", "line 3: the end of the file"),
        ('echo $"Boot"', "line 1: a translated text is not followed"),
    ],
)
def test_syntax_error_names_line_and_token(text, why):
    with pytest.raises(LoaderError) as error:
        parse_script(text)
    assert str(error.value).startswith(why)
