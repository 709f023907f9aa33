"""What a rehearsal makes of trialboot's own probes."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import SOUND
from tests.unit.report import shown
from tests.unit.report.states import NEW, next_boot, state, trial
from trialboot.cli.rehearse import rehearsal_exit_code, render_rehearsal_screen
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Phase
from trialboot.core.update.compare_boots import list_failed_pre_checks
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptObjectsManifest,
    KernelFeatureProbe,
    LoadTestResults,
    RefusedProgram,
)
from trialboot.features.rehearsal.rules.result import (
    NewlyMissingFeature,
    RehearsalResult,
    add_guest_results_to_rehearsal,
    list_rehearsal_failures_as_changes,
)
from trialboot.features.rehearsal.rules.virtual_machine import GuestResults
from trialboot.report.login_notice import build_login_notice_lines

NAME = "bpf_set_retval as Cilium asks for it"
REFUSED = RefusedProgram(
    program="probe", error="EINVAL", log=("R1 is not a scalar", "processed 1 insns")
)
EMPTY = RehearsalResult(fingerprint="f", release="7.2", programs="x", at="2026-12-31T15:38:18Z")
FOUND = replace(
    EMPTY, taken=2, probes=(NewlyMissingFeature(name=NAME, why="EINVAL: R1 is not a scalar"),)
)


def guest(result):
    probes = (KernelFeatureProbe(name=NAME, result=result),)
    return GuestResults(nonce="", test=LoadTestResults(boot="g", release="7.2", probes=probes))


def kept(result):
    probes = guest(result).test.probes
    return KeptObjectsManifest(
        boot="b", release="6.12", version="", seen="x", objects=(), probes=probes
    )


@pytest.mark.parametrize(
    ("manifest", "result", "control", "is_lost"),
    [
        (kept(Accepted()), REFUSED, Unknown("not needed"), True),
        (kept(REFUSED), REFUSED, Unknown("not needed"), False),
        (None, REFUSED, Unknown("not needed"), False),
        (kept(Accepted()), Unknown("no ip6tables"), Unknown("not needed"), False),
        (kept(Accepted()), REFUSED, guest(REFUSED), False),
    ],
)
def test_probe_counts_if_only_the_running_kernel_accepts_it(manifest, result, control, is_lost):
    found = add_guest_results_to_rehearsal(EMPTY, manifest, guest(result), control=control)
    assert found.probes == FOUND.probes * is_lost


def test_refused_probe_is_a_caution_on_each_screen_and_stops_nothing():
    rows = list_rehearsal_failures_as_changes(FOUND)
    assert not list_failed_pre_checks(rows)
    seen = next_boot(*rows, cni="Cilium v1.20.1")
    armed = state(trial(Phase.ARMED, candidate=NEW, judged=SOUND), next_boot=seen)
    for lines in (shown.following(armed), shown.why(armed), shown.status(armed)):
        assert any("caution" in line.lower() and NAME in line for line in lines)
        assert any(line.startswith("To do: check that Cilium v1.20.1 can do") for line in lines)
    assert "Caution: a rehearsal saw" in "".join(build_login_notice_lines(armed))


@pytest.mark.parametrize(
    ("found", "word"),
    [
        (replace(EMPTY, taken=3), "ACCEPTED"),
        (replace(EMPTY, taken=2, untried="1 of 3 objects could not be tried"), "INCOMPLETE"),
        (replace(EMPTY, steps=2, unmade=("vxlan",)), "INCOMPLETE"),
        (EMPTY, "INCOMPLETE"),
        (FOUND, "CAUTION"),
    ],
)
def test_only_a_kernel_that_has_taken_everything_is_called_accepted(found, word):
    assert shown.lines_of(render_rehearsal_screen(found))[0] == f"{word}: 7.2"
    assert rehearsal_exit_code(found) == 0
