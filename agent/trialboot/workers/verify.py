"""trialboot-verify.service: judges this boot, and learns the baseline from a sound one."""

import sys
from contextlib import suppress
from functools import partial

from trialboot.config import read_config, read_config_ignoring_errors
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError
from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.events import Judgement
from trialboot.core.verdict import had_nothing_to_check
from trialboot.features.bundle.kept_verdicts import keep_verdict
from trialboot.features.load_test.verdict import (
    add_notes_on_bpf_verifier_limit,
    verify_with_load_test,
)
from trialboot.host.host import Host
from trialboot.host.output import print_error, print_line
from trialboot.readers.ebpf_objects import read_bpf_objects
from trialboot.records import verdict_records
from trialboot.records.earlier_verification_records import EBPF, NETWORK, SETTLED
from trialboot.report.state.verification_progress import (
    VerifyProgress,
    delete_verification_progress,
    write_verification_progress,
)
from trialboot.verification import baseline_store, verification
from trialboot.verification.cluster_networks import learn_cluster_networks
from trialboot.verification.judge_samples import (
    BootExpectations,
    SampleWithoutVerdict,
    VerdictInputs,
)
from trialboot.verification.kernel_log_errors import remember_errors_if_sound
from trialboot.verification.node_versions import record_node_versions
from trialboot.verification.sample import take_host_sample
from trialboot.workers import service


def work(host: Host, look: verification.Look = take_host_sample) -> None:
    """Store the verdict for the daemon, then the data that it is based on.

    A mistake in the configuration must not hide a loss of the network, because the operator may no
    longer be able to reach this node and correct it. With a mistake, only a worse verdict is
    stored.
    """
    baseline_store.repair_baseline_records(host)
    mistake = None
    try:
        config = read_config(host)
    except ConfigError as error:
        config, mistake = read_config_ignoring_errors(host), error
    expectations = verification.read_boot_expectations(host, config)
    booted = host.monotonic() - min(host.uptime(), config.verify.minimum_settle_seconds)
    recordings: list[VerdictInputs] = []
    began = host.timestamp()
    judgement, observation = verify_with_load_test(
        host, config, partial(report_progress, host), look, expectations, record=recordings.append
    )
    with suppress(OSError):
        delete_verification_progress(host)
    if mistake and judgement.verdict.outcome is not Outcome.WORSE:
        raise mistake
    objects = read_bpf_objects(host)
    with_headroom = add_notes_on_bpf_verifier_limit(judgement, objects)
    verdict_records.JUDGEMENT.save(host, with_headroom)
    _store_what_was_learned(host, expectations, judgement, observation, began)
    if (
        expectations.on_trial
        and not expectations.before
        and judgement.verdict.outcome is Outcome.SOUND
    ):
        seconds = host.monotonic() - booted
        service.save_if_possible(lambda: SETTLED.save(host, seconds))
    service.save_if_possible(lambda: remember_errors_if_sound(host, judgement, recordings[0]))
    service.save_if_possible(lambda: NETWORK.save(host, observation))
    service.save_if_possible(lambda: EBPF.save(host, objects))
    try:
        keep_verdict(host, config, judgement, recordings[0])
    except Exception as error:  # noqa: BLE001  a worker that fails loses its verdict
        print_error(f"this verdict is not kept for «trialboot report --bundle»: {error}")


def report_progress(host: Host, pending: SampleWithoutVerdict) -> None:
    """Log the progress of the verification, and show it in the status."""
    print_line(str(pending))
    sample, deadline = pending
    checks = {
        str(check.name): (
            str(check.answer),
            "".join(sort_cause_first(check.reasons)[:1]),
        )
        for check in sample.checks
        if check.reasons or not (check.idle or had_nothing_to_check(check))
    }
    with suppress(OSError):  # on a full disk it is still in the journal
        write_verification_progress(host, VerifyProgress(sample.at, deadline, checks))


def _store_what_was_learned(
    host: Host,
    expectations: BootExpectations,
    judgement: Judgement,
    observation: NodeSample,
    began: Timestamp,
) -> None:
    """Store the baseline and the pings' answers, unless a package run has begun meanwhile.

    A sound verdict may then have only noted what a package has just removed. The same holds if
    this verification is the first to see an upgrade of k3s. The cluster's networks are always
    stored.
    """
    service.save_if_possible(lambda: learn_cluster_networks(host, observation))
    if record_node_versions(host, observation, began) and not expectations.on_trial:
        return
    is_lenient = (
        judgement.verdict.outcome is Outcome.SOUND and not expectations.follows_package_run
    )
    if is_lenient and baseline_store.does_baseline_precede_package_run(
        host, expectations.baseline
    ):
        return
    service.save_if_possible(
        lambda: _learn_baseline_or_store_why_not(host, judgement, observation)
    )
    service.save_if_possible(
        lambda: baseline_store.store_reached_targets_if_sound(
            host, judgement, follows_package_run=expectations.follows_package_run
        )
    )


def _learn_baseline_or_store_why_not(
    host: Host, judgement: Judgement, observation: NodeSample
) -> None:
    baseline = baseline_store.learn_and_store_baseline(host, judgement, observation)
    if isinstance(baseline, Unknown):
        print_line(f"nothing was learned from this boot: {baseline.why}")
    baseline_store.store_why_no_baseline_was_learned(host, baseline, observation)


if __name__ == "__main__":
    sys.exit(service.run_worker_main("verify", work))
