"""Ten thousand Services are a few kinds of rules: one of each is made again, as it was saved."""

import pytest

from trialboot.features.rehearsal.rules.firewall_rule_samples import (
    build_ipset_restore_scripts,
    build_ipvsadm_restore_scripts,
    merge_similar_chains_and_rules,
    parse_ipset_names,
    shorten_iptables_tables,
    shorten_nft_tables,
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


def test_many_services_reduce_to_one_reachable_chain_of_each_kind() -> None:
    assert shorten_iptables_tables(_services(250), frozenset()) == {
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
def test_rules_with_different_matches_or_targets_are_both_kept(one: str, other: str) -> None:
    assert merge_similar_chains_and_rules({"A": [one, other, one]}, ["A"]) == {"A": [one, other]}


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
def test_rules_differing_only_in_addresses_names_or_ports_are_merged(one: str, other: str) -> None:
    assert merge_similar_chains_and_rules({"A": [one, other]}, ["A"]) == {"A": [one]}


def test_identical_base_chains_are_not_merged() -> None:
    chains = {"INPUT": ["-j DROP"], "FORWARD": ["-j DROP"], "MINE": ["-j DROP"], "YOURS": []}
    assert list(merge_similar_chains_and_rules(chains, ["INPUT", "FORWARD"])) == [
        "INPUT",
        "FORWARD",
        "MINE",
        "YOURS",
    ]


def test_similar_chains_of_different_depth_are_not_merged_into_a_loop() -> None:
    """Chains of different depth differ, also where their rules look alike."""
    chains = {"A1": ["-j B1"], "B1": ["-j C1"], "C1": ["-j DROP"]}
    assert merge_similar_chains_and_rules(chains, []) == {
        "C1": ["-j DROP"],
        "B1": ["-j C1"],
        "A1": ["-j B1"],
    }


def test_rules_using_missing_sets_chains_or_cgroups_are_dropped() -> None:
    text = """\
*filter
:INPUT ACCEPT [0:0]
-A INPUT -m set --match-set there src -j ACCEPT
-A INPUT -m set --match-set gone dst -j ACCEPT
-A INPUT -m cgroup --path system.slice -j ACCEPT
-A NOWHERE -j ACCEPT
COMMIT
"""
    table = shorten_iptables_tables(text, frozenset({"there"}))["filter"]
    assert [line for line in table.splitlines() if line.startswith("-A")] == [
        "-A INPUT -m set --match-set there src -j ACCEPT"
    ]


def test_truncated_iptables_table_is_ignored() -> None:
    assert not shorten_iptables_tables("*filter\n:INPUT ACCEPT [0:0]\n", frozenset())
    assert not shorten_iptables_tables("COMMIT\n", frozenset())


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


def test_reduced_nft_table_keeps_used_sets_and_replaces_interfaces_with_lo() -> None:
    """Rules that look for a link by its index find `lo`.

    A table with extensions of iptables is left out.
    """
    assert shorten_nft_tables(NFT) == {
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


def test_ipset_restore_input_is_grouped_by_type_with_list_sets_last() -> None:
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
    assert build_ipset_restore_scripts(text) == {
        "bitmap:port": "create ports bitmap:port range 0-1024\n",
        "hash:ip": """\
create pods hash:ip family inet hashsize 1024 maxelem 65536
create hosts hash:ip family inet hashsize 1024 maxelem 65536
add pods 10.1.0.1
""",
        "list:set": "create all list:set size 8\nadd all pods\n",
    }
    assert list(build_ipset_restore_scripts(text)) == ["bitmap:port", "hash:ip", "list:set"]
    assert parse_ipset_names(text) == {"all", "ports", "pods", "hosts"}


def test_ipvs_services_are_deduplicated_and_grouped_by_scheduler() -> None:
    text = """\
-A -t 10.96.0.1:443 -s rr
-a -t 10.96.0.1:443 -r 10.0.0.1:6443 -m -w 1
-a -t 10.96.0.1:443 -r 10.0.0.2:6443 -m -w 1
-A -t 10.96.0.2:80 -s rr
-a -t 10.96.0.2:80 -r 10.0.0.3:80 -m -w 1
-A -t 10.96.0.3:80 -s rr -p 10800
-A -u 10.96.0.4:53 -s sh
"""
    assert build_ipvsadm_restore_scripts(text) == {
        "rr": """\
-A -t 10.96.0.1:443 -s rr
-a -t 10.96.0.1:443 -r 10.0.0.1:6443 -m -w 1
-A -t 10.96.0.3:80 -s rr -p 10800
""",
        "sh": "-A -u 10.96.0.4:53 -s sh\n",
    }
