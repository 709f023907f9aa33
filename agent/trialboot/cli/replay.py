"""Implements `trialboot replay`: the verdict on a bundle, without the node that wrote it."""

from pathlib import Path
from typing import Any

from trialboot.cli.terminal import print_json, print_screen
from trialboot.cli.verdict_screen import render_verdict_screen
from trialboot.config import parse_config_files
from trialboot.core.baseline.baseline import BaselineAmendments
from trialboot.core.checks.cni_version import describe_cni_version
from trialboot.core.errors import ConfigError, HostError
from trialboot.core.formats.toml_file import parse_document, raise_first_config_error
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Verdict
from trialboot.features.bundle.bundle_file import Bundle, read_bundle
from trialboot.features.bundle.replay import replay_bundle, summarize_verdict
from trialboot.features.bundle.screen import content_rows, verdict_rows
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.report.advice.failure_advice import advise_cni_upgrade
from trialboot.report.layout.screen_layout import Block, ColoredText, Table, TextColor
from trialboot.verification.baseline_amendments import parse_baseline_amendments


def replay_command(
    host: Host,
    *,
    bundle: str,
    config: str = "",
    contract: str = "",
    as_json: bool = False,
    verbose: bool = False,
) -> int:
    """Print the verdict on a bundle, beside that of its node. Raises `TrialbootError`."""
    found = read_bundle(host, str(Path(bundle).absolute()))
    settings = parse_config_files({config: _read_file(host, config)}).config if config else None
    amendments = _read_amendments(host, contract) if contract else None
    try:
        verdict = replay_bundle(found, settings, amendments)
    except (ValueError, LookupError, ArithmeticError) as error:
        raise HostError(f"{bundle} is damaged: no node has such values ({error})") from error
    recorded = found.judgement.verdict
    is_same = summarize_verdict(verdict) == summarize_verdict(recorded)
    if as_json:
        print_json({**_to_json(verdict), "recorded": _to_json(recorded), "same": is_same})
    else:
        rows = [
            *verdict_rows(found),
            ("replayed", "the same verdict and cause" if is_same else "another verdict or cause"),
            *(content_rows(found) if verbose else ()),
        ]
        advice = _advise_on_refused_cni(found, verdict)
        print_screen(
            [*render_verdict_screen(verdict, verbose=verbose), "", Table(rows), "", *advice]
        )
    return (Outcome.SOUND, Outcome.WORSE, Outcome.UNSURE).index(verdict.outcome)


def _advise_on_refused_cni(bundle: Bundle, verdict: Verdict) -> list[Block]:
    """Return the advice that follows from the verdict alone; the rest needs the node."""
    if not verdict.refused_by_verifier or verdict.kernel_errors:
        return []
    baseline = bundle.recording.expectations.known_baseline
    cni = describe_cni_version(baseline.cni.images if baseline else ())
    todo = advise_cni_upgrade(cni, dict(bundle.system).get("kernel", "this kernel"))
    return [ColoredText(TextColor.STRONG, "To do", f": {todo}")]


def _to_json(verdict: Verdict) -> dict[str, Any]:
    return {**summarize_verdict(verdict), "reasons": verdict.reasons, "evidence": verdict.evidence}


def _read_amendments(host: Host, path: str) -> BaselineAmendments:
    amendments, mistakes = parse_baseline_amendments(parse_document(_read_file(host, path)))
    raise_first_config_error(path, mistakes)
    return amendments


def _read_file(host: Host, path: str) -> bytes:
    with reraise_oserror_as(ConfigError, path):
        return host.path(str(Path(path).absolute())).read_bytes()
