"""A secret is planted in each value that enters from outside, and what becomes of it is searched.

No output masks anything, so each new entry needs a row here. An entry that needs a host, a
server or a boot loader has its row among the tests of its reader instead: search for «***».
"""

import json
import re
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import Final

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.changed import differing
from tests.unit.core.planted import PLANTED, SECRET
from tests.unit.core.trial.samples import GOOD
from tests.unit.outputs import EXITS, printed, states
from trialboot.cli.configuration import config_command
from trialboot.cluster.kubeconfig import parse_kubeconfig
from trialboot.config import PATH, parse_config
from trialboot.core.checks.accepted_losses import AcceptedLoss, LastLostItems
from trialboot.core.checks.operator_checks import OperatorCheckLevel, judge_operator_check_exit
from trialboot.core.errors import TrialbootError
from trialboot.core.formats.panic_log import PANIC, extract_panic_lines
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.blscfg import build_blscfg_entries
from trialboot.core.menus.grub_lexer import quote_command_line
from trialboot.core.menus.grub_script import parse_script
from trialboot.core.menus.known_good_entry_edits import (
    describe_argument_changes,
    describe_changed_bls_keys,
)
from trialboot.core.menus.menu import GRUB_BLS
from trialboot.core.menus.systemd_boot import format_known_good_entry
from trialboot.core.packages.package_run_journal import add_finished_run
from trialboot.core.packages.transaction import Transaction, describe_transaction
from trialboot.core.text.safe_text import sanitize_user_reason
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.state import Trial
from trialboot.core.update.suspects import (
    advise_on_suspect_kernel_arguments,
    compare_boot_sets,
    list_names_of_differences,
)
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import (
    entry_key,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.board.board_settings import find_recalled_part
from trialboot.features.fleet.rules.fleetlock import parse_permission
from trialboot.features.rehearsal.rules.root_disk import choose_root_disk
from trialboot.host.file_systems.size_limited_reads import sanitize_line
from trialboot.host.run_programs import run_command
from trialboot.loaders.host_menu_backup import describe_dropped_args_and_initrds
from trialboot.package_rollout.plan.dnf_plan import parse_dnf5_table
from trialboot.package_rollout.repair.apt_answers import parse_simulated_install
from trialboot.records.worker_trouble import Trouble, worker_trouble_record
from trialboot.report import state_file
from trialboot.report.to_json.accepted_losses_json import losses_to_json
from trialboot.workers import service
from trialboot.writers.reboot import list_shutdown_inhibitors

URL: Final = "https://repo.test/?token=hunter22"
"""One word, with a secret that only its name gives away."""
ARGUMENT: Final = "rd.iscsi.password=hunter22"
OURS: Final = "passwd: apt cannot get passwd 1:4.13+dfsg1-1"


def _changed_arguments(text: str) -> object:
    good = GOOD.boot_set
    changes = compare_boot_sets(good, replace(good, command_line=f"{good.command_line} {text}"))
    found = differing(*changes)
    return changes, list_names_of_differences(found), advise_on_suspect_kernel_arguments(found)


def _make_run(command: str) -> Transaction:
    return Transaction(key="k", manager="apt", boot="b", opened_at=1.0, command=command)


def _check_of_the_operator(text: str) -> object:
    level = OperatorCheckLevel.WANTED
    return judge_operator_check_exit("a", level, code=2, output=text.encode(), seconds=1).why


FREE_TEXT: Final[dict[str, Callable[[str], object]]] = {
    "changed kernel arguments": _changed_arguments,
    "arguments that an entry has gained": lambda x: describe_argument_changes(f"ro {x}", "ro"),
    "arguments that update-grub drops": lambda x: describe_dropped_args_and_initrds((x,)),
    "a key of our entry": lambda x: describe_changed_bls_keys(f"grub_users {x}\n", GRUB_BLS),
    "a package command": lambda x: describe_transaction(_make_run(x)),
    "apt's error": lambda x: parse_simulated_install(f"E: {x}", has_failed=True),
    "dnf's error": parse_dnf5_table,
    "a line of a log": sanitize_line,
    "a panic": lambda x: extract_panic_lines(f"{PANIC}: {x}"),
    "a check or a notifier": _check_of_the_operator,
    "a typed reason": sanitize_user_reason,
    "FleetLock's refusal": lambda x: parse_permission(423, json.dumps({"value": x}).encode()),
    "a setting of the board": lambda x: parse_board({"gate": x}, "1"),
}


def _raised(call: Callable[[], object]) -> str:
    with pytest.raises((TrialbootError, ValueError)) as error:
        call()
    return str(error.value)


def _kubeconfig() -> object:
    document = {
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": URL, "certificate-authority": "/a"}}],
        "users": [{"name": "a", "user": {"token": "t"}}],
    }
    return _raised(lambda: parse_kubeconfig(json.dumps(document), PurePosixPath("/")))


def _boot_entry(options: str) -> object:
    (entry,) = build_blscfg_entries(
        [EntryFile(name="a.conf", text=f"linux /a\noptions {options}\n")], {}
    )
    return entry.uncertainty


def _recall() -> object:
    rules = parse_board({"recall": f"argument {ARGUMENT}"}, "1").rules
    return find_recalled_part(rules, [f"argument {ARGUMENT}"])


def _program() -> object:
    script = f"import sys; sys.exit({URL[::-1]!r}[::-1])"
    return _raised(lambda: run_command([sys.executable, "-IS", "-c", script]))


ERRORS: Final[dict[str, Callable[[], object]]] = {
    "a program's error": _program,
    "the kubeconfig's server": _kubeconfig,
    "a wrong URL": lambda: _raised(lambda: parse_config(f'fleet.lock = "{URL}"')),
    "a wrong target": lambda: _raised(lambda: parse_config(f'prove.targets = ["{URL}"]')),
    "a wrong type": lambda: _raised(lambda: parse_config(f'prove.pings = "{URL}"')),
    "a recall": _recall,
    "an accepted loss": lambda: losses_to_json(
        Trial(), LastLostItems(), [AcceptedLoss(subject="mount: /token=hunter22", at=NEVER)]
    ),
    "the command of a stored run": lambda: add_finished_run((), _make_run(f"curl {URL}")),
    "a line that GRUB cannot pass on": lambda: quote_command_line(f'{ARGUMENT} "a'),
    "a syntax error for GRUB": lambda: _raised(lambda: parse_script(f"for a {ARGUMENT}")),
    "several commands in an entry": lambda: _boot_entry(f"{ARGUMENT} a;b"),
    "a word of an entry that depends on the boot": lambda: _boot_entry(f"{ARGUMENT}${{a}}"),
    "arguments in another order": lambda: describe_argument_changes(
        f"ro {ARGUMENT}", f"{ARGUMENT} ro"
    ),
    "options that no entry can hold": lambda: _raised(
        lambda: format_known_good_entry("6", (), f"{ARGUMENT}\na")
    ),
    "a root on the network": lambda: choose_root_disk(
        "root=iscsi:me:hunter22@192.0.2.1::::iqn", {}, frozenset()
    ),
}


def assert_masked(found: object) -> None:
    assert "***" in str(found), "nothing that was planted arrives here"
    assert [word for word in str(found).split() if SECRET[:4] in word or "hunter" in word] == []


@pytest.mark.parametrize("name", FREE_TEXT)
def test_text_is_masked_where_it_enters(name: str) -> None:
    for text in (*PLANTED, ARGUMENT):
        found = str(FREE_TEXT[name](text))
        assert SECRET[:4] not in found, text
    assert_masked(found)


@pytest.mark.parametrize("name", ERRORS)
def test_value_is_masked_before_an_error_quotes_it(name: str) -> None:
    assert_masked(ERRORS[name]())


def test_line_with_a_secret_gets_no_proposal() -> None:
    assert "repo.test" in _raised(lambda: parse_config("fleet.lock = https://repo.test/"))
    assert "hunter" not in _raised(lambda: parse_config(f"fleet.lock = {URL}"))


@pytest.mark.parametrize("as_json", [True, False])
def test_settings_are_shown_masked(tmp_path: Path, *, as_json: bool) -> None:
    write(tmp_path, PATH, f'fleet.lock = "https://lock.test/{SECRET}"')
    assert_masked(
        printed(lambda: config_command(folder_host(tmp_path), check=None, as_json=as_json))
    )


def test_command_that_holds_a_shutdown_lock_is_masked(tmp_path: Path) -> None:
    lock = ("shutdown", f"curl {URL}", f"it reads {URL}", "block", 0, 9)
    assert_masked(list_shutdown_inhibitors(folder_host(tmp_path, call=lambda *_: [lock])))


def test_value_in_an_unexpected_exception_is_masked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = folder_host(tmp_path)
    monkeypatch.setattr(service, "Host", lambda: host)
    with pytest.raises(ValueError, match="invalid literal"):
        service.run_worker_main("node", lambda _: int(ARGUMENT))
    assert_masked(host.read_text(worker_trouble_record("node")))


@pytest.mark.parametrize("text", PLANTED)
def test_board_has_no_secret(text: str) -> None:
    change = BoardUpdate(parts=(f"argument {text}",), node_group="")
    row = {"is": "worse", "parts": change.parts, "why": text, "unless": change.parts}
    board = parse_board({entry_key("a"): json.dumps(row)}, "1")
    assert_masked(board)  # an older node wrote it
    entry = replace(board.entries[0], update=change, why=text, unless=change.parts)
    assert_masked(serialize_entry(entry))


def test_only_a_record_of_an_older_release_is_masked_when_it_is_read(tmp_path: Path) -> None:
    host, record = folder_host(tmp_path), worker_trouble_record("node")
    write(tmp_path, record, json.dumps({"format": 1, "value": {"kind": "a", "why": ARGUMENT}}))
    assert_masked(record.load(host))
    record.save(host, Trouble(kind="a", why=OURS))
    assert record.load(host).why == OURS


@pytest.mark.parametrize("name", EXITS)
def test_no_output_masks_our_own_words(name: str) -> None:
    shown = EXITS[name](f" {OURS} ")
    assert OURS in shown
    assert "***" not in re.sub(r"apt \(c .*?\)", "", shown)  # that is a package run's command


def test_state_file_and_notices_do_not_mask_our_own_words(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    state = next(states(f" {OURS} "))
    state_file.write_state_and_login_message(host, state)
    state_file.write_package_run_notice(host, state)
    assert OURS in str(state_file.read_state(host))
    assert "***" not in "".join(x.read_text() for x in tmp_path.rglob("*") if x.is_file())
