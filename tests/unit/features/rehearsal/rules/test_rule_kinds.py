"""Ten thousand Services are a few kinds of rules: one of each is made again, as it was saved."""

import pytest

from trialboot.features.rehearsal.rules.rule_kinds import (
    names_of_sets,
    one_of_each,
    services_by_scheduler,
    sets_by_type,
    tables_of_iptables,
    tables_of_nft,
)


def _services(count: int) -> str:
    """Return the rules of Services with one to three endpoints, as kube-proxy writes them."""
    chains, rules = [], []
    for n in range(count):
        chains.append(f":KUBE-SVC-A{n} - [0:0]")
        rules.append(
            f'-A KUBE-SERVICES -d 10.96.0.{n}/32 -m comment --comment "a/b" -j KUBE-SVC-A{n}'
        )
        for k in range(n % 3 + 1):
            chains.append(f":KUBE-SEP-A{n}B{k} - [0:0]")
            rules.append(f"-A KUBE-SVC-A{n} -m comment --comment web -j KUBE-SEP-A{n}B{k}")
            rules.append(f"-A KUBE-SEP-A{n}B{k} -p tcp -j DNAT --to-destination 10.1.{n}.{k}:80")
    base = [":PREROUTING ACCEPT [7:99]", ":KUBE-SERVICES - [0:0]"]
    rules.append("-A PREROUTING -j KUBE-SERVICES")
    return "\n".join(["# Generated", "*nat", *base, *chains, *rules, "COMMIT", ""])


def test_many_services_are_one_of_each_kind_and_stay_reachable() -> None:
    assert tables_of_iptables(_services(250), frozenset()) == {
        "nat": """\
*nat
:KUBE-SEP-A0B0 - [0:0]
:KUBE-SVC-A0 - [0:0]
:KUBE-SERVICES - [0:0]
:PREROUTING ACCEPT [0:0]
-A KUBE-SEP-A0B0 -p tcp -j DNAT --to-destination 10.1.0.0:80
-A KUBE-SVC-A0 -m comment --comment web -j KUBE-SEP-A0B0
-A KUBE-SERVICES -d 10.96.0.0/32 -m comment --comment "a/b" -j KUBE-SVC-A0
-A PREROUTING -j KUBE-SERVICES
COMMIT
"""
    }


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("-p tcp -j ACCEPT", "-p udp -j ACCEPT"),
        ("-m conntrack --ctstate NEW -j ACCEPT", "-m conntrack --ctstate INVALID -j ACCEPT"),
        ("-j MARK --set-xmark 0x1/0x1", "-j CONNMARK --set-xmark 0x1/0x1"),
        ("-m addrtype --dst-type LOCAL -j RETURN", "-m addrtype --src-type LOCAL -j RETURN"),
        ("! -d 10.0.0.1/32 -j DROP", "-d 10.0.0.1/32 -j DROP"),
    ],
)
def test_what_a_rule_is_made_of_makes_a_kind(one: str, other: str) -> None:
    assert one_of_each({"A": [one, other, one]}, ["A"]) == {"A": [one, other]}


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("-d 10.0.0.1/32 -j DROP", "-d 10.0.0.2/32 -j DROP"),
        ("-d fd00::/8 -j DROP", "-d fe80::/10 -j DROP"),
        ("-i cali4f -j DROP", "-i cali5a -j DROP"),
        ("-m comment --comment web -j DROP", '-m comment --comment "the shop" -j DROP'),
        ("tcp dport { 80, 443 } accept", "tcp dport { 1, 2, 3, 4 } accept"),
        ("ip6 saddr fd00::1 accept", "ip6 saddr fd00::2 accept"),
    ],
)
def test_addresses_names_and_how_many_there_are_make_none(one: str, other: str) -> None:
    assert one_of_each({"A": [one, other]}, ["A"]) == {"A": [one]}


def test_chains_that_the_kernel_calls_all_stay() -> None:
    chains = {"INPUT": ["-j DROP"], "FORWARD": ["-j DROP"], "MINE": ["-j DROP"], "YOURS": []}
    assert list(one_of_each(chains, ["INPUT", "FORWARD"])) == ["INPUT", "FORWARD", "MINE", "YOURS"]


def test_a_rule_never_leads_to_its_own_chain() -> None:
    """Chains of different depth differ, also where their rules look alike."""
    chains = {"A1": ["-j B1"], "B1": ["-j C1"], "C1": ["-j DROP"]}
    assert one_of_each(chains, []) == {"C1": ["-j DROP"], "B1": ["-j C1"], "A1": ["-j B1"]}


def test_rules_that_name_what_no_guest_has_are_left_out() -> None:
    text = """\
*filter
:INPUT ACCEPT [0:0]
-A INPUT -m set --match-set there src -j ACCEPT
-A INPUT -m set --match-set gone dst -j ACCEPT
-A INPUT -m cgroup --path system.slice -j ACCEPT
-A NOWHERE -j ACCEPT
COMMIT
"""
    table = tables_of_iptables(text, frozenset({"there"}))["filter"]
    assert [line for line in table.splitlines() if line.startswith("-A")] == [
        "-A INPUT -m set --match-set there src -j ACCEPT"
    ]


def test_a_table_that_is_cut_short_is_no_table() -> None:
    assert not tables_of_iptables("*filter\n:INPUT ACCEPT [0:0]\n", frozenset())
    assert not tables_of_iptables("COMMIT\n", frozenset())


NFT = """\
table ip mangle {
\tchain PREROUTING {
\t\ttype filter hook prerouting priority mangle; policy accept;
\t\tmeta l4proto tcp counter xt target TPROXY
\t}
}
table inet host {
\tcomment "of the host"
\tset used {
\t\ttype ipv4_addr
\t\tflags interval
\t}

\tset unused {
\t\ttype ipv4_addr
\t}

\tflowtable fast {
\t\thook ingress priority filter
\t\tdevices = { eth0, eth1 }
\t}

\tchain input {
\t\ttype filter hook input priority filter; policy accept;
\t\tiif "eth0" ip saddr @used accept
\t\tnumgen random mod 2 vmap { 0 : goto one, 1 : goto two }
\t\ttcp dport { 80, 443,
\t\t\t    8080 } accept
\t}

\tchain one {
\t\tmeta l4proto tcp accept
\t}

\tchain two {
\t\tmeta l4proto tcp accept
\t}
}
"""


def test_tables_of_nft_keep_what_their_rules_need() -> None:
    """Rules that look for a link by its index find `lo`.

    A table with extensions of iptables is left out.
    """
    assert tables_of_nft(NFT) == {
        "inet host": """\
table inet host {
\tcomment "of the host"
\tset used {
\t\ttype ipv4_addr
\t\tflags interval
\t}
\tflowtable fast {
\t\thook ingress priority filter
\t\tdevices = { "lo" }
\t}
\tchain one {
meta l4proto tcp accept
\t}
\tchain input {
type filter hook input priority filter; policy accept;
iif "lo" ip saddr @used accept
numgen random mod 2 vmap { 0 : goto one, 1 : goto one }
tcp dport { 80, 443, 8080 } accept
\t}
}
"""
    }


def test_sets_are_made_by_type_with_a_member_each_and_sets_of_sets_last() -> None:
    text = """\
create all list:set size 8
create ports bitmap:port range 0-1024
create pods hash:ip family inet hashsize 1024 maxelem 65536
create hosts hash:ip family inet hashsize 1024 maxelem 65536
add pods 10.1.0.1
add pods 10.1.0.2
# a remark
add all pods
"""
    assert sets_by_type(text) == {
        "bitmap:port": "create ports bitmap:port range 0-1024\n",
        "hash:ip": """\
create pods hash:ip family inet hashsize 1024 maxelem 65536
create hosts hash:ip family inet hashsize 1024 maxelem 65536
add pods 10.1.0.1
""",
        "list:set": "create all list:set size 8\nadd all pods\n",
    }
    assert list(sets_by_type(text)) == ["bitmap:port", "hash:ip", "list:set"]
    assert names_of_sets(text) == {"all", "ports", "pods", "hosts"}


def test_services_of_ipvs_are_made_by_scheduler() -> None:
    text = """\
-A -t 10.96.0.1:443 -s rr
-a -t 10.96.0.1:443 -r 10.0.0.1:6443 -m -w 1
-a -t 10.96.0.1:443 -r 10.0.0.2:6443 -m -w 1
-A -t 10.96.0.2:80 -s rr
-a -t 10.96.0.2:80 -r 10.0.0.3:80 -m -w 1
-A -t 10.96.0.3:80 -s rr -p 10800
-A -u 10.96.0.4:53 -s sh
"""
    assert services_by_scheduler(text) == {
        "rr": """\
-A -t 10.96.0.1:443 -s rr
-a -t 10.96.0.1:443 -r 10.0.0.1:6443 -m -w 1
-A -t 10.96.0.3:80 -s rr -p 10800
""",
        "sh": "-A -u 10.96.0.4:53 -s sh\n",
    }
