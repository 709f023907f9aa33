"""Tests whether the kernel has the features that CNIs test for, mostly by loading tiny programs.

A missing feature is a note, never a verdict: we do not know which of them the CNI of a node needs.
"""

import errno
import os
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import MappingProxyType
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import HostError
from trialboot.features.load_test.rules.libbpf_log import verifier_log_tail
from trialboot.features.load_test.rules.result import Accepted, KernelFeatureProbe, RefusedProgram
from trialboot.host import child_process
from trialboot.host.host import Host
from trialboot.host.kernel.bpf import ProgramRefusedError, Syscall, bpf, create_map, load_program

_SCHED_CLS, _CGROUP_SOCK, _SOCK_ADDR = 3, 9, 18  # BPF_PROG_TYPE_*
_INET4_CONNECT, _UDP4_SENDMSG = 10, 14  # BPF_CGROUP_*
_PROG_ARRAY: Final = 3
_TAIL_CALL, _SET_RETVAL = 12, 187  # BPF_FUNC_*
_BTF: Final = "/sys/kernel/btf/vmlinux"
_ADD_RULE: Final = ("ip6tables", "-w", "5", "-t", "mangle", "-A", "OUTPUT")
_MARK: Final = ("-j", "MARK", "--set-xmark", "0x4000/0x4000")
_CONTROL_RULE: Final = ("-m", "conntrack", "--ctstate", "NEW", "-j", "ACCEPT")
"""A rule with the same prerequisites as MARK: the table, and nft_compat with nf_tables."""
_NO_MARK: Final = ("Extension MARK ", 'unknown option "--set-xmark"')
"""The errors of ip6tables without MARK; versions before 1.8.8 print only the second."""
_OWN_LOCK: Final = MappingProxyType({"XTABLES_LOCKFILE": f"{RUN}/xtables.lock"})
"""A private lock file, so that ip6tables neither waits for others nor writes where it may not."""
_RULE_SECONDS: Final = 6.0
_MARK_SECONDS: Final = 2 * _RULE_SECONDS + 1
_MARK_MEMORY: Final = 1 << 30
_MAX_OUTPUT: Final = 4096  # bytes


def _encode_instruction(
    code: int, register: int = 0, *, source: int = 0, number: int = 0
) -> bytes:
    return struct.pack("=BBhi", code, source << 4 | register, 0, number)


def _encode_mov_instruction(register: int, number: int) -> bytes:
    return _encode_instruction(0xB7, register, number=number)


def _encode_call_instruction(function: int) -> bytes:
    return _encode_instruction(0x85, number=function)


def _encode_load_map_instruction(register: int, descriptor: int) -> bytes:
    """Return the code that loads a map's address (BPF_PSEUDO_MAP_FD): two instructions wide."""
    return _encode_instruction(0x18, register, source=1, number=descriptor) + _encode_instruction(
        0
    )


_EXIT: Final = _encode_instruction(0x95)


def run_feature_probes(host: Host, syscall: Syscall = bpf) -> tuple[KernelFeatureProbe, ...]:
    """Run all probes. Needs the capabilities to load programs."""
    set_retval = _encode_call_instruction(_SET_RETVAL) + _encode_mov_instruction(0, 0) + _EXIT
    probes: tuple[tuple[str, Callable[[], None]], ...] = (
        (
            "a tc program",
            lambda: _load_and_unload_program(
                syscall, _SCHED_CLS, _encode_mov_instruction(0, -1) + _EXIT
            ),
        ),
        # cilium/cilium: pkg/datapath/linux/probes; kernels from 7.2 on want a number there
        (
            "bpf_set_retval as Cilium asks for it",
            lambda: _load_and_unload_program(syscall, _CGROUP_SOCK, set_retval),
        ),
        # projectcalico/calico#11302: refused from 6.12.57 on
        ("one prog array for two kinds of sock_addr", lambda: _probe_shared_prog_array(syscall)),
    )
    no_btf = RefusedProgram(program="probe", error="ENOENT", log=(f"there is no {_BTF}",))
    return (
        *(KernelFeatureProbe(name=name, result=_run_probe(probe)) for name, probe in probes),
        KernelFeatureProbe(
            name="BTF of the kernel", result=Accepted() if host.exists(_BTF) else no_btf
        ),
        # Ubuntu's kernels 5.15.0-127 and 6.8.0-56 lacked it: no Service was reachable over IPv6
        KernelFeatureProbe(name="MARK of ip6tables", result=_probe_ip6tables_mark(host)),
    )


def _run_probe(probe: Callable[[], None]) -> Accepted | RefusedProgram | Unknown:
    try:
        probe()
    except ProgramRefusedError as error:
        lines = [line for line in error.log.splitlines() if line.strip()]
        if not lines:
            return Unknown(f"the kernel said {error.strerror}, and its verifier logged nothing")
        word = errno.errorcode.get(error.errno or 0, str(error.errno))
        return RefusedProgram(program="probe", error=word, log=verifier_log_tail(lines))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")
    return Accepted()


def _load_and_unload_program(syscall: Syscall, kind: int, code: bytes) -> None:
    os.close(load_program(syscall, kind, code))


def _probe_shared_prog_array(syscall: Syscall) -> None:
    with _close_descriptor_on_exit(
        create_map(syscall, _PROG_ARRAY, key=4, value=4, entries=1)
    ) as array:
        code = (
            _encode_load_map_instruction(2, array)
            + _encode_mov_instruction(3, 0)
            + _encode_call_instruction(_TAIL_CALL)
            + _encode_mov_instruction(0, 1)
            + _EXIT
        )
        with _close_descriptor_on_exit(
            load_program(syscall, _SOCK_ADDR, code, expected_attach=_INET4_CONNECT)
        ):
            os.close(load_program(syscall, _SOCK_ADDR, code, expected_attach=_UDP4_SENDMSG))


@contextmanager
def _close_descriptor_on_exit(descriptor: int) -> Iterator[int]:
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _probe_ip6tables_mark(host: Host) -> Accepted | RefusedProgram | Unknown:
    """Add rules in a new network namespace, which ends with the process that adds them."""
    try:
        refusal = child_process.call_in_child_process(
            lambda: _why_ip6tables_mark_unsupported(host).encode(),
            seconds=_MARK_SECONDS, memory=_MARK_MEMORY, namespaces=child_process.NEW_NETWORK,
        )  # fmt: skip
    except HostError as error:
        return Unknown(f"ip6tables: {error}")
    if refusal:
        return RefusedProgram(program="probe", error="ENOENT", log=(refusal.decode(),))
    return Accepted()


def _why_ip6tables_mark_unsupported(host: Host) -> str:
    """Return the error line if the kernel lacks MARK; empty if the kernel has it.

    ip6tables prints the same error if the kernel lacks nf_tables, nft_compat or ip6_tables, so it
    counts as a refusal only if another rule is accepted. Raises `HostError` otherwise.
    """
    answer = _try_add_ip6tables_rule(host, _MARK)
    if not answer:
        return ""
    line = next((line for line in answer if any(words in line for words in _NO_MARK)), "")
    if not line:
        raise HostError(answer[0])
    other = _try_add_ip6tables_rule(host, _CONTROL_RULE)
    if other:
        raise HostError(f"it accepts no other rule either: {other[0]}")
    return line


def _try_add_ip6tables_rule(host: Host, rule: tuple[str, ...]) -> list[str]:
    """Add a rule; return the output of ip6tables if it fails. Raises `HostError`."""
    ran = host.run_check(
        (*_ADD_RULE, *rule),
        seconds=_RULE_SECONDS,
        most_bytes=_MAX_OUTPUT,
        environment=_OWN_LOCK,
    )
    if ran.code == 0:
        return []
    if ran.code is None:
        raise HostError(f"it took more than {_RULE_SECONDS:.0f} s")
    return ran.output.decode(errors="replace").splitlines() or [f"it exited with {ran.code}"]
