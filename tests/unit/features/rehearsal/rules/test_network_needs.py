"""What is made again of a node's network, and which modules are loaded for it."""

from trialboot.core.facts import Unknown
from trialboot.features.rehearsal.rules.network_needs import (
    modules_of,
    own_modules,
    own_tables,
    steps_of,
)

MARK = "*mangle\n:OUTPUT ACCEPT [0:0]\n-A OUTPUT -j MARK --set-xmark 0x4/0x4\nCOMMIT\n"
NFT = """\
table ip own {
\tchain out {
\t\ttype filter hook output priority filter; policy accept;
\t}
}
"""


def test_steps_have_the_names_that_an_operator_reads() -> None:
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
    assert [(step.name, step.command[0]) for step in steps_of(saved)] == [
        ("link of type veth", "unshare"),
        ("IPv6 rules by fwmark", "unshare"),
        ("ipset of type hash:ip", "ipset"),
        ("rules of ip6tables-nft, table mangle", "ip6tables-nft-restore"),
        ("rules of ip6tables-legacy, table mangle", "ip6tables-legacy-restore"),
        ("nftables table ip own", "nft"),
        ("IPVS by rr", "sh"),
    ]


def test_nft_is_asked_for_the_tables_that_iptables_did_not_save() -> None:
    listed = "table ip mangle\ntable ip6 mangle\ntable inet host\n\n"
    assert own_tables(listed, {"ip6tables-nft": MARK, "nft": ""}) == (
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


def test_modules_are_those_of_the_network_that_no_other_of_them_brings() -> None:
    """A library that a later kernel has merged or renamed is not missed."""
    assert modules_of(LOADED, ["card", "idle"]) == (
        "br_netfilter", "card", "nf_tables", "xt_MASQUERADE", "xt_mark",
    )  # fmt: skip
    assert modules_of("") == ()


def test_modules_that_were_built_on_the_host_lie_beside_those_of_the_kernel() -> None:
    text = "kernel/net/a.ko.xz: kernel/lib/b.ko.xz\nupdates/dkms/my-card.ko.zst:\nextra/c.ko: x\n"
    assert own_modules(text) == {"my_card": "updates/dkms/my-card.ko.zst", "c": "extra/c.ko"}
