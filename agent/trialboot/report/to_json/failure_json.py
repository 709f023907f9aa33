"""Converts the record of a failure to its part of the state."""

from typing import Final

from trialboot.core.trial import blame
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry, Failure
from trialboot.core.update.change_summary import format_truncated_name_list
from trialboot.core.update.firmware_parts import firmware_part_display_name, select_firmware_parts
from trialboot.core.update.part import Part, PartKind, parse_part
from trialboot.core.update.update import MAX_VERSIONS, FailureDependency, dependency_name
from trialboot.report.state.state_json_types import FailureJson

MAX_SUSPECTS: Final = 32


def failure_to_json(failed: Failure, trial: Trial, next_boot: NextBoot | None) -> FailureJson:
    """Return a failure with its suspects, and with what would end it."""
    wanted = next_boot.wanted if next_boot else None
    suspects = sorted(blame.list_suspects(failed, trial.condemned))
    dependencies = blame.list_dependencies_of_failure(failed, trial.condemned)
    return {
        "fingerprint": failed.fingerprint,
        "release": failed.release,
        "why": failed.why,
        "at": failed.at,
        "reasons": list(failed.reasons),
        "programs": list(failed.programs),
        "caused_by_verifier": blame.is_caused_by_verifier(failed),
        "control": str(failed.control) if failed.control else None,
        "recalled": failed.recalled and not failed.in_soak,
        "in_soak": failed.in_soak,
        "in_doubt": failed.in_doubt,
        "suspects": suspects[-MAX_SUSPECTS:],
        "depends_on": list(dependencies),
        "ends_with": [*_describe_other_versions(suspects), *_describe_dependencies(dependencies)],
        "applies": isinstance(wanted, BootSetWithEntry)
        and blame.does_failure_stop_boot_set(failed, wanted),
    }


def _describe_other_versions(suspects: list[str]) -> list[str]:
    firmware = select_firmware_parts(suspects)
    ends = [_describe_other_version(part) for part in sorted({*suspects} - {*firmware})]
    if firmware:
        names = format_truncated_name_list([*map(firmware_part_display_name, firmware)])
        ends.append(f"another version of {names}")
    return [*dict.fromkeys(ends)]


def _describe_other_version(part: str) -> str:
    match parse_part(part):
        case Part(PartKind.ARGUMENT, name):
            return f"the removal of the argument {name}"
        case Part(PartKind.NO_ARGUMENT, name):
            return f"the return of the argument {name}"
        case Part(PartKind.NO_MODULE, name):
            return f"the return of the module {name}"
        case Part(PartKind.MODULE, name):
            return f"another version of the module {name}"
        case Part(PartKind.MODULES):
            return "other modules"
        case other:
            return f"another {other.kind}"


def _describe_dependencies(dependencies: tuple[str, ...]) -> list[str]:
    """Leave out the kernel's own files, on which each failure of a kernel depends."""
    names = [*map(dependency_name, dependencies)]
    open_names = (each for each in dict.fromkeys(names) if names.count(each) < MAX_VERSIONS)
    return [
        blame.describe_new_dependency_version(each)
        for each in open_names
        if each != FailureDependency.KERNEL
    ]
