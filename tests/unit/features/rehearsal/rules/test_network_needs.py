"""What is made again of a node's network, and which modules are loaded for it."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.features.rehearsal.rules.network_needs import (
    build_network_test_steps,
    find_nft_tables_not_from_iptables,
    find_out_of_tree_modules,
    select_modules_to_load,
)

MARK = "*mangle\n:OUTPUT ACCEPT [0:0]\n-A OUTPUT -j MARK --set-xmark 0x4/0x4\nCOMMIT\n"
NFT = """\
table ip own {
\tchain out {
\t\ttype filter hook output priority filter; policy accept;
\t}
}
"""


def test_saved_network_is_converted_to_test_steps_with_readable_names() -> None:
    saved = {
        "nft": NFT,
        "ip6tables-nft": MARK,
        "ip6tables-legacy": MARK,
        "iptables-nft": Unknown("it took too long"),
        "ipset": "create pods hash:ip family inet\n",
        "ipvsadm": "-A -t 10.0.0.1:80 -s rr\n",
        "links": '[{"linkinfo": {"info_kind": "veth"}}]',
        "rules of IPv6": '[{"fwmark": "0x1"}]',
    }
    assert [(step.name, step.command[0]) for step in build_network_test_steps(saved)] == [
        ("link of type veth", "unshare"),
        ("IPv6 rules by fwmark", "unshare"),
        ("ipset of type hash:ip", "ipset"),
        ("rules of ip6tables-nft, table mangle", "ip6tables-nft-restore"),
        ("rules of ip6tables-legacy, table mangle", "ip6tables-legacy-restore"),
        ("nftables table ip own", "nft"),
        ("IPVS by rr", "sh"),
    ]


def test_nft_tables_already_saved_by_iptables_are_excluded() -> None:
    listed = "table ip mangle\ntable ip6 mangle\ntable inet host\n\n"
    assert find_nft_tables_not_from_iptables(listed, {"ip6tables-nft": MARK, "nft": ""}) == (
        ("ip", "mangle"),
        ("inet", "host"),
    )


LOADED = """\
xt_mark 16384 3 - Live 0x0000000000000000
nf_nat 57344 2 xt_MASQUERADE,nft_chain_nat, Live 0x0000000000000000
xt_MASQUERADE 16384 1 - Live 0x0000000000000000
libcrc32c 16384 1 nf_nat, Live 0x0000000000000000
nft_counter 16384 1 - Live 0x0000000000000000
ext4 1000000 1 - Live 0x0000000000000000
card 90000 1 - Live 0x0000000000000000 (OE)
bridge 370000 1 br_netfilter, Live 0x0000000000000000
br_netfilter 36864 0 - Live 0x0000000000000000
"""


def test_network_modules_are_listed_without_their_dependencies() -> None:
    """A library that a later kernel has merged or renamed is not missed."""
    assert select_modules_to_load(LOADED, ["card", "idle"]) == (
        "br_netfilter", "card", "nf_tables", "xt_MASQUERADE", "xt_mark",
    )  # fmt: skip
    assert select_modules_to_load("") == ()


def test_out_of_tree_modules_are_found_in_modules_dep() -> None:
    text = "kernel/net/a.ko.xz: kernel/lib/b.ko.xz\nupdates/dkms/my-card.ko.zst:\nextra/c.ko: x\n"
    assert find_out_of_tree_modules(text) == {
        "my_card": "updates/dkms/my-card.ko.zst",
        "c": "extra/c.ko",
    }
