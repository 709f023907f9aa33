"""The operator's own checks run for real, whatever they do: each has a defined end."""

import json
import os
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.readers.operator_programs import REQUIRED, WANTED, operator_program
from tests.unit.workers.debian_host import BOOT, debian
from trialboot.config import Config, VerifyConfig
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.operator_checks import OperatorCheck, combine_operator_checks
from trialboot.core.errors import HostError
from trialboot.core.verdict import CheckAnswer
from trialboot.host.host import Host
from trialboot.host.run_programs import ProgramResult, run_program_with_limits
from trialboot.readers.operator_checks_and_notifiers import list_check_programs
from trialboot.records.operator_check_records import OPERATOR_CHECKS
from trialboot.verification import operator_checks

pytestmark = pytest.mark.skipif(os.getuid() != 0, reason="checks must belong to root")


@pytest.fixture
def host(tmp_path: Path) -> Host:
    """Give a folder that looks like a host, whose programs are run for real."""
    return replace(debian(tmp_path).host, run_check=run_program_with_limits)


def put(host: Host, script: str | bytes, name: str = "10-a", level: str = REQUIRED) -> None:
    text = script if isinstance(script, bytes) else f"#!/bin/sh\n{script}\n"
    operator_program(host.root, name, level, script=text)


def run(host: Host, seconds: float = 20.0) -> tuple[OperatorCheck, ...]:
    config = Config(verify=VerifyConfig(check_seconds=seconds))
    return operator_checks.run_operator_checks(host, config, list_check_programs(host))


@pytest.mark.parametrize(
    ("script", "answer", "why"),
    [
        ("exit 0", CheckAnswer.PASS, ""),
        ("echo no gateway; exit 2", CheckAnswer.FAIL, "said «no gateway» (exit 2)"),
        ("echo slow >&2; exit 1", CheckAnswer.NO_VERDICT, "said «slow» (exit 1)"),
        ("echo $TRIALBOOT_BOOT; exit 3", CheckAnswer.NO_VERDICT, f"said «{BOOT}» (exit 3)"),
        ("exec >&- 2>&-; exit 2", CheckAnswer.FAIL, "said nothing (exit 2)"),
        ("kill -SEGV $$", CheckAnswer.NO_VERDICT, "said nothing (ended by signal 11)"),
        ("setsid sleep 3 & echo left; exit 2", CheckAnswer.FAIL, "said «left» (exit 2)"),
        ("yes | head -c 9000000; echo; echo end; exit 2", CheckAnswer.FAIL, "said «end» (exit 2)"),
        ("printf '\\377\\033[0m'; exit 2", CheckAnswer.FAIL, "said «\\xff?[0m» (exit 2)"),
        (
            b"\x7fELF",
            CheckAnswer.NO_VERDICT,
            "was not run: it cannot be started: Exec format error",
        ),
        (
            b"#!/none\n",
            CheckAnswer.NO_VERDICT,
            "was not run: it cannot be started: the interpreter in its first line is not there",
        ),
    ],
)
def test_exit_status_and_output_of_a_check_give_its_answer_and_reason(
    host: Host, script: str | bytes, answer: CheckAnswer, why: str
) -> None:
    put(host, script)
    (check,) = run(host)
    assert (check.answer, check.why) == (answer, why)


@pytest.mark.parametrize(
    "script",
    [
        "while :; do sleep 9; done",
        "trap '' TERM INT HUP; echo on; while :; do sleep 9; done",
        "yes",
        "(trap '' TERM; yes) & (trap '' TERM; sleep 60) & wait",
        "exec >&- 2>&-; sleep 60",
    ],
)
def test_hanging_check_times_out_and_next_check_still_runs(host: Host, script: str) -> None:
    put(host, script)
    put(host, "echo next; exit 2", "20-b")
    endless, following = run(host, seconds=1.0)
    assert endless.answer is CheckAnswer.NO_VERDICT
    # It tells how long it was waited for, and a busy machine may kill it late.
    assert endless.why.endswith(f"(timed out after {endless.seconds:.0f} s)")
    assert endless.seconds < 5
    assert following.why == "said «next» (exit 2)"


def test_world_writable_check_is_not_run(host: Host, tmp_path: Path) -> None:
    put(host, f"touch {tmp_path}/ran")
    operator_program(host.root, "10-a", mode=0o757)
    (check,) = run(host)
    assert check.why == "was not run: users other than root can change it"
    assert not (tmp_path / "ran").exists()


def test_at_most_64_checks_are_run(host: Host) -> None:
    for number in range(operator_checks.MAX_CHECKS + 2):
        put(host, "exit 0", f"{number:03}")
    results = run(host)
    assert [check.why for check in results[-3:]] == [
        "",
        *["was not run: there are more than 64"] * 2,
    ]


def test_checks_share_a_total_time_limit(host: Host) -> None:
    clock = iter([0.0, 0.0, 200.0, 241.0])
    asked: list[float] = []

    def take(_argv: list[str], *, seconds: float, **_: Any) -> ProgramResult:
        asked.append(seconds)
        return ProgramResult(code=0, output=b"", seconds=seconds)

    for name in ("a", "b", "c"):
        put(host, "exit 0", name)
    slow = replace(host, run_check=take, monotonic=lambda: next(clock))
    results = run(slow, seconds=100.0)
    assert asked == [100.0, 40.0]
    assert results[2].why == "was not run: all together they took more than 240 s"


def test_results_of_checks_are_returned_and_stored_with_mode_600(host: Host) -> None:
    put(host, "echo away; exit 2")
    put(host, "echo poor; exit 2", "10-b", WANTED)
    found = operator_checks.run_checks_via_systemd_service(host)
    assert isinstance(found, tuple)
    check = combine_operator_checks(found)
    assert check.reasons == ("required.d/10-a said «away» (exit 2)",)
    assert check.notes == ("wanted.d/10-b said «poor» (exit 2)",)
    record = host.path(OPERATOR_CHECKS)
    assert record.stat().st_mode & 0o777 == 0o600
    assert json.loads(record.read_text())["value"][0]["output"] == "away\n"


def test_no_service_is_started_without_operator_checks(tmp_path: Path) -> None:
    def never(*_: Any, **__: Any) -> Any:
        raise AssertionError

    assert (
        operator_checks.run_checks_via_systemd_service(
            Host(root=tmp_path, call=never, run_check=never)
        )
        is None
    )


def test_unreadable_checks_directory_gives_unknown(tmp_path: Path) -> None:
    place = tmp_path / "etc/trialboot/checks.d"
    place.mkdir(parents=True)
    (place / "required.d").touch()
    found = operator_checks.run_checks_via_systemd_service(Host(root=tmp_path))
    assert found == Unknown("/etc/trialboot/checks.d/required.d: Not a directory")


def test_missing_boot_id_raises_error_when_checks_are_run(host: Host) -> None:
    put(host, "exit 0")
    host.path("/proc/sys/kernel/random/boot_id").unlink()
    with pytest.raises(HostError, match="boot_id"):
        run(host)
