"""A quote is dropped whole, and our words around it stay."""

import pytest

from trialboot.core.text.pod_quotes import (
    drop_quotes,
    drop_quotes_from_json,
    quote_for_root,
    show_quotes,
)
from trialboot.core.text.safe_text import escape_for_screen, shorten_sentence

CRASH = "daemonset a/b is not ready, it was before: container main: CrashLoopBackOff"


@pytest.mark.parametrize("words", ["a b", "a⟧ b", "⟦a⟧ b ⟦", "a\nb", ""])
def test_pod_cannot_end_its_own_quote(words: str) -> None:
    text = f"{CRASH}: exit code 1: {quote_for_root(words)}; see «trialboot why»"
    assert drop_quotes(text) == f"{CRASH}: exit code 1; see «trialboot why»"


def test_root_reads_a_quote_without_its_marks() -> None:
    text = f"a once said: {quote_for_root('b')} (and 1 more)"
    assert show_quotes(text) == escape_for_screen(text) == "a once said: b (and 1 more)"


def test_no_cut_shows_a_part_of_a_quote_or_makes_a_new_one() -> None:
    text = f"{CRASH}: exit code 137: {quote_for_root('§§§ §§§')} and more"
    for most in range(2, len(text)):
        assert "§" not in drop_quotes(text[:most])
        short = shorten_sentence(text, most)
        assert "§" not in short
        assert drop_quotes(short) == short


@pytest.mark.parametrize(
    "sentence",
    [
        CRASH,
        "a/b: container init: Error",
        "a/b: container main: OOMKilled",
        "the kernel refused cilium-agent",
        "the kernel keeps refusing kube-proxy",
        "the kernel has just refused calico-node",
        "flanneld keeps exiting",
        "cilium-agent once said",
        "cilium-agent logged",
        "k3s.service exits again and again, restarted 16 times in this boot",
        "kubelet in rke2-agent.service exits again and again",
    ],
)
@pytest.mark.parametrize("end", ["", " (and 2 more)"])
def test_unmarked_quote_of_an_older_release_is_dropped(sentence: str, end: str) -> None:
    assert (
        drop_quotes(f"worse: {sentence}: exit code 1 a; b: c\nd{end}") == f"worse: {sentence}{end}"
    )


@pytest.mark.parametrize(
    "text",
    [
        f"{CRASH}: exit code 1 (and 2 more)",
        f"{CRASH}: failed to create containerd task: error loading seccomp filter",
        'a/b: container main: CreateContainerConfigError: secret "a" not found',
        "the kernel refused a program: BPF program is too large",
        "the kernel refused it: BPF program is too large",
        "load test: bpf_lxc.o: program a is refused by 7.2.13 (EINVAL)",
    ],
)
def test_words_of_the_host_stay(text: str) -> None:
    assert drop_quotes(text) == text


def test_sentences_that_differ_only_in_their_quotes_become_one() -> None:
    refusals = [f"the kernel refused a: {quote_for_root(x)}" for x in "bc"]
    found = drop_quotes_from_json({"reasons": (*refusals, "d", "d"), "count": 1})
    assert found == {"reasons": ["the kernel refused a", "d", "d"], "count": 1}
