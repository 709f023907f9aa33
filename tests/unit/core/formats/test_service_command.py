"""The command of a service is what systemd would make of its files."""

from trialboot.core.formats.service_command import (
    ServiceCommand,
    parse_service_command,
    replace_variables,
)

UNIT = """
[Unit]
Environment=NOT=here
[Service]
Environment="A=1 2" B=3
EnvironmentFile=-/etc/default/%N
EnvironmentFile=/etc/%n.env
ExecStartPre=/bin/true
ExecStart=/bin/k3s \\
    server \\
\t'--data-dir' \\
\t'/my disk' \\

Restart=always
"""


def test_command_is_split_into_words_and_specifiers_are_replaced() -> None:
    assert parse_service_command("k3s.service", [UNIT]) == ServiceCommand(
        words=("/bin/k3s", "server", "--data-dir", "/my disk"),
        environment={"A": "1 2", "B": "3"},
        environment_files=("/etc/default/k3s", "/etc/k3s.service.env"),
    )


def test_drop_in_resets_a_list_with_an_empty_value() -> None:
    drop_in = "[Service]\nExecStart=\nExecStart=/bin/k3s agent\nEnvironmentFile=\nEnvironment=B=4"
    assert parse_service_command("k3s.service", [UNIT, drop_in]) == ServiceCommand(
        words=("/bin/k3s", "agent"), environment={"A": "1 2", "B": "4"}, environment_files=()
    )


def test_command_with_an_open_quote_has_no_words() -> None:
    assert parse_service_command("a.service", ["[Service]\nExecStart=/bin/a 'b"]).words == ()


def test_only_a_variable_that_is_a_whole_word_is_split() -> None:
    words = ("$A", "--b=${A}", "$UNSET", "c${UNSET}")
    assert replace_variables(words, {"A": "1 2"}) == ["1", "2", "--b=1 2", "c"]
