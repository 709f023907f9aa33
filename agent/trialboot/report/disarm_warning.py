"""Warns before the boot loader is given back to a host whose own default is known to be bad."""

from trialboot.core.errors import HostError
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.update.change_summary import format_truncated_name_list
from trialboot.host.host import Host
from trialboot.records import trial_records
from trialboot.report.advice.failure_advice import describe_undo_unless_kernel
from trialboot.report.state.next_boot import failure_of_host_default_entry
from trialboot.report.state.state_json_types import StateJson
from trialboot.report.state.why_boot_failed import failure_reasons
from trialboot.report.state_file import read_state
from trialboot.report.to_json.state_json import StateFileInputs, build_state_json


def read_warning_before_disarm(host: Host) -> list[str]:
    """Return the lines that `disarm` and a removal print first; usually none."""
    try:
        state = read_state(host)
    except HostError:  # the daemon has not run in this boot
        trial = trial_records.read_trial(host)
        state = build_state_json(
            StateFileInputs(at=host.timestamp(), mode="observe", trial=trial, next_boot=None)
        )
    if not (why := _why_own_default_is_bad(state)):
        return []
    good = state["known_good"]["release"] if state["known_good"] else "a kernel that works"
    wanted = state["next"] and state["next"]["wanted"]
    undo = describe_undo_unless_kernel(state, wanted["release"]) if wanted else ""
    return [
        f"WARNING: {why}",
        (
            f"Nothing will roll that boot back. Before you reboot, {undo}install a fix, or make "
            f"{good} the boot loader's default until a fix is out."
        ),
    ]


def _why_own_default_is_bad(state: StateJson) -> str:
    next_boot, refused, fleet = state["next"], state["refused"], state["fleet"]
    failed, verb = failure_of_host_default_entry(state), "will"
    if state["condemned"] and (not next_boot or not next_boot["wanted"] or next_boot["outdated"]):
        failed, verb = failed or state["condemned"][-1], "may"
    if failed:
        what = "was recalled" if failed.get("recalled") else "has failed here"
        cause = failure_reasons(failed)[0]
        name, wanted = failed["release"], next_boot and next_boot["wanted"]
        if failed.get("applies") and wanted and wanted["release"] != name:
            name = f"{wanted['release']} with a part of an earlier update"
        return f"the next boot {verb} load {name}, which {what}: {cause}"
    if next_boot and (held := next_boot["held_firmware"]):
        names = format_truncated_name_list(held)
        return f"the next boot will load the installed {names}, which was in a boot that failed"
    if second := state["second_trial"]:
        return f"the next boot will load {second['release']}, which did not pass: {second['why']}"
    if refused and refused["objections"]:
        cause = refused["objections"][0]
        return f"the next boot will load {refused['release']}, which failed a pre-check: {cause}"
    if state["candidate"] and fleet and fleet["answer"] == BoardAnswer.FAILED:
        release = state["candidate"]["release"]
        return f"the next boot will load {release}, whose rollout has stopped: {fleet['why']}"
    return ""
