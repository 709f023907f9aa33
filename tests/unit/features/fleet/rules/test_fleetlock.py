"""FleetLock: what the operator writes of a server, what it is asked, and what it answers."""

import json

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import Permission
from trialboot.core.settings.address_settings import (
    FleetLockServer,
    is_valid_group_name,
    parse_lock_server,
)
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.rules.fleetlock import (
    build_request_body,
    derive_zincati_node_id,
    parse_permission,
    why_slot_not_released,
)


@pytest.mark.parametrize(
    ("url", "server"),
    [
        ("https://locks", FleetLockServer(is_secure=True, address="locks", port=443)),
        ("http://locks/", FleetLockServer(is_secure=False, address="locks", port=80)),
        (
            "HTTPS://Locks.example.com:8443/base/",
            FleetLockServer(is_secure=True, address="locks.example.com", port=8443, path="/base"),
        ),
        ("http://[::1]:3333", FleetLockServer(is_secure=False, address="::1", port=3333)),
    ],
)
def test_base_url_is_parsed_with_optional_port_path_and_slash(url, server):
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
        ("https://a:b@locks", "a FleetLock server takes no user and no password"),
        ("https://locks/?a=b", "'https://locks/?a=b' is not the base URL"),
        ("https://locks/#", "'https://locks/#' is not the base URL"),
        ("https://lo cks", "a URL must not contain spaces or non-ASCII characters"),
        ("https://löcks", "a URL must not contain spaces or non-ASCII characters"),
        ("https://locks/\r\nHost: a", "a URL must not contain spaces or non-ASCII characters"),
    ],
)
def test_invalid_base_url_is_rejected_with_reason(url, why):
    with pytest.raises(ValueError) as error:  # noqa: PT011  the text is compared below
        parse_lock_server(url)
    assert str(error.value).startswith(why)


def test_name_with_an_empty_label_is_rejected_with_reason():
    # Python words this error in two ways.
    why = r"^'https://a\.\.b' is not a URL: .*'idna' codec .*label empty"
    with pytest.raises(ValueError, match=why):
        parse_lock_server("https://a..b")


@pytest.mark.parametrize(
    ("name", "allowed"),
    [("default", True), ("infra.01-A", True), ("", False), ("a b", False), ("a\n", False)],
)
def test_group_name_allows_only_letters_digits_dots_and_hyphens(name, allowed):
    assert is_valid_group_name(name) is allowed


# As systemd-id128 machine-id --app-specific=de35106b6ec24688b63afddaa156679b tells it.
@pytest.mark.parametrize("text", ["0123456789abcdef" * 2, f"{'0123456789abcdef' * 2}\n"])
def test_node_id_is_derived_as_in_zincati(text):
    assert derive_zincati_node_id(text) == "583627a932274834a8ebd99f4ed41c0d"


@pytest.mark.parametrize("text", ["", "uninitialized\n", "0123", "x" * 32])
def test_invalid_machine_id_makes_node_id_unknown(text):
    assert derive_zincati_node_id(text) == Unknown(
        "/etc/machine-id does not hold 32 hexadecimal digits"
    )


def test_request_body_contains_node_id_and_group():
    asked = json.loads(build_request_body("workers", "a1"))
    assert asked == {"client_params": {"id": "a1", "group": "workers"}}


def test_http_200_gives_permission_regardless_of_body():
    yes = Permission(answer=BoardAnswer.GO, why="the FleetLock server gave this node a slot")
    assert parse_permission(200, b"") == parse_permission(200, b"anything") == yes
    assert why_slot_not_released(200, b"") == ""


@pytest.mark.parametrize(
    ("raw", "words"),
    [
        (b'{"kind": "full", "value": "all slots are locked"}\n', "all slots are locked"),
        (b'{"kind": "full", "value": ""}', "full"),
        (b'{"value": "a\\u001b[2J\\nb"}', "a [2J b"),
        (b'{"value": "' + b"a" * 300 + b'"}', f"{'a' * 199}…"),
    ],
)
def test_denial_includes_sanitized_server_message(raw, words):
    permission = Permission(
        answer=BoardAnswer.WAIT, why=f"the FleetLock server gives no slot: {words}"
    )
    assert parse_permission(500, raw) == permission
    assert why_slot_not_released(500, raw) == words


@pytest.mark.parametrize(
    "raw", [b"", b"<html>", b"\xff", b"[1]", b"{}", b'{"value": 1}', b"[" * 100_000]
)
def test_http_error_without_fleetlock_body_is_treated_as_server_unavailable(raw):
    away = Permission(answer=BoardAnswer.AWAY, why="no FleetLock server: it answers 502")
    assert parse_permission(502, raw) == away
    assert why_slot_not_released(502, raw) == "it answers 502"
    assert parse_permission(308, raw).why.endswith("it answers 308, go elsewhere")
