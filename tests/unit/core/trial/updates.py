"""Updates with their parts and dependencies, and trials that they have been through."""

from dataclasses import replace

from tests.unit.core.trial.samples import (
    DEFAULTS,
    GOOD,
    SOUND,
    STEADY,
    WORSE,
    booted,
    judged,
    seen,
    target,
)
from trialboot.core.failure_cause import KERNEL_REPORTS
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.update.update import FirmwareRequest, Update
from trialboot.core.verdict import BrokenItemFinding, make_check

KERNEL, NIC, GPU, CPU = "kernel 2", "firmware ice-2.pkg a", "firmware dmc b", "microcode cpu 0x2"


def update(*parts, cni=1, kernel=1, initrd=1, driver=1, programs=1):
    request = FirmwareRequest(name="ice.pkg", parts=(NIC,) if NIC in parts else ())
    files = (f"kernel {kernel}", f"initrd {initrd}", f"driver ice {driver}")
    present = (f"cni cilium {cni}", f"programs {programs}", *files)
    described = Update(parts=tuple(sorted(parts)), requests=(request,), dependencies=present)
    return replace(target(" ".join((*parts, *files))), update=described)


def failing(*names):
    words = {name: "no driver, had ice" if name == "devices" else name for name in names}
    checks = tuple(
        make_check(name, [BrokenItemFinding(name, each)]) for name, each in words.items()
    )
    return replace(WORSE, reasons=tuple(words.values()), checks=checks)


def logged(*lines):
    quotes = (f"{KERNEL_REPORTS}{line}" for line in lines)
    return replace(failing("gateway"), reasons=(*quotes, "gateway"), kernel_errors=lines)


def after(trial, *events):
    for event in events:
        trial = step(trial, event, DEFAULTS).trial
    return trial


def started(wanted, trial=STEADY):
    trial = after(trial, seen(wanted), booted(replace(wanted, update=None), f"{trial.boot}+"))
    assert trial.phase is Phase.TRIAL
    return trial


def passes(wanted, trial=STEADY):
    trial = started(wanted, trial)
    return after(trial, judged(SOUND, trial.boot))


def rolled_back(wanted, verdict=WORSE, trial=STEADY, control=SOUND):
    trial = started(wanted, trial)
    back = f"{trial.boot}+"
    return after(trial, judged(verdict, trial.boot), booted(GOOD, back), judged(control, back))
