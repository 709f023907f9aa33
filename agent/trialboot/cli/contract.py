"""Implements `trialboot contract`, which shows or forgets the baseline without the daemon."""

from typing import Final

from trialboot.cli.daemon_client import require_root
from trialboot.cli.terminal import print_json, print_lines, print_message_to_stderr
from trialboot.cli.verdict_screen import describe_unmatched_patterns, format_baseline_lines
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.accepted_losses import ignore_patterns_for_losses
from trialboot.core.checks.network.pings import baseline_lines_for_pings
from trialboot.core.errors import ConfigError, HostError
from trialboot.host import record_repair, records
from trialboot.host.files import lock_for_update
from trialboot.host.host import Host
from trialboot.records import accepted_loss_records
from trialboot.records.baseline_records import BASELINES
from trialboot.report.state_file import to_json_without_type_tags
from trialboot.verification import baseline_store, proof
from trialboot.verification.baseline_amendments import read_amendments_file

UNKNOWN_BASELINE: Final = 2


def contract_command(host: Host, *, as_json: bool, forget: bool) -> int:
    """Print this node's baseline, with the operator's amendments; or forget it."""
    if forget:
        return _forget_baseline(host)
    newest = baseline_store.load_newest_baseline(host)
    reached = proof.load_reached_targets(host)
    if as_json:
        known = None if isinstance(newest, Unknown) else newest
        why = newest.why if isinstance(newest, Unknown) else ""
        pings = [line for _, line in baseline_lines_for_pings(empty_if_unknown(reached or ()))]
        found = {"why": why, "contract": to_json_without_type_tags(known), "reach": pings}
        print_json(found | {"ignore": _list_ignored_lines(host)})
    else:
        written = read_amendments_file(host)
        accepted = ignore_patterns_for_losses(
            one.subject for one in accepted_loss_records.load_accepted_losses(host)
        )
        print_lines(format_baseline_lines(newest, written, reached, accepted))
        for warning in describe_unmatched_patterns(newest, written):
            print_message_to_stderr(warning)
    return UNKNOWN_BASELINE if isinstance(newest, Unknown) else 0


def _list_ignored_lines(host: Host) -> list[str] | None:
    """Return the operator's patterns; None if their file has a mistake, which `config` names."""
    try:
        return list(read_amendments_file(host).ignore)
    except ConfigError:
        return None


def _forget_baseline(host: Host) -> int:
    """Move the baseline aside, for example if this node's network has changed on purpose.

    The record of which targets answered this node's packets is forgotten with it.
    """
    require_root()
    if not (kept := baseline_store.load_baselines(host)):
        raise HostError("nothing was learned yet: there is nothing to forget")
    aside = f"{BASELINES}.forgotten"
    if isinstance(kept, Unknown):
        aside = BASELINES.set_aside(host)
    else:
        records.save(host, aside, kept)
    # An empty record shows that this is intended: a missing one would be restored from its copy.
    with lock_for_update(host.path(BASELINES)):
        BASELINES.save(host, ())
    record_repair.delete_note_about_lost_record(host, BASELINES)
    proof.clear_reached_targets(host)
    print_message_to_stderr(
        f"set aside as {aside}; the next sound verdict outside a trial learns a new baseline"
    )
    return 0
