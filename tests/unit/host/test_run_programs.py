"""Commands and checks are run to their end, whatever they do."""

import resource
import time
from pathlib import Path

import pytest

from trialboot.core.errors import HostError
from trialboot.host.run_programs import ProgramResult, run_command, run_program_with_limits


def test_run_command_returns_stdout() -> None:
    assert run_command(["printf", "a b\\n"]) == "a b\n"


def test_invalid_utf8_in_output_is_replaced() -> None:
    assert run_command(["printf", "caf\\351"]) == "caf\N{REPLACEMENT CHARACTER}"
    with pytest.raises(HostError, match=r"with 3: caf\N{REPLACEMENT CHARACTER}$"):
        run_command(["sh", "-c", "printf 'caf\\351' >&2; exit 3"])


def test_command_error_includes_command_and_last_stderr_line() -> None:
    with pytest.raises(HostError) as error:
        run_command(["sh", "-c", "echo out; echo first >&2; echo last >&2; exit 3"])
    assert str(error.value).endswith("exit 3» exited with 3: last")


def test_command_error_without_stderr_shows_exit_code() -> None:
    with pytest.raises(HostError, match=r"^«false» exited with 1$"):
        run_command(["false"])


def test_command_is_killed_on_timeout() -> None:
    began = time.monotonic()
    with pytest.raises(HostError, match=r"^«sleep 30» took more than 0 s$"):
        run_command(["sleep", "30"], timeout=0.2)
    assert time.monotonic() - began < 10


def test_missing_command_raises_error() -> None:
    with pytest.raises(HostError, match="cannot be started: No such file"):
        run_command(["no-such-command-here"])


def test_command_gets_empty_stdin_and_minimal_environment() -> None:
    assert run_command(["cat"]) == ""
    names = {line.partition("=")[0] for line in run_command(["env"]).splitlines()}
    assert names == {"PATH", "LC_ALL", "HOME"}


# --- programs of somebody else ------------------------------------------------------------------


def checked(script: str, seconds: float = 20.0, most_bytes: int = 64) -> ProgramResult:
    ran = run_program_with_limits(
        ["/bin/sh", "-c", script],
        seconds=seconds,
        most_bytes=most_bytes,
        environment={"TRIALBOOT_BOOT": "b"},
    )
    assert ran.seconds < 15
    return ran


def is_alive(pid: int) -> bool:
    """Tell a process that runs from a dead one that nobody has reaped yet."""
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return False
    return state != "Z"


@pytest.mark.parametrize(
    ("script", "code", "output"),
    [
        ("exit 0", 0, b""),
        ("echo well; echo told >&2; exit 3", 3, b"well\ntold\n"),
        ("kill -9 $$", -9, b""),
        ("printf '\\000\\377'; exit 200", 200, b"\0\xff"),
        ("cat; env | grep -cEv '^(SHLVL|_)='; echo $TRIALBOOT_BOOT; pwd", 0, b"5\nb\n/\n"),
        ("exec >&- 2>&-; sleep 0.3; exit 2", 2, b""),
        ("trap '' TERM HUP INT; echo stays; exit 1", 1, b"stays\n"),
        ("seq 100000; echo end; exit 2", 2, b"end\n"),
    ],
)
def test_result_of_check_program_has_exit_code_and_end_of_output(
    script: str, code: int, output: bytes
) -> None:
    ran = checked(script)
    assert ran.code == code
    assert ran.output.endswith(output)
    assert len(ran.output) <= 64


@pytest.mark.parametrize("script", ["sleep 60", "trap '' TERM; while :; do sleep 9; done"])
def test_hanging_check_is_killed_on_timeout(script: str) -> None:
    ran = checked(f"echo began; {script}", seconds=0.3)
    assert (ran.code, ran.output) == (None, b"began\n")
    assert ran.seconds < 3


def test_check_with_huge_output_uses_bounded_memory() -> None:
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    ran = checked("head -c 1000000000 /dev/zero; echo done", seconds=14)
    assert ran.output in {b"\0" * 59 + b"done\n", b"\0" * 64}
    assert resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before < 4096  # KiB


def test_leftover_children_of_check_program_are_killed_immediately() -> None:
    ran = checked("sleep 60 & echo $!; (trap '' TERM; sleep 61) & echo $!; exit 0")
    assert (ran.code, ran.seconds < 3) == (0, True)
    pids = [int(word) for word in ran.output.split()]
    assert len(pids) == 2
    until = time.monotonic() + 5
    while any(is_alive(pid) for pid in pids):  # a signal takes its time
        assert time.monotonic() < until


def test_check_does_not_wait_for_child_in_new_session() -> None:
    ran = checked("setsid sleep 5 & echo $!; exit 2")
    assert (ran.code, ran.seconds < 3) == (2, True)


def test_detached_child_with_endless_output_does_not_block_check() -> None:
    ran = checked("setsid timeout 4 yes & exit 2")
    assert (ran.code, ran.seconds < 3) == (2, True)


@pytest.mark.parametrize(
    ("content", "mode", "told"),
    [
        (None, 0, "No such file or directory"),
        (b"#!/bin/sh\n", 0o600, "Permission denied"),
        (b"#!/no/such/sh\n", 0o700, "the interpreter in its first line is not there"),
        (b"no program\n", 0o700, "Exec format error"),
        (b"", 0o700, "Exec format error"),
    ],
)
def test_unstartable_check_raises_error_with_reason(
    tmp_path: Path, content: bytes | None, mode: int, told: str
) -> None:
    program = tmp_path / "program"
    if content is not None:
        program.write_bytes(content)
        program.chmod(mode)
    with pytest.raises(HostError, match=f"^cannot be started: {told}$"):
        run_program_with_limits([str(program)], seconds=1, most_bytes=1, environment={})
