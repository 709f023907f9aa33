"""Says what a bundle contains."""

from trialboot.core.baseline.baseline import Baseline, baseline_lines_with_subjects
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Outcome
from trialboot.core.update.change_summary import format_count
from trialboot.features.bundle.bundle_file import Bundle
from trialboot.features.bundle.replay import summarize_verdict
from trialboot.report.rows.common_screen_rows import Row, labeled_rows


def verdict_rows(bundle: Bundle) -> list[Row]:
    """Return which boot a bundle is about, and the verdict that it got on its node."""
    judgement, found = bundle.judgement, summarize_verdict(bundle.judgement.verdict)
    kernel = dict(bundle.system).get("kernel", "an unknown kernel")
    outcome = f"{found['outcome']}{', inconclusive' * found['in_doubt']}"
    return [
        ("boot", f"{judgement.boot[:8]} of {kernel}, judged {judgement.at}"),
        ("recorded", ": ".join(filter(None, (outcome, found["cause"])))),
    ]


def content_rows(bundle: Bundle) -> list[Row]:
    """Return a row for each part of a bundle."""
    recording, menu = bundle.recording, bundle.menu
    baseline, readings, errors = (
        recording.expectations.baseline,
        recording.readings,
        recording.kernel.errors,
    )
    lines = [*baseline_lines_with_subjects(baseline)] if isinstance(baseline, Baseline) else []
    log = errors.why if isinstance(errors, Unknown) else format_count(len(errors), "error")
    has_log = errors or bundle.judgement.verdict.outcome is not Outcome.SOUND
    return [
        ("baseline", format_count(len(lines), "line")),
        ("settings", "trialboot.toml and contract.toml, as they were in force"),
        (
            "samples",
            (
                f"{len(readings)}, from {readings[0].at:.0f} s to {readings[-1].at:.0f} s: "
                "network, devices, mounts, services, pods, pings and quoted log lines"
            ),
        ),
        *labeled_rows("kernel log", [log] if has_log else []),
        ("boot menu", menu.why if isinstance(menu, Unknown) else "as at the time of the report"),
        ("versions", ", ".join((f"trialboot {bundle.version}", *dict(bundle.system)))),
    ]
