"""Probes of the kernel: only a refusal with a log of the verifier counts as one."""

import ctypes
import errno
import os
import struct
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import pytest

from tests.unit.privileges import require_sys_admin
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.features.load_test.kernel_feature_probes import run_feature_probes
from trialboot.features.load_test.rules.result import Accepted, RefusedProgram
from trialboot.host.host import Host
from trialboot.host.kernel.bpf import MAP_CREATE, Attributes, Syscall
from trialboot.host.run_programs import ProgramResult

MARK = "MARK of ip6tables"
SHARED = "one prog array for two kinds of sock_addr"
TC = "a tc program"


def failed(code: int | None, *lines: str) -> ProgramResult:
    return ProgramResult(code=code, output="\n".join(lines).encode(), seconds=0.1)


# As ip6tables 1.8.9 answers on a kernel without the module that is named.
TAKEN = failed(0)
WARNING = "Warning: Extension MARK revision 0 not supported, missing kernel module?"
HELP = "Try `ip6tables -h' or 'ip6tables --help' for more information."
NO_MARK = failed(2, WARNING, 'ip6tables v1.8.9 (nf_tables): unknown option "--set-xmark"', HELP)
NO_MARK_LEGACY = failed(
    2, WARNING, 'ip6tables v1.8.9 (legacy): unknown option "--set-xmark"', HELP
)
NO_IP6_TABLES = failed(2, 'ip6tables v1.8.9 (legacy): unknown option "--set-xmark"', HELP)
NO_CONNTRACK = failed(
    2,
    "Warning: Extension conntrack is not supported, missing kernel module?",
    "ip6tables v1.8.9 (nf_tables): Couldn't load match `conntrack':No such file or directory",
    "",
    HELP,
)
NO_MANGLE = failed(
    3,
    "ip6tables v1.8.9 (legacy): can't initialize ip6tables table `mangle': Table does not exist"
    " (do you need to insmod?)",
    "Perhaps ip6tables or your kernel needs to be upgraded.",
)
# Newer and older versions, on the kernels that had lost MARK for IPv6.
NO_MARK_1_8_10 = failed(
    4,
    WARNING,
    "ip6tables v1.8.10 (nf_tables):  RULE_APPEND failed (No such file or directory): rule in chain"
    " OUTPUT",
)
NO_MARK_1_8_7 = failed(2, 'ip6tables v1.8.7 (nf_tables): unknown option "--set-xmark"', HELP)


def willing(_command: int, _attributes: Attributes) -> int:
    return os.open("/dev/null", os.O_RDONLY | os.O_CLOEXEC)


def tables(mark: ProgramResult | None, other: ProgramResult) -> Callable[..., ProgramResult]:
    """Play ip6tables, by its answers to the rule with MARK and to another. None: it is missing."""

    def run(
        argv: Sequence[str], *, seconds: float, environment: Mapping[str, str], **_more: object
    ) -> ProgramResult:
        assert seconds <= 10
        # The old kind needs a lock, and at boot nobody has made the usual one.
        assert environment["XTABLES_LOCKFILE"].startswith("/run/trialboot/")
        if mark is None:
            raise HostError("cannot be started: No such file or directory")
        return mark if "MARK" in argv else other

    return run


def asked(
    root: Path,
    syscall: Syscall = willing,
    mark: ProgramResult | None = TAKEN,
    other: ProgramResult = TAKEN,
) -> dict[str, Accepted | RefusedProgram | Unknown]:
    host = Host(root=root, run_check=tables(mark, other))
    return {probe.name: probe.result for probe in run_feature_probes(host, syscall)}


def test_all_unprivileged_probes_pass_if_kernel_accepts_every_program(tmp_path: Path) -> None:
    (tmp_path / "sys/kernel/btf").mkdir(parents=True)
    (tmp_path / "sys/kernel/btf/vmlinux").touch()
    assert {result for name, result in asked(tmp_path).items() if name != MARK} == {Accepted()}


def test_missing_kernel_btf_is_reported(tmp_path: Path) -> None:
    assert asked(tmp_path)["BTF of the kernel"].log == ("there is no /sys/kernel/btf/vmlinux",)


def test_only_prog_array_probe_fails_if_kernel_refuses_one_of_its_programs(tmp_path: Path) -> None:
    def kernel(command: int, attributes: Attributes) -> int:
        attach = struct.unpack_from("=I", attributes, 68) if len(attributes) >= 72 else (0,)
        if command != MAP_CREATE and attach == (14,):
            (log,) = struct.unpack_from("=Q", attributes, 32)
            if log:
                ctypes.memmove(log, b"processed 5 insns\n\0", 19)
            raise OSError(errno.EINVAL, "Invalid argument")
        return willing(command, attributes)

    found = asked(tmp_path, kernel)
    assert found[SHARED] == RefusedProgram(
        program="probe", error="EINVAL", log=("processed 5 insns",)
    )
    assert found[TC] == Accepted()


@pytest.mark.parametrize(
    "error",
    [
        PermissionError(errno.EPERM, "Operation not permitted", "bpf(2)"),
        OSError(errno.ENOMEM, "Cannot allocate memory", "bpf(2)"),
    ],
)
def test_bpf_error_without_verifier_log_is_unknown(tmp_path: Path, error: OSError) -> None:
    def kernel(_command: int, _attributes: Attributes) -> int:
        raise error

    assert isinstance(asked(tmp_path, kernel)[TC], Unknown)


@pytest.fixture
def _root() -> None:
    require_sys_admin("for a network namespace")


@pytest.mark.usefixtures("_root")
@pytest.mark.parametrize(
    ("answer", "line"),
    [
        (NO_MARK, WARNING),
        (NO_MARK_LEGACY, WARNING),
        (NO_MARK_1_8_10, WARNING),
        (NO_MARK_1_8_7, 'ip6tables v1.8.7 (nf_tables): unknown option "--set-xmark"'),
    ],
)
def test_fwmark_probe_fails_if_ip6tables_works_but_lacks_mark_target(
    tmp_path: Path, answer: ProgramResult, line: str
) -> None:
    found = asked(tmp_path, mark=answer)[MARK]
    assert found == RefusedProgram(program="probe", error="ENOENT", log=(line,))


@pytest.mark.usefixtures("_root")
@pytest.mark.parametrize(
    ("mark", "other", "why"),
    [
        (NO_MARK, NO_CONNTRACK, "it accepts no other rule either: Warning: Extension conntrack"),
        (NO_IP6_TABLES, NO_CONNTRACK, "it accepts no other rule either"),
        (NO_MANGLE, NO_MANGLE, "can't initialize ip6tables table `mangle'"),
        (failed(4, "Another app is currently holding the xtables lock."), TAKEN, "Another app"),
        (failed(None), TAKEN, "it took more than 6 s"),
        (NO_MARK, failed(None), "it took more than 6 s"),
        (failed(-9), TAKEN, "it exited with -9"),
        (None, TAKEN, "cannot be started: No such file or directory"),
    ],
)
def test_fwmark_probe_gives_unknown_if_ip6tables_does_not_work(
    tmp_path: Path, mark: ProgramResult | None, other: ProgramResult, why: str
) -> None:
    assert why in asked(tmp_path, mark=mark, other=other)[MARK].why


@pytest.mark.usefixtures("_root")
def test_fwmark_probe_passes_if_ip6tables_accepts_the_rule(tmp_path: Path) -> None:
    assert asked(tmp_path)[MARK] == Accepted()
