"""The loaded programs are walked also where one goes away, and a cut name is told as such."""

import errno

import pytest

from tests.fakes.bpf_kernel import FakeKernel
from trialboot.features.load_test.loaded_programs import read_loaded_programs
from trialboot.features.load_test.rules.programs_in_use import LoadedProgram
from trialboot.host.kernel import bpf


def test_program_unloaded_during_listing_is_skipped() -> None:
    kernel = FakeKernel({1: "cil_from_netdev", 2: "gone", 3: "short", 4: ""}, gone={2})
    tag = "aa" * 8
    assert read_loaded_programs(kernel.syscall) == (
        LoadedProgram(kind=3, name="cil_from_netdev", tag=tag, is_cut=True),
        LoadedProgram(kind=3, name="short", tag=tag),
        LoadedProgram(kind=3, name="", tag=tag),
    )


def test_permission_error_while_listing_programs_is_raised() -> None:
    with pytest.raises(PermissionError):
        read_loaded_programs(FakeKernel(refused={-bpf.PROG_GET_NEXT_ID: errno.EPERM}).syscall)
