"""Shortens saved rule sets to one rule of each kind: a kernel refuses kinds, not addresses.

A node with 10,000 Services has 100,000 rules of a few dozen kinds. Each kept rule is one of the
node's own, in a chain of its own; chains that are made of the same kinds of rules become one.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeAlias

Chains: TypeAlias = Mapping[str, Sequence[str]]
"""Rules by the name of their chain."""

_WORD: Final = re.compile(r'"(?:[^"\\]|\\.)*"|[^\s"]+')
_VALUE: Final = re.compile(r'(?!-|ip6$|icmpv6$|l[34]proto$).*[\d"]|.*[/:@].*')
"""Matches values, as opposed to keywords: addresses, ports, marks, names with a number."""
_NAMES: Final = frozenset({"--comment", "--name", "--match-set", "--log-prefix", "comment"})
"""The word after one of these is a name, even without a number."""
_MAX_KIND_LENGTH: Final = 4096
"""The characters of a rule that determine its kind: a set in it may have thousands of members."""


def merge_similar_chains_and_rules(chains: Chains, fixed: Iterable[str]) -> dict[str, list[str]]:
    """Return the chains that differ in kind, each with one rule of each kind.

    All `fixed` chains are kept, because the kernel calls them. A jump to a dropped chain is
    redirected to the chain that replaces it. Chains never form a loop: no kernel accepts that.
    """
    kept: dict[str, list[str]] = {}
    stand_ins: dict[str, str] = {}
    by_kind: dict[tuple[str, frozenset[str]], str] = {}
    staying = frozenset(fixed)

    def representative_of(name: str) -> str:
        """Return the chain that represents this one."""
        if name not in stand_ins:
            stand_ins[name] = name
            rules: dict[str, str] = {}
            for rule in chains[name]:
                kind, written = _classify_rule_and_redirect_jumps(rule, chains, representative_of)
                rules.setdefault(kind, written)
            own_name = name if name in staying else ""
            stand_ins[name] = by_kind.setdefault((own_name, frozenset(rules)), name)
            if stand_ins[name] == name:
                kept[name] = list(rules.values())
        return stand_ins[name]

    for name in chains:
        representative_of(name)
    return kept


def _classify_rule_and_redirect_jumps(
    rule: str, chains: Chains, stand_in: Callable[[str], str]
) -> tuple[str, str]:
    """Return the kind of a rule, and the rule with its jumps redirected to kept chains.

    Inside braces, repeated words count once: the size of a set is not part of the kind.
    """
    kind, written, before = [], [], ""
    inside: set[str] | None = None
    for word in _WORD.findall(rule):
        name = word.rstrip(",")
        generic = "#" if before in _NAMES or _VALUE.match(word) else name
        if name in chains and before in _JUMPS:
            generic = stand_in(name)
            written.append(generic + word[len(name) :])
        else:
            written.append(word)
        if generic == "{":
            inside = set()
        elif generic == "}":
            inside = None
        if inside is None or generic not in inside:
            kind.append(generic)
        if inside is not None:
            inside.add(generic)
        before = word
    return " ".join(kind)[:_MAX_KIND_LENGTH], " ".join(written)


_JUMPS: Final = frozenset({"-j", "-g", "jump", "goto"})


# --- iptables ------------------------------------------------------------------------------------

# These options name something that a guest does not have: a cgroup, a pinned program.
_NODE_ONLY: Final = re.compile(r" --(?:path|object-pinned) ")
_SET: Final = re.compile(r" --(?:match|add|del|map)-set (\S+)")


def shorten_iptables_tables(text: str, sets: frozenset[str]) -> dict[str, str]:
    """Shorten the output of `iptables-save`; return the input that restores each table.

    Rules that name a set are left out if it is not in `sets`.
    """
    return {
        name: _shorten_iptables_table(name, lines, sets)
        for name, lines in _split_iptables_dump_into_tables(text)
    }


def _split_iptables_dump_into_tables(text: str) -> Iterator[tuple[str, list[str]]]:
    name, lines = "", list[str]()
    for line in text.splitlines():
        if line.startswith("*"):
            name, lines = line[1:].strip(), []
        elif line == "COMMIT" and name:
            yield name, lines
        elif line.startswith((":", "-A ")):
            lines.append(line)


def _shorten_iptables_table(table: str, lines: list[str], sets: frozenset[str]) -> str:
    chains: dict[str, list[str]] = {}
    policies: dict[str, str] = {}
    for line in lines:
        if line.startswith(":"):
            name, _, rest = line[1:].partition(" ")
            chains[name], policies[name] = [], rest.partition(" ")[0]
            continue
        name, _, rule = line[3:].partition(" ")
        named = _SET.findall(f" {rule}")
        if name in chains and not _NODE_ONLY.search(f" {rule}") and sets.issuperset(named):
            chains[name].append(rule)
    kept = merge_similar_chains_and_rules(
        chains, [name for name, policy in policies.items() if policy != "-"]
    )
    return "\n".join([
        f"*{table}",
        *(f":{name} {policies[name]} [0:0]" for name in kept),
        *(f"-A {name} {rule}" for name, rules in kept.items() for rule in rules),
        "COMMIT\n",
    ])  # fmt: skip


# --- nftables ------------------------------------------------------------------------------------

_TABLE: Final = re.compile(r"^table (\S+) (\S+) \{.*?^\}", re.MULTILINE | re.DOTALL)
_BLOCK: Final = re.compile(r"^\t(\w[^\n{]*) \{\n(.*?)^\t\}\n?", re.MULTILINE | re.DOTALL)
_DEVICES: Final = (
    (re.compile(r'\b((?:iif|oif)(?: !=)?|device) (?:"[^"]*"|\{[^}]*\})'), r'\1 "lo"'),
    (re.compile(r"\bdevices = \{[^}]*\}"), 'devices = { "lo" }'),
)
"""These expressions need an existing link, and the guest has only `lo`."""
_BASE: Final = "type "


def shorten_nft_tables(text: str) -> dict[str, str]:
    """Shorten the output of `nft list table`; return the input that creates each table.

    Tables with iptables extensions are left out, because nft cannot recreate them.
    """
    return {
        f"{found[1]} {found[2]}": _shorten_nft_table(found[0])
        for found in _TABLE.finditer(text)
        if not _XTABLES.search(found[0])
    }


_XTABLES: Final = re.compile(r"\bxt (?:match|target|watcher) |unsupported xtables")


def _shorten_nft_table(table: str) -> str:
    for pattern, instead in _DEVICES:
        table = pattern.sub(instead, table)
    head, _, body = table.partition("\n")
    chains: dict[str, list[str]] = {}
    fixed: dict[str, str] = {}
    others = []
    for block in _BLOCK.finditer(body):
        kind, _, name = block[1].partition(" ")
        if kind != "chain":
            others.append(block[0].rstrip("\n"))
            continue
        rules = list(_split_nft_rules(block[2]))
        if rules and rules[0].startswith(_BASE):
            fixed[name] = rules.pop(0)
        chains[name] = rules
    kept = merge_similar_chains_and_rules(chains, fixed)
    written = "\n".join(
        "\n".join([f"\tchain {name} {{", *([fixed[name]] if name in fixed else []), *rules, "\t}"])
        for name, rules in kept.items()
    )
    loose = _BLOCK.sub("", body).removesuffix("}").strip("\n")
    return "\n".join(
        [
            head,
            *([loose] if loose else []),
            *_drop_unreferenced_sets(others, written),
            written,
            "}\n",
        ]
    )


def _split_nft_rules(block: str) -> Iterator[str]:
    """Split the content of a chain into rules: a set in a rule may span several lines."""
    rule, depth = "", 0
    for line in block.splitlines():
        words = _WORD.findall(line)
        depth += words.count("{") - sum(word in {"}", "},"} for word in words)
        rule = f"{rule} {line.strip()}".strip()
        if depth <= 0 and rule:
            yield rule
            rule, depth = "", 0


def _drop_unreferenced_sets(blocks: list[str], chains: str) -> list[str]:
    """Leave out the sets and maps that no rule names any more."""
    named = set(re.findall(r"@([\w.-]+)", chains))
    return [
        block for block in blocks
        if block.split()[0] not in {"set", "map"} or block.split()[1] in named
    ]  # fmt: skip


# --- ipset and IPVS ------------------------------------------------------------------------------


def build_ipset_restore_scripts(text: str) -> dict[str, str]:
    """Return input that recreates the sets of `ipset save`, by type, with one member each."""
    members: dict[str, str] = {}
    created: dict[str, dict[str, str]] = {}
    for line in text.splitlines():
        verb, _, rest = line.partition(" ")
        name, _, what = rest.partition(" ")
        if verb == "create":
            created.setdefault(what.partition(" ")[0], {})[name] = line
        elif verb == "add":
            members.setdefault(name, line)
    # Sets of sets come last, because their members must exist.
    last = sorted(created.items(), key=lambda each: each[0].startswith("list:"))
    return {
        kind: "\n".join([*sets.values(), *(members[name] for name in sets if name in members), ""])
        for kind, sets in last
    }


def parse_ipset_names(text: str) -> frozenset[str]:
    """Return the names of the sets that `ipset save` wrote."""
    return frozenset(line.split()[1] for line in text.splitlines() if line.startswith("create "))


def build_ipvsadm_restore_scripts(text: str) -> dict[str, str]:
    """Return input for `ipvsadm`, by scheduler: one service of each kind, with one server."""
    found: dict[str, dict[str, list[str]]] = {}
    lines: list[str] = []
    for line in text.splitlines():
        if line.startswith("-A "):
            kinds = found.setdefault(line.partition(" -s ")[2].partition(" ")[0], {})
            kind = " ".join("#" if _VALUE.match(word) else word for word in line.split())
            lines = [] if kind in kinds else kinds.setdefault(kind, [line])
        elif line.startswith("-a ") and len(lines) == 1:
            lines.append(line)
    return {
        scheduler: "\n".join([line for lines in kinds.values() for line in lines] + [""])
        for scheduler, kinds in found.items()
    }
