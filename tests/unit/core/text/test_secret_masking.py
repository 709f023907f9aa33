"""Secrets are masked, and nothing else."""

import base64
import random
import string
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.unit.core.planted import PLANTED, SECRET
from trialboot.core.text.safe_text import shorten_text
from trialboot.core.text.secret_masking import mask_json, mask_log_line, mask_secrets


@pytest.mark.parametrize("text", PLANTED)
def test_secret_is_masked_and_the_words_around_it_stay(text: str) -> None:
    masked = mask_secrets(f"before {text} after")
    assert SECRET[:4] not in masked
    assert (masked[:7], masked[-6:]) == ("before ", " after")
    assert mask_secrets(masked) == masked


@pytest.mark.parametrize("text", PLANTED)
def test_no_cut_shows_a_part_of_a_secret(text: str) -> None:
    for most in range(4, len(text)):
        assert SECRET[:4] not in shorten_text(text, most, end=most // 2)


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
        'secret "db1" not found',
        'Back-off pulling image "ghcr.test/shop/auth:3f9a1c7d"',
        'failed to resolve reference "registry.test:5000/token:3f9a1c7d2e4b": not found',
        "no answer from https://10.0.0.1:6443; listen: invalid port 99999",
        "mount: /run/secret: tmpfs",
        "resource: example.test/token: 8",
        "/etc/passwd: Permission denied",
        "iommu.passthrough=1 bypass=1 module.sig_enforce=1 --token-file=/a rd.luks.key=/key",
        "PWD=/root docker run -u 1000:1000 --token --help",
        "curl failed, and so has pro attach on this host",
        "bad signature: key=node-role",
        "all 9 checks passed",
        "failed to get token: connection refused; the token is invalid, see the token.",
        'secret "hubble-certs-20240101a" is missing, as is secret kube-system/etcd3client',
        "secretName=etcd3client publicKey=0a1b2c3d4e5f key=kube-system/dns-7d9f8b6c5d-x7k2p",
        "{token:false secret:<nil>} external-secrets:v0.9.1 dial secret:8200",
        "--token=",
        "docker run --user 1000:1000 -t image; journalctl -t k3s",
        "signed with key 0A1B2C3D4E5F6071; a password is needed; password /etc/md5.conf",
        "['tool', '--password', '--help']",
        "0: (85) call bpf_set_retval#187: R1=map_key(map=cilium_ct4_glob,ks=14) key=0xffff88810a",
        "FnSkbGetXfrmState EnableIPv4MasqueradeRouteSource NetworkPluginNotReady",
        "7.2.13+deb14-cloud-amd64 5.14.0-427.el9.x86_64 v1.36.3+rke2r1 2026-12-31T15:24:27Z",
        "pci:v000010DEd000020B5sv000010DEsd00001533bc03sc02i00 9F3C1A7B5D2E4F6A8B0C1D3",
        "SHA256:jE4kQ9zLmW2xR7vBn5TcY8dHfJ3kQ9zLmW2xR7vBn5T " + "0a1b" * 16,
        "lvmid/Xk3fJ2-aB9d-Qw7E-zT1y-Lm5N-pR8s-Vc4HgU nvme-Samsung_SSD_980_S5GXNF0R123456A",
        "apt-get install --allow-downgrades --no-remove passwd=1:4.13-1 'xauth:i386=1:1.1~a1'",
        "run «apt-mark hold passwd libpam0g-dev», or 'dnf install passwd libxcrypt-4.4.x86_64'",
        "base-passwd 3.6.1-1 → 3.6.2-1, passwd 1:4.13+dfsg1-1 (new); more",
        "kubectl trialboot why auth-node-1 --context=k8sprod01",
        "ghcr.test/external-secrets:main-abc1234def cali40s:qMt7iLlGDhvLnCjM0l9nzxb",
        "root=/dev/disk/by-id/dm-uuid-LVM-" + "Xk3fJ2aB9dQw7EzT" * 4,
        "brcm/BCM20702A1-0a5c-21e8.hcd mediatek/WIFI_RAM_CODE_MT7961_1.bin",
    ],
)
def test_other_text_stays(text: str) -> None:
    assert mask_secrets(text) == mask_log_line(text) == text


NAMES = ("etcdPassword", "peer-router-passwords", "X-Vault-Token", "PresharedKey", "joinKey",
         "CLIENT_SECRET", "client-key-data", "db.passwd", "bgp_psk", "SecretID")  # fmt: skip
FORMS = ("{}={}", "{{a:b {}:{} c:d}}", "map[{}:[{}]]", "{}: {}", "{}   = {}", "{} => '{}'",
         '{{"{}":"{}"}}', "<{}>{}</a>", "--{} {}", "a['{}'] = {}", "{}%3D{}", "{} := {}",
         '{{"name":"{}","value":"{}"}}', '\\"{}\\": \\"{}\\"')  # fmt: skip


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("name", NAMES)
def test_value_of_a_secret_name_is_masked_with_any_separator(name: str, form: str) -> None:
    masked = mask_secrets(f"before {form.format(name, 'hunter22x')} after")
    assert "hunter" not in masked
    assert name in masked
    assert masked.endswith(" after")
    assert mask_secrets(masked) == masked


@pytest.mark.parametrize(
    ("text", "masked"),
    [
        ('bird.cfg:40: password "two words";', "bird.cfg:40: password ***;"),
        ("neighbor 10.0.0.1 password Sp1ne-24!", "neighbor 10.0.0.1 password ***"),
        ("the token is 0a1b2c3d4e", "the token is ***"),
        ("requirepass r3disr3dis", "requirepass ***"),
        ("secret s3cr3tvalue", "secret ***"),
        ("dnf install a --setopt=password=x", "dnf install a --setopt=password=***"),
        ("dnf install https://me:pw@a.test/a.rpm", "dnf install https://***@a.test/a.rpm"),
        ("«apt-mark hold passwd» token=1", "«apt-mark hold passwd» token=***"),
        ("password:word-1234567", "password:***"),
        ("etcdctl --user root:word get", "etcdctl --user root:*** get"),
        ("k3s agent -t word --debug", "k3s agent -t *** --debug"),
        ("k3s -t word", "k3s -t ***"),
        ("password: |\n  word\nb: c", "password: ***\n  ***\nb: c"),
        ("netcfg/wireless_wpa=word", "netcfg/wireless_wpa=***"),
        (f"3+ rfc4106(gcm(aes)) {'0a' * 20} 128", "3+ rfc4106(gcm(aes)) *** 128"),
        (f"0 8 crypt aes-xts-plain64 {'0a' * 32} 0", "0 8 crypt aes-xts-plain64 *** 0"),
        (f"NRIA_LICENSE={'0a' * 18}NRAL", "NRIA_LICENSE=***"),
        (
            'parse "postgres://me:word": invalid port ":word" after host',
            'parse "postgres://***": invalid port ":***" after host',
        ),
        (
            r'error="parse \"redis://:two words\": invalid port \":two words\" after host"',
            r'error="parse \"redis://***\": invalid port \":***\" after host"',
        ),
        ('invalid port ":wo', 'invalid port ":***'),
        ('image "a.test/auth:3f9a1c7d" token=1', 'image "a.test/auth:3f9a1c7d" token=***'),
        ("password: word", "password: ***"),
        ("key=qWWxZpLKmR", "key=***"),
        (f"get /hooks/{SECRET}/send: EOF", "get /hooks/***/send: EOF"),
        ("-----BEGIN EC PRIVATE KEY-----\nabc\n--", "-----BEGIN EC PRIVATE KEY-----***--"),
    ],
)
def test_only_the_secret_is_masked(text: str, masked: str) -> None:
    assert mask_secrets(text) == mask_secrets(masked) == masked


def _draw(letters: str, length: int) -> Callable[[random.Random], str]:
    return lambda dice: "".join(dice.choices(letters + string.digits, k=length))


@pytest.mark.parametrize(
    "draw",
    [
        _draw(string.ascii_letters, 16),
        _draw(string.ascii_letters, 40),
        _draw(string.ascii_lowercase, 24),
        _draw(string.ascii_uppercase, 24),
        lambda dice: base64.b64encode(dice.randbytes(32)).decode(),
        lambda dice: base64.urlsafe_b64encode(dice.randbytes(32)).decode(),
    ],
)
def test_nine_of_ten_random_tokens_are_masked_without_a_name(
    draw: Callable[[random.Random], str],
) -> None:
    dice = random.Random(0)  # noqa: S311  no real secrets
    tokens = [draw(dice) for _ in range(200)]
    assert sum(token[6:14] not in mask_log_line(f"bad line: {token}") for token in tokens) >= 180


@pytest.mark.parametrize(
    "name", ["cl1x9k2m7q4z8w3v5t6r-node", "k3x9qm.0123456789abcdef", "k3x9qm.z8w3v5t6r1p7n2j4"]
)
def test_random_token_in_one_case_is_masked_only_in_a_log(name: str) -> None:
    assert mask_secrets(name) == name
    assert mask_log_line(name).startswith("***")
    assert mask_log_line(name, ["other"]).startswith("***")
    assert mask_log_line(name, ["other", f"kube-system/etcd-{name}"]) == name


def test_recordings_of_real_nodes_stay_whole() -> None:
    files = sorted((Path(__file__).parents[1] / "checks/recordings").glob("*.json"))
    assert files
    for line in (line for file in files for line in file.read_text().splitlines()):
        assert mask_log_line(line) == line


def test_json_keeps_its_form() -> None:
    assert mask_json({"a": (1, None, "token=x y")}) == {"a": [1, None, "token=*** y"]}


@pytest.mark.parametrize(
    "part",
    [
        *("://a:", "token", 'token="', "iscsi:", "eyJ", "a", "--", "curl ", "a:", "aB1", "a1"),
        *("token=a dnf install ", "token=a/a 1", "dnf install token=a", "k3s token "),
        *('invalid port ":', 'token=a image "a/', "://a:\\"),
    ],
)
def test_long_text_is_masked_in_linear_time(part: str) -> None:
    began = time.process_time()
    mask_log_line(f"token {part * (100_000 // len(part))} x")
    assert time.process_time() - began < 2


@pytest.mark.parametrize("part", ["key=a,", "key=[a ", 'key="a'])
def test_value_that_is_no_secret_is_not_read_to_its_end(part: str) -> None:
    """Otherwise each of many names would read all the rest."""
    text = f"{part}{'a,' * 50}hunter22x"
    assert mask_secrets(text) == text


def test_text_is_cut_between_words() -> None:
    text = 'cannot create task: cannot apply: controller "memory" not available'
    assert shorten_text(text, 60) == 'cannot create task: cannot apply: controller "memory" not …'
    assert shorten_text(text, 54, end=36) == 'cannot create … controller "memory" not available'
