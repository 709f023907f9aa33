"""The loaded programs are walked also where one goes away, and a cut name is told as such."""

import errno

import pytest

from tests.fakes.bpf_kernel import FakeKernel
from trialboot.features.load_test.loaded_programs import read_loaded
from trialboot.features.load_test.rules.in_use import LoadedProgram
from trialboot.host import bpf


def test_all_programs_are_walked_also_where_one_goes_away() -> None:
    kernel = FakeKernel({1: "cil_from_netdev", 2: "gone", 3: "short", 4: ""}, gone={2})
    tag = "aa" * 8
    assert read_loaded(kernel.syscall) == (
        LoadedProgram(kind=3, name="cil_from_netdev", tag=tag, is_cut=True),
        LoadedProgram(kind=3, name="short", tag=tag),
        LoadedProgram(kind=3, name="", tag=tag),
    )


def test_an_error_on_the_walk_is_raised() -> None:
    with pytest.raises(PermissionError):
        read_loaded(FakeKernel(refused={-bpf.PROG_GET_NEXT_ID: errno.EPERM}).syscall)
