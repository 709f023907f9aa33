"""Masks passwords and tokens in a value that somebody else has written.

Call it where the value enters: before it becomes part of a sentence, is cut, or is quoted for a
shell. No output masks anything. A rule that ran over our own words would garble them, and one that
ran over a command could remove its quotes. tests/unit/test_secrets.py has a row for each entry.

A secret is recognised by its place, as in a URL; by a name that says it is secret; or because it
looks random. Each rule takes linear time, because others write the text. Masking twice changes
nothing more.
"""

import re
from collections.abc import Collection
from enum import IntEnum
from typing import Any, Final

MASK: Final = "***"


def mask_secrets(text: str) -> str:
    """Return a text with `MASK` in place of each password and token."""
    if mask_without_exceptions(text) == text:
        return text
    parts = re.split(_PUBLIC, text)
    parts[::2] = map(mask_without_exceptions, parts[::2])
    return "".join(parts)


def mask_without_exceptions(text: str) -> str:
    """Mask a text, including its harmless forms. What a release has masked here stays masked."""
    if _HINT.search(text.lower()) and not text.isalpha():
        for place in _PLACES:
            text = re.sub(place, rf"\1{MASK}", text, flags=re.IGNORECASE)
        text = _mask_named_values(text)
    if text.islower() or text.isupper() or not _LONG_WORD.search(text):
        return text
    return re.sub(_BASE64, _mask_if_random, text)


def mask_log_line(text: str, names: Collection[str] = ()) -> str:
    """Mask another program's log line or error, also its random tokens in only one case.

    Elsewhere such a token may be the name of a node, which must stay whole. So it also stays here
    if it is a part of one of `names`.
    """

    def mask_unless_named(found: re.Match[str]) -> str:
        is_named = any(found[0] in name for name in names)
        return found[0] if is_named else _mask_if_random_in_one_case(found)

    return re.sub(_ONE_CASE, mask_unless_named, mask_secrets(text))


def mask_json(value: Any) -> Any:
    """Return plain JSON values with the secrets in all their texts masked."""
    if isinstance(value, dict):
        return {key: mask_json(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [mask_json(item) for item in value]
    return mask_secrets(value) if isinstance(value, str) else value


# --- what only looks like a secret --------------------------------------------------------------

_PACKAGE: Final = r"[a-z\d][a-z\d.+-]{0,127}"
_VERSION: Final = r"\d[\w.+~^:-]{0,127}"
_PINNED: Final = rf"'?{_PACKAGE}(?::\w+)?={_VERSION}'?"
_IMAGE: Final = r"[a-z\d.:-]{1,255}/[a-z\d._/-]{1,255}(?::[\w.-]{1,128})?(?:@sha256:[\da-f]{64})?"
_TAKES_NAMES: Final = (
    "apt-mark hold|apt-get remove|dpkg --remove|dnf (?:install|remove|versionlock)"
)
_PUBLIC_FORMS: Final = (
    # Commands and lists of packages. `passwd` is a package, and a version no password.
    rf"apt-get install --allow-downgrades(?: --no-remove)?(?: {_PINNED})+",
    rf"(?:{_TAKES_NAMES})(?: '?\w[\w.+~^:-]*'?)+",
    rf"{_PACKAGE} {_VERSION} (?:→ {_VERSION}|\((?:new|other packages of it)\))",
    # A logical volume, a set of Calico, and an image that is tagged with its commit.
    r"dm-uuid-LVM-[A-Za-z\d]{64}|cali[46]0\w:[\w-]{23}|(?<=/)[a-z-]{1,64}:[a-z]+-[\da-f]{7,12}",
    # An image in the errors of the kubelet and the runtime, and their words for a missing Secret.
    rf'(?:image|reference) "{_IMAGE}(?=")|secret "[a-z\d.-]{{1,253}}" not found',
)
_PUBLIC: Final = rf"""(?<![^\s«'"/])((?:{"|".join(_PUBLIC_FORMS)}))(?![^\s»'",;)])"""
"""Whole words that are never masked."""

# --- by its place -------------------------------------------------------------------------------

_WORD: Final = r"""(?:[^\s»"'\\]|["'\\](?=[^\s,}"\])]))+"""
_VALUE: Final = rf"""(?:\\"[^"]*"?|"(?:\\.|[^"\\])*"?|'[^']*'?|\[[^\]]*\]?|{_WORD})"""
_NEXT: Final = r"""(?: |["'], ?(?=["']))"""
"""What separates two arguments of a command: in a shell, or in a list."""
_PLACES: Final = (
    # The user of a URL may be a token too. Without «@», the URL was cut short.
    r"(://)[^\s/]+(?=@(?!sha256:))",
    r"(://)[^\s/:@\[]*:(?!\d+/)(?:(?!://)[^\s@])+(?=@(?!sha256:))",
    r"(://)[^\s/:@\[]+:(?!\d{1,5}\b|PORT\b)[^\s/@]+$",
    # Go ends a URL at a «#», «?» or «/» in its password, and quotes the start of that as a port.
    r'(://)[^\s/:@\[]*:[^@]{1,256}?(?=\\*"?: invalid port \\*":)',
    rf'(invalid port \\*":)(?:.{{1,256}}?(?=\\*" after host)|{_WORD})',
    r"((?:iscsi:|proxy=)(?!\w+://))\S{1,512}(?=@)",
    r"([?&;](?:key|signature|x-amz-signature)=)" + _WORD,
    # Connection strings of ODBC, and of Go's MySQL driver. A shell's PWD is a folder.
    r"((?<![a-z])pwd=)(?!(?<!;pwd=)/)" + _VALUE,
    r"((?<!\S)[^\s:]{1,64}:)\S{1,256}(?=@(?:tcp|unix)\()",
    rf"""(\bcurl\b.{{0,256}}?[ '"](?:-[a-z]{{0,6}}u|--(?:proxy-)?user)(?:{_NEXT}|=))(?!-)"""
    + _VALUE,
    rf"(\b(?:pro|ua){_NEXT}['\"]?attach{_NEXT}(?:--[\w-]+ ){{0,4}}['\"]?)\w{{16,}}",
    r"(--user[ =][a-z][\w.-]{0,64}:|\bk3s (?:.{0,256}? )?-t[ =]|wireless_w(?:ep|pa)=)" + _VALUE,
    # A block of YAML; keys of dm-crypt and IPsec after their cipher; a licence.
    r"((?:password|secret|token): [|>][+-]?\s{1,64})" + _WORD,
    r"(\baes\S{0,32} |license=)(?:0x)?[\da-f]{32}\w*",
    r"(systemd\.set_credential(?:_binary)?=[^\s:=]+:)" + _VALUE,
    r"""(authorization\\?["']?[:=] ?\\?["'\[]?(?:basic|bearer|token) )""" + _WORD,
    r"(\bbearer )[\w.~+/=-]{16,}",
    r"(BEGIN [A-Z ]{0,16}PRIVATE KEY-----)[\w\s\\+/=]+",
    # JSON Web Tokens, the join tokens of k3s, and access tokens of GitHub and GitLab.
    r"()(?<![\w-])(?:eyJ[\w-]{8,}\.[\w.-]+|K10[0-9a-f]{64}::\S+|(?:gh[opsu]_|glpat-)[\w-]{20,})",
)
"""In each, the first group is kept and the rest is the secret."""

# --- by its name --------------------------------------------------------------------------------


class _Secrecy(IntEnum):
    """How surely a name stands for a secret."""

    NONE = 0
    POSSIBLE = 1
    """As `key` or `token_data`: the value is masked if it looks like no word, name or number."""
    LIKELY = 2
    """As `token`. Sentences have that word too, so the separator matters."""
    PASSWORD = 3
    """Its value may look like any word."""


_TELLING_WORDS: Final = (
    "pass|secret|token|key|cred|pw|psk|sig|auth|cookie|session|community|hmac|jwt|salt|seed"
)
_PASSWORD: Final = r"pass_?(?:word|wd|phrase|code)s?"  # noqa: S105  a pattern
_SAME_VALUE: Final = r"(?:_(?:in|hash|crypted|data|value|b64|base64|\d+))*$"
_NAMES: Final = (
    (_Secrecy.NONE, r"(?:^|_)pub(?:lic)?_?key|_(?:name|ref|file|path|dir|namespace|type)s?$"),
    (_Secrecy.PASSWORD, _PASSWORD + _SAME_VALUE),
    (
        _Secrecy.LIKELY,
        (
            r"(?:secret|token|credentials?|(?<![a-z])(?:pass|pw|psk|sig|creds)|(?:root|ssh|bind)pw"
            r"|(?:api|access|auth|secret|priv|private|activation|license|shared|join|master"
            rf"|encryption|signing)_?key){_SAME_VALUE}"
        ),
    ),
    (
        _Secrecy.POSSIBLE,
        (
            rf"{_PASSWORD}|secret|token|credential|(?:keys?|pass|pwd?|auth)(?:_|$)"
            rf"|(?:^|_)(?:{_TELLING_WORDS}|signature|authorization|authentication)s?(?:_|$)"
        ),
    ),
)
"""For a name in lower case, with `_` between its words. The first that matches decides."""
_SEPARATOR: Final = (
    r"""(?P<pair>(?:\\?")?,? ?(?:\\?")?(?i:value)(?:\\?")?: ?)|(?P<option>["'], ?(?=["']))"""
    r"""|(?:\\?["'])?\]?(?:(?P<equals>=>|:=|=|%3[Dd])|(?P<colon>:|>))(?=\S)"""
    r"""|(?:\\?["'])?\]?(?P<spaced>[ \t]{0,16}(?:=>|:=|->|[=:])[ \t]{0,16})"""
    r"""|(?P<blank>[ \t]{1,16}(?:(?:is|was) )?)"""
)
"""`pair` is as in a container's environment, `option` as in a list of arguments."""
_MASKED: Final = r"""\*\*\*(?:$|[,;:)}\]<"'\\])"""
_PORT_TAG_OR_FLAG: Final = r"(?:v?\d{1,5}(?:\.\S*)?\W*$|(?:true|false|null|<nil>)(?!\w))"
"""What also follows a colon: the port of a host, the tag of an image, or a flag."""
_GLANCE: Final = 80
"""How much of a name or a value is judged. Without a limit the time would be quadratic."""
_HINTS: Final = (
    *("://", _TELLING_WORDS, "iscsi:", "proxy=", "bearer", "eyj", "k10", "gh[opsu]_", "glpat"),
    *("@tcp", "@unix", "curl", r"attach\b", "--user", " -t[ =]", "wireless_w", "aes", "license="),
    "invalid port",
)
_HINT: Final = re.compile(f"(?:{'|'.join(_HINTS)})(?!ed |es |ed,|ned |ed$)")
"""Most commands print no text with one of these, and so compile none of the patterns."""


def _mask_named_values(text: str) -> str:
    parts, done = [], 0
    for name in re.finditer(r"[\w.-]+", text):
        if name.start() >= done and (value := _find_secret_value(text, name)):
            parts += [text[done : value.start()], MASK]
            done = value.end()
    return "".join(parts) + text[done:]


def _find_secret_value(text: str, name: re.Match[str]) -> re.Match[str] | None:
    """Return the value after a name, if the two together look like a secret."""
    secrecy = _rate_name(name[0][-_GLANCE:])
    separator = secrecy and re.compile(_SEPARATOR).match(text, name.end())
    if not separator:
        return None
    start, before = separator.end(), text[max(name.start() - 2, 0) : name.start()]
    # A kernel argument with blanks has its quotes around the name too.
    is_in_quotes = separator[0] == "=" and before.strip() == '"' and before.endswith('"')
    pattern = re.compile(rf'[^"]+|{_VALUE}' if is_in_quotes else _VALUE)
    glance = pattern.match(text, start, start + _GLANCE)
    if not glance or re.match(_MASKED, glance[0]):
        return None
    how = separator.lastgroup
    if how == "blank" and glance[0].startswith("--"):  # the next option of a command
        return None
    if how in {"blank", "option"} and name[0].startswith("--"):
        how = "option" if glance[0].lstrip("\"'").startswith("-") else "equals"
    if before.endswith("/") and how != "equals":  # a file, an image or a Kubernetes resource
        secrecy = _Secrecy.POSSIBLE
    is_secret = _is_secret_value(glance[0], name[0].lower(), secrecy, how or "")
    return pattern.match(text, start) if is_secret else None


def _rate_name(name: str) -> _Secrecy:
    if not _HINT.search(name.lower()) or name.endswith("."):
        return _Secrecy.NONE
    words = re.sub(r"[.-]|(?<=[a-z\d])(?=[A-Z])", "_", name).lower()
    return next((secrecy for secrecy, form in _NAMES if re.search(form, words)), _Secrecy.NONE)


def _is_secret_value(value: str, name: str, secrecy: _Secrecy, how: str) -> bool:
    """Decide by the name, the kind of separator (`how`), and the value's own looks."""
    bare = value.strip("\\\"'")
    is_quoted, is_named = bare != value, secrecy >= _Secrecy.LIKELY
    if how in {"equals", "pair"}:
        return is_named or _is_no_word(bare)
    if how == "colon":
        return not re.match(_PORT_TAG_OR_FLAG, value) and (is_named or _is_no_word(bare))
    if how == "spaced":
        return secrecy is _Secrecy.PASSWORD or (is_named and is_quoted) or _is_no_word(bare)
    return _is_secret_in_sentence(bare, name, secrecy, is_quoted=is_quoted and how == "blank")


def _is_secret_in_sentence(bare: str, name: str, secrecy: _Secrecy, *, is_quoted: bool) -> bool:
    """Decide for a value that only a blank separates from its name."""
    if name.endswith("secret") and re.fullmatch(r"[a-z\d]+(?:[-./][a-z\d]+)+\W*|[a-z]+", bare):
        return False  # the name of a Secret of Kubernetes
    if secrecy is _Secrecy.POSSIBLE:  # a hash often follows «key», «signature» or «session»
        return bool(re.search("secret|pass|token|auth", name)) and _is_no_word(bare)
    has_digit = secrecy is _Secrecy.PASSWORD and re.match(r"(?=.*\d)(?!/).{6}", bare)
    return is_quoted or bool(has_digit) or _is_no_word(bare)


def _is_no_word(value: str) -> bool:
    """Return whether a value is no word, number, version, path, or name of an object."""
    if re.match(r"[a-z\d.-]*/[a-z\d._/-]*\W*$|[.~]?/|v?\d+\.\d|0x[\da-f]{1,16}\b|\w+\(", value):
        return False
    parts = re.findall(r"[^\s_./:,=+()\[\]{}-]{8,}", value)
    return any(
        (re.search(r"\d", part) and re.search("[A-Za-z]", part)) or _has_short_runs(part)
        for part in parts
    )


# --- by its looks -------------------------------------------------------------------------------

_LONG_WORD: Final = re.compile(r"[A-Za-z\d]{12}")
_BASE64: Final = r"(?i:(sha\d{1,3}[:-]))?[A-Za-z\d+/_-]+={0,2}"
"""A run of base64 in either alphabet. The group marks a hash."""
_PLAIN: Final = r"[a-z\d]*|[A-Z][a-z]{3,}|[A-Z]{4,}"
"""A part of a run that is a word, such as a folder or the prefix of a token."""
_ONE_CASE: Final = r"\b(?:[a-z\d]{6}\.[a-z\d]{16}|[a-z\d]{20,}|[A-Z\d]{20,})\b"
"""The first is a bootstrap token of Kubernetes."""
_SHORTEST: Final = 16
_RUN_LENGTH: Final = 2.8
"""The mean length of a token's runs of letters or digits: 2 if it is random, 4 in CamelCase."""


def _mask_if_random(found: re.Match[str]) -> str:
    """Return a run of base64 with all between its plain words masked, if that looks random."""
    if found[1] or len(found[0]) < _SHORTEST:
        return found[0]
    parts = re.finditer(r"[A-Za-z\d]+=*", found[0])
    odd = [part for part in parts if not re.fullmatch(_PLAIN, part[0])]
    token = "".join(part[0] for part in odd)
    # Hashes, addresses and modaliases have no capitals beyond F. Ids of LVM have short parts.
    if (
        len(token) >= _SHORTEST
        and re.search("[G-Z]", token)
        and any(_LONG_WORD.search(part[0]) for part in odd)
        and _has_short_runs(token)
    ):
        return f"{found[0][: odd[0].start()]}{MASK}{found[0][odd[-1].end() :]}"
    return found[0]


def _has_short_runs(token: str) -> bool:
    """Return whether a token has both cases, and changes between them too often for words."""
    lower = sum(map(str.islower, token))
    runs = re.findall(r"[A-Z][a-z]{2,}|[a-z]+|[A-Z]+(?![a-z]{2})|\d+", token)
    is_mixed = len(token) <= 8 * min(lower, sum(map(str.isupper, token)))
    is_camel_case = token.isalpha() and 8 * len(re.findall("[A-Z](?![a-z])", token)) < len(token)
    return is_mixed and not is_camel_case and len(token) < _RUN_LENGTH * len(runs)


def _mask_if_random_in_one_case(found: re.Match[str]) -> str:
    """Return `MASK` for letters and digits that are well mixed, and are no hash."""
    token = found[0]
    beyond_hex = len(re.findall("[g-zG-Z]", token))
    changes = len(re.findall(r"\d(?=\D)|\D(?=\d)", token))
    is_random = 4 * beyond_hex >= len(token) and 6 * changes >= len(token)
    return MASK if is_random or re.fullmatch(r"\w{6}\.(?=.*\d)[\da-f]{16}", token) else token
