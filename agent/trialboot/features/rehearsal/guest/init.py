"""The first process of a rehearsal's virtual machine: tests what this node's network needs.

The kernel of the next boot starts it, from an initramfs that `writers.guest` has built.
"""

import json
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.features.load_test import load_test
from trialboot.features.rehearsal.rules.virtual_machine import (
    PLAN,
    GuestResults,
    GuestTestPlan,
    NetworkTestStep,
    StepResult,
)
from trialboot.host.boot import pid1
from trialboot.host.host import Host
from trialboot.host.output import print_error

_EACH_SECONDS: Final = 120.0
"""An emulated processor takes up to 16 s for a program with a million steps."""
_STEP_SECONDS: Final = 30.0
_STEPS_SECONDS: Final = 200.0
"""The limit for all steps. About 40 take 20 s on an emulated processor, longer on a busy node."""
_MAX_OUTPUT_BYTES: Final = 4096
_LOADED: Final = "/proc/modules"
_NO_HARDWARE: Final = "No such device"


def main() -> None:
    """Carry out the plan, write the result to the second serial port, and power off."""
    try:
        pid1.mount_essential_file_systems()
        host = Host()
        report = _execute_plan(
            host, parse_record(GuestTestPlan, json.loads(Path(PLAN).read_text(encoding="utf-8")))
        )
        line = json.dumps(to_json_value(report))
        Path(host.architecture.guest.result).write_text(f"{line}\n", encoding="utf-8")
    except BaseException as error:  # noqa: BLE001  the guest must power off; the console shows why
        print_error(f"the rehearsal has failed: {error!r}")
    finally:
        pid1.power_off()


def _execute_plan(host: Host, plan: GuestTestPlan) -> GuestResults:
    modules = _load_modules(host, plan.modules)
    load = partial(load_test.load_object_in_child_process, seconds=_EACH_SECONDS)
    test = load_test.run_load_test(host, seconds=plan.seconds, ask=load_test.KernelCalls(load))
    steps = tuple(_run_steps(host, plan.steps))
    return GuestResults(nonce=plan.nonce, test=test, modules=modules, steps=steps)


def _load_modules(host: Host, names: tuple[str, ...]) -> tuple[StepResult, ...]:
    """Load all modules at once, then retry each one that was not loaded."""
    if names:
        _run_command(host, "modules", ("modprobe", "--all", *names))
    loaded = host.read_text(_LOADED) if names else ""
    present = {line.partition(" ")[0] for line in loaded.splitlines()}
    return tuple(
        StepResult(name=f"module {name}") if name in present else _load_module(host, name)
        for name in names
    )


def _load_module(host: Host, name: str) -> StepResult:
    """Load a module. Missing hardware counts as success, because the guest has no hardware."""
    done = _run_command(host, f"module {name}", ("modprobe", name))
    return StepResult(name=done.name) if done.why.endswith(_NO_HARDWARE) else done


def _run_steps(host: Host, steps: tuple[NetworkTestStep, ...]) -> Iterator[StepResult]:
    """Run the steps while there is time: a guest that is killed reports nothing at all."""
    end = host.monotonic() + _STEPS_SECONDS
    for step in steps:
        if host.monotonic() > end:
            return
        yield _run_step(host, step)


def _run_step(host: Host, step: NetworkTestStep) -> StepResult:
    if not step.text:
        return _run_command(host, step.name, step.command)
    text = Path("/tmp/text")  # noqa: S108  the guest's own /tmp
    text.write_text(step.text, encoding="utf-8", errors="surrogateescape")
    return _run_command(
        host, step.name, ("sh", "-c", 'exec "$@" < /tmp/text', "sh", *step.command)
    )


def _run_command(host: Host, name: str, command: tuple[str, ...]) -> StepResult:
    """Run a command; if it fails, the result contains its output."""
    try:
        ran = host.run_check(
            command, seconds=_STEP_SECONDS, most_bytes=_MAX_OUTPUT_BYTES, environment={}
        )
    except HostError as error:
        return StepResult(name=name, why=str(error))
    if ran.code == 0:
        return StepResult(name=name)
    message = ran.output.decode(errors="replace").strip() or f"it exited with {ran.code}"
    return StepResult(name=name, why=message)
