"""Runs the operator's own checks, one after the other, in a service of their own."""

from collections.abc import Mapping
from typing import Final

from trialboot.config import Config, read_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.operator_checks import (
    OperatorCheck,
    judge_operator_check_exit,
    make_result_for_unrunnable_check,
)
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.readers.operator_checks_and_notifiers import CheckProgram, list_check_programs
from trialboot.records.operator_check_records import OPERATOR_CHECKS
from trialboot.verification.run_helper_service import run_worker_in_own_service

MAX_CHECKS: Final = 64
MAX_SECONDS: Final = 240.0
"""The time limit for all checks together. Their service has a minute more (TimeoutStartSec=)."""
_MAX_OUTPUT_BYTES: Final = 4096  # per check


def run_checks_via_systemd_service(host: Host) -> tuple[OperatorCheck, ...] | Unknown | None:
    """Start the service that runs the checks, and return their results; None without checks."""
    try:
        if not list_check_programs(host):
            return None
    except HostError as error:
        return Unknown(str(error))
    return run_worker_in_own_service(
        host,
        "operator-checks",
        run_checks_and_store_results,
        OPERATOR_CHECKS,
        limit=MAX_SECONDS + 90,
    )


def run_checks_and_store_results(host: Host) -> None:
    """Run the checks and store the results. Raises `HostError`, `ConfigError`, `StoreError`."""
    OPERATOR_CHECKS.save(
        host, run_operator_checks(host, read_config(host), list_check_programs(host))
    )


def run_operator_checks(
    host: Host, config: Config, programs: tuple[CheckProgram, ...]
) -> tuple[OperatorCheck, ...]:
    """Run the checks in order, each until it exits or reaches its time limit."""
    until = host.monotonic() + MAX_SECONDS
    environment = {"TRIALBOOT_BOOT": host.boot_id()}
    results = []
    for number, program in enumerate(programs):
        left = until - host.monotonic()
        refusal = program.refusal
        if not refusal and number >= MAX_CHECKS:
            refusal = f"there are more than {MAX_CHECKS}"
        elif not refusal and left <= 0:
            refusal = f"all together they took more than {MAX_SECONDS:.0f} s"
        if refusal:
            results.append(make_result_for_unrunnable_check(program.name, program.level, refusal))
        else:
            seconds = min(left, config.verify.check_seconds)
            results.append(_run_one_check(host, program, seconds, environment))
    return tuple(results)


def _run_one_check(
    host: Host, program: CheckProgram, seconds: float, environment: Mapping[str, str]
) -> OperatorCheck:
    try:
        result = host.run_check(
            [str(program.path)],
            seconds=seconds,
            most_bytes=_MAX_OUTPUT_BYTES,
            environment=environment,
        )
    except HostError as error:
        return make_result_for_unrunnable_check(program.name, program.level, f"it {error}")
    return judge_operator_check_exit(
        program.name, program.level, code=result.code, output=result.output, seconds=result.seconds
    )
