"""Runs select their seeds, resume from a file, and are compared on their common seeds."""

import subprocess
import sys
from dataclasses import replace
from math import inf

import pytest

from tests.fleet.apt import DRAINING_PLAY
from tests.fleet.drawing import draw_mixed_layout
from tests.fleet.faults import Fault
from tests.fleet.figures import KERNEL_HOURS, LAWS, ROLLBACKS, Result
from tests.fleet.rebooters import PACKAGING
from tests.fleet.recording import list_differences, open_recording
from tests.fleet.runs import Variant, append_result, load_results, play_seeds, select_seeds

WORLDS = Variant()


def run_command(*words):
    return subprocess.run(
        [sys.executable, "-m", "tests.fleet", *map(str, words)],
        cwd=PACKAGING.parent,
        env={"PYTHONPATH": "agent"},
        capture_output=True,
        text=True,
        check=True,
    ).stdout.splitlines()


def test_seeds_are_selected_by_their_layout():
    def fits(seed):
        layout = draw_mixed_layout(seed)
        return layout.nodes in {3, 20} and layout.bad.fault is Fault.NO_NEW_PODS

    seeds = select_seeds(WORLDS, 10, 3, ["nodes=3,20", "bad.fault=NO_NEW_PODS"])
    assert (len(seeds), seeds) == (3, [*filter(fits, range(10, seeds[-1] + 1))])


@pytest.mark.parametrize(("condition", "words"), [("node=3", "no field"), ("nodes=7", "only 0")])
def test_selection_that_fits_nothing_is_refused(condition, words):
    with pytest.raises(ValueError, match=words):
        select_seeds(WORLDS, 0, 1, [condition])


def test_another_rebooter_leaves_the_rest_of_a_world_as_it_is_drawn():
    wanted = replace(draw_mixed_layout(3), rebooter=DRAINING_PLAY, has_apt=False)
    assert Variant(rebooter="play").draw(3) == wanted


def test_run_plays_only_the_seeds_that_its_file_lacks(tmp_path):
    file, stored = tmp_path / "results.jsonl", Result(1, [], [], {KERNEL_HOURS.name: [inf]})
    (seed,) = select_seeds(WORLDS, 2, 1, ["nodes=1", "has_bad_update=False"])
    append_result(file, WORLDS.name, stored)
    append_result(file, Variant(rebooter="play").name, Result(seed, [], [], {}))
    first, second = play_seeds(WORLDS, [1, seed], file)
    assert (first, bool(second.answers)) == (stored, True)
    assert load_results(file)[WORLDS.name] == {1: stored, seed: second}


def test_files_are_summed_up_and_compared_on_their_common_seeds(tmp_path):
    old, new = tmp_path / "old.jsonl", tmp_path / "new.jsonl"
    for file, seed, laws, answer in ((old, 1, [], 1), (old, 2, [], 1), (new, 2, ["held: x"], 0)):
        result = Result(seed, laws, [], {ROLLBACKS.name: [answer]}, ["a new disk"])
        append_result(file, WORLDS.name, result)
    summary, comparison = run_command("summary", old), run_command("compare", old, new)
    assert {f"{ROLLBACKS.name}: 2 of 2 (100.0 %)", "     2 a new disk: 1 2"} <= {*summary}
    assert f"{ROLLBACKS.name}: 1 of 1 (100.0 %)  ->  0 of 1 (0.0 %)" in comparison
    assert f"     0 -> 1    {LAWS['held']} (held; only in the second: 2)" in comparison


def test_run_with_mishaps_is_compared_with_the_one_without_in_the_same_file(tmp_path):
    file, stepped = tmp_path / "results.jsonl", Variant(mishaps=("clocks",))
    append_result(file, WORLDS.name, Result(1, [], [], {}))
    append_result(file, stepped.name, Result(1, ["soak: x"], [], {}))
    comparison = run_command("compare", file, file)
    assert [line for line in comparison if line.startswith("simulated")] == [
        f"simulated worlds in {file} -> worlds, with mishaps of clocks in {file}"
    ]
    assert f"     0 -> 1    {LAWS['soak']} (soak; only in the second: 1)" in comparison


def test_recordings_differ_only_if_the_nodes_decide_otherwise(tmp_path):
    (seed,) = select_seeds(WORLDS, 2, 1, ["nodes=1", "has_bad_update=False"])
    first, second, other = (tmp_path / name for name in ("first", "second", "other"))
    for folder in (first, second):
        run_command("--record", folder, "world", seed)
    assert run_command("differences", first, second) == ["0 recordings differ"]
    (file,) = first.iterdir()
    with open_recording(file) as stream:
        lines = stream.readlines()
    assert {"trace", "decision", "answer", "packages"} <= {x.split()[2].rstrip(":") for x in lines}
    other.mkdir()
    with open_recording(other / file.name, "wt") as stream:
        stream.writelines(lines[:-1])
    (difference,) = list_differences(first, other)
    assert f"line {len(lines)}:" in difference
