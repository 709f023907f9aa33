"""Secrets are masked, and nothing else."""

import time

import pytest

from tests.unit.core.planted import PLANTED, SECRET
from trialboot.core.masking import mask_json, mask_secrets
from trialboot.core.plain_text import shorten


@pytest.mark.parametrize("text", PLANTED)
def test_secret_is_masked_and_the_words_around_it_stay(text: str) -> None:
    masked = mask_secrets(f"before {text} after")
    assert SECRET[:4] not in masked
    assert (masked[:7], masked[-6:]) == ("before ", " after")
    assert mask_secrets(masked) == masked


@pytest.mark.parametrize("text", PLANTED)
def test_no_cut_shows_a_part_of_a_secret(text: str) -> None:
    for most in range(4, len(text)):
        assert SECRET[:4] not in shorten(text, most, end=most // 2)


def test_url_that_an_older_release_cut_short_is_masked() -> None:
    assert mask_secrets("Proxy=http://me:hunt") == "Proxy=http://***"


@pytest.mark.parametrize(
    "text",
    [
        "the API server https://10.0.0.1:6443",
        "https://[fd00::1]:6443",
        "docker-pullable://registry.test:5000/cni@sha256:0a1b",
        "docker-pullable://cni@sha256:0a1b",
        "docker://cni:v1@sha256:0a1b",
        'secret "tls" not found',
        "mount: /run/secret: tmpfs",
        "resource: example.test/token: 8",
        "/etc/passwd: Permission denied",
        "iommu.passthrough=1 bypass=1 module.sig_enforce=1 --token-file=/a rd.luks.key=/key",
        "PWD=/root docker run -u 1000:1000 --token --help",
        "curl failed, and so has pro attach on this host",
        "bad signature: key=node-role",
        "all 9 checks passed",
    ],
)
def test_other_text_stays(text: str) -> None:
    assert mask_secrets(text) == text


def test_json_keeps_its_form() -> None:
    assert mask_json({"a": (1, None, "token=x y")}) == {"a": [1, None, "token=*** y"]}


@pytest.mark.parametrize(
    "part", ["://a:", "token", 'token="', "iscsi:", "eyJ", "a", "--", "curl ", "a:"]
)
def test_long_text_is_masked_in_linear_time(part: str) -> None:
    began = time.process_time()
    mask_secrets(f"token {part * (100_000 // len(part))} x")
    assert time.process_time() - began < 2


def test_text_is_cut_between_words() -> None:
    text = 'cannot create task: cannot apply: controller "memory" not available'
    assert shorten(text, 60) == 'cannot create task: cannot apply: controller "memory" not …'
    assert shorten(text, 54, end=36) == 'cannot create … controller "memory" not available'
