"""FleetLock: what the operator writes of a server, what it is asked, and what it answers."""

import json

import pytest

from trialboot.core.addresses import LockServer, is_group, parse_lock_server
from trialboot.core.facts import Unknown
from trialboot.core.gate.board import Permission
from trialboot.core.words import Answer
from trialboot.features.fleet.rules.fleetlock import (
    node_id,
    parse_permission,
    request_body,
    why_kept,
)


@pytest.mark.parametrize(
    ("url", "server"),
    [
        ("https://locks", LockServer(is_secure=True, address="locks", port=443)),
        ("http://locks/", LockServer(is_secure=False, address="locks", port=80)),
        (
            "HTTPS://Locks.example.com:8443/base/",
            LockServer(is_secure=True, address="locks.example.com", port=8443, path="/base"),
        ),
        ("http://[::1]:3333", LockServer(is_secure=False, address="::1", port=3333)),
    ],
)
def test_a_base_url_stands_with_or_without_port_path_and_slash(url, server):
    assert parse_lock_server(url) == server


@pytest.mark.parametrize(
    ("url", "why"),
    [
        ("", "'' is not https://NAME or http://NAME"),
        ("locks:3333", "'locks:3333' is not https://NAME or http://NAME"),
        ("ftp://locks", "'ftp://locks' is not https://NAME"),
        ("https:///v1", "'https:///v1' is not https://NAME"),
        ("https://locks:0", "'https://locks:0' is not https://NAME"),
        ("https://locks:port", "'https://locks:port' is not a URL: Port could not be cast"),
        ("https://[::1", "'https://[::1' is not a URL: Invalid IPv6"),
        ("https://a..b", "'https://a..b' is not a URL: encoding with 'idna' codec failed"),
        ("https://a:b@locks", "a FleetLock server takes no user and no password"),
        ("https://locks/?a=b", "'https://locks/?a=b' is not the base URL"),
        ("https://locks/#", "'https://locks/#' is not the base URL"),
        ("https://lo cks", "a URL must not contain spaces or non-ASCII characters"),
        ("https://löcks", "a URL must not contain spaces or non-ASCII characters"),
        ("https://locks/\r\nHost: a", "a URL must not contain spaces or non-ASCII characters"),
    ],
)
def test_what_is_no_base_url_is_refused_with_the_reason(url, why):
    with pytest.raises(ValueError) as error:  # noqa: PT011  the text is compared below
        parse_lock_server(url)
    assert str(error.value).startswith(why)


@pytest.mark.parametrize(
    ("name", "allowed"),
    [("default", True), ("infra.01-A", True), ("", False), ("a b", False), ("a\n", False)],
)
def test_a_group_has_letters_digits_points_and_hyphens(name, allowed):
    assert is_group(name) is allowed


# As systemd-id128 machine-id --app-specific=de35106b6ec24688b63afddaa156679b tells it.
@pytest.mark.parametrize("text", ["0123456789abcdef" * 2, f"{'0123456789abcdef' * 2}\n"])
def test_the_id_of_a_node_is_the_one_of_zincati(text):
    assert node_id(text) == "583627a932274834a8ebd99f4ed41c0d"


@pytest.mark.parametrize("text", ["", "uninitialized\n", "0123", "x" * 32])
def test_without_a_machine_id_there_is_no_id(text):
    assert node_id(text) == Unknown("/etc/machine-id does not hold 32 hexadecimal digits")


def test_a_request_says_who_asks():
    asked = json.loads(request_body("workers", "a1"))
    assert asked == {"client_params": {"id": "a1", "group": "workers"}}


def test_only_200_is_a_yes():
    yes = Permission(answer=Answer.GO, why="the FleetLock server gave this node a slot")
    assert parse_permission(200, b"") == parse_permission(200, b"anything") == yes
    assert why_kept(200, b"") == ""


@pytest.mark.parametrize(
    ("raw", "words"),
    [
        (b'{"kind": "full", "value": "all slots are locked"}\n', "all slots are locked"),
        (b'{"kind": "full", "value": ""}', "full"),
        (b'{"value": "a\\u001b[2J\\nb"}', "a [2J b"),
        (b'{"value": "' + b"a" * 300 + b'"}', f"{'a' * 199}…"),
    ],
)
def test_a_no_has_the_words_of_the_server(raw, words):
    permission = Permission(answer=Answer.WAIT, why=f"the FleetLock server gives no slot: {words}")
    assert parse_permission(500, raw) == permission
    assert why_kept(500, raw) == words


@pytest.mark.parametrize(
    "raw", [b"", b"<html>", b"\xff", b"[1]", b"{}", b'{"value": 1}', b"[" * 100_000]
)
def test_an_answer_without_words_is_of_no_lock_server(raw):
    away = Permission(answer=Answer.AWAY, why="no FleetLock server: it answers 502")
    assert parse_permission(502, raw) == away
    assert why_kept(502, raw) == "it answers 502"
    assert parse_permission(308, raw).why.endswith("it answers 308, go elsewhere")
