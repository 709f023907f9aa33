"""Masks passwords and tokens in a text. `core.plain_text` applies this to all output.

A secret is recognised by its place, as in a URL or after `password=`, or by its form. Each pattern
takes linear time, because others write the text. Masking twice changes nothing more.
"""

import re
from typing import Any, Final

MASK: Final = "***"

_PASSWORD: Final = r"pass(?:word|wd|phrase)"  # noqa: S105  a pattern
_NAME: Final = (
    rf"(?:{_PASSWORD}|secret|token|credentials?|(?<![a-z])(?:pass|pw|psk|sig)|rootpw|sshpw"
    r"|amz-signature|(?:api|access|auth|secret|private|activation|license)[-_.]?key)"
    r"(?:[-_.](?:in|hash|crypted))?"
)
"""How the name of a secret ends. `token_file` and `tokens` name none."""
_WORD: Final = r"""(?:[^\s»"'\\]|["'\\](?=[^\s,}"\])]))+"""
_VALUE: Final = rf"""(?:\\"[^"]*"?|"(?:\\.|[^"\\])*"?|'[^']*'?|{_WORD})"""
_NEXT: Final = r"""(?: |["'], ?(?=["']))"""
"""What separates two arguments of a command: in a shell, or in a list."""
_PLACES: Final = (
    # The user of a URL may be a token too. Without «@», an older release has cut the URL short.
    r"(://)[^\s/]+(?=@(?!sha256:))",
    r"(://)[^\s/:@\[]*:(?!\d+/)(?:(?!://)[^\s@])+(?=@(?!sha256:))",
    r"(://)[^\s/:@\[]+:(?!\d{1,5}\b|PORT\b)[^\s/@]+$",
    r"((?:iscsi:|proxy=)(?!\w+://))\S{1,512}(?=@)",
    r"([?&;](?:key|signature)=)" + _WORD,
    # Connection strings of ODBC, and of Go's MySQL driver. A shell's PWD is a folder.
    r"((?<![a-z])pwd=)(?!(?<!;pwd=)/)" + _VALUE,
    r"((?<!\S)[^\s:]{1,64}:)\S{1,256}(?=@(?:tcp|unix)\()",
    rf"""(\bcurl\b.{{0,256}}?[ '"](?:-[a-z]{{0,6}}u|--(?:proxy-)?user)(?:{_NEXT}|=))(?!-)"""
    + _VALUE,
    rf"(\b(?:pro|ua){_NEXT}['\"]?attach{_NEXT}(?:--[\w-]+ ){{0,4}}['\"]?)\w{{16,}}",
    r"(systemd\.set_credential(?:_binary)?=[^\s:=]+:)" + _VALUE,
    r"""(authorization\\?["']?[:=] ?\\?["'\[]?(?:basic|bearer|token) )""" + _WORD,
    r"(\bbearer )[\w.~+/=-]{16,}",
    rf'((?<!\S)"[\w.-]{{0,64}}{_NAME}=)[^"]+',
    rf"({_NAME}=){_VALUE}",
    rf"""((?<![^\s"'])--[\w-]{{0,32}}{_NAME}{_NEXT})(?!["']?-){_VALUE}""",
    rf"""({_NAME}(?:: ?| = )(?=\\?["'])){_VALUE}""",
    rf"""({_NAME}\\?["']: ?(?=\\?["'])){_VALUE}""",
    rf"((?<![/\w-])\w{{0,32}}{_PASSWORD}(?:: | = )){_VALUE}",
    rf"({_NAME}(?:: | = ))(?=[a-z_-]{{0,64}}\d)[\w.+/=-]{{12,}}",
    # JSON Web Tokens, the join tokens of k3s, and access tokens of GitHub and GitLab.
    r"()(?<![\w-])(?:eyJ[\w-]{8,}\.[\w.-]+|K10[0-9a-f]{64}::\S+|(?:gh[opsu]_|glpat-)[\w-]{20,})",
)
"""In each, the first group is kept and the rest is the secret."""
_HINTS: Final = (
    *("://", "pass", "secret", "token", "key", "credential", "pw", "psk", "sig", "iscsi:"),
    *("proxy=", "authorization", "bearer", "eyj", "k10", "gho_", "ghp_", "ghs_", "ghu_", "glpat"),
    *("@tcp", "@unix", "curl", r"attach\b"),
)
_HINT: Final = re.compile(f"(?:{'|'.join(_HINTS)})(?!ed |es |ed,|ned |ed$)")
"""Most commands print no text with one of these, and so compile none of the patterns."""


def mask_secrets(text: str) -> str:
    """Return a text with `MASK` in place of each password and token."""
    if text.isalpha() or not _HINT.search(text.lower()):
        return text
    for place in _PLACES:
        text = re.sub(place, rf"\1{MASK}", text, flags=re.IGNORECASE)
    return text


def mask_json(value: Any) -> Any:
    """Return plain JSON values with the secrets in all their texts masked."""
    if isinstance(value, dict):
        return {key: mask_json(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [mask_json(item) for item in value]
    return mask_secrets(value) if isinstance(value, str) else value
