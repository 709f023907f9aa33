"""bpf(2) against an injected kernel: buffer sizes, lists, races, names."""

import ctypes
import errno
import os
import struct

import pytest

from tests.fakes.bpf_kernel import FakeKernel
from trialboot.host.kernel import bpf

INET4_CONNECT = 10
KINDS = {
    bpf.PROGRAMS: FakeKernel(programs={7: "seven", 9: "nine"}),
    bpf.MAPS: FakeKernel(maps={7: (1, "seven"), 9: (1, "nine")}),
    bpf.LINKS: FakeKernel(bpf_links={7: b"7", 9: b"9"}),
}


@pytest.mark.parametrize("count", [64, 65, 4096])
def test_query_buffer_grows_for_many_programs(count: int) -> None:
    kernel = FakeKernel(attached={INET4_CONNECT: list(range(1, count + 1))})

    assert bpf.query_attached_programs(kernel.syscall, 3, INET4_CONNECT) == tuple(
        range(1, count + 1)
    )


def test_query_fails_when_programs_exceed_buffer_limit() -> None:
    kernel = FakeKernel(attached={INET4_CONNECT: list(range(1, 5000))})

    with pytest.raises(OSError, match="No space left"):
        bpf.query_attached_programs(kernel.syscall, 3, INET4_CONNECT)


@pytest.mark.parametrize("kind", KINDS)
def test_all_objects_of_a_kind_are_listed(kind: bpf.ObjectKind) -> None:
    assert list(bpf.iter_object_ids(KINDS[kind].syscall, kind)) == [7, 9]


@pytest.mark.parametrize("kind", KINDS)
def test_id_list_is_empty_if_kernel_does_not_support_object_kind(kind: bpf.ObjectKind) -> None:
    kernel = FakeKernel(refused={-kind.list: errno.EINVAL})

    assert list(bpf.iter_object_ids(kernel.syscall, kind)) == []


def test_listing_ids_without_privilege_raises_permission_error() -> None:
    kernel = FakeKernel(refused={-bpf.MAP_GET_NEXT_ID: errno.EPERM})

    with pytest.raises(PermissionError):
        list(bpf.iter_object_ids(kernel.syscall, bpf.MAPS))


@pytest.mark.parametrize("kind", KINDS)
def test_object_info_is_none_if_object_was_removed(kind: bpf.ObjectKind) -> None:
    assert bpf.read_object_info_by_id(KINDS[kind].syscall, kind, 8) is None


def test_object_info_is_none_for_link_still_being_created() -> None:
    kernel = FakeKernel(bpf_links={7: b"7"}, refused={-bpf.LINKS.open: errno.EAGAIN})

    assert bpf.read_object_info_by_id(kernel.syscall, bpf.LINKS, 7) is None


def test_descriptor_is_closed_after_object_info_is_read() -> None:
    kernel = FakeKernel({2: "in"})

    info = bpf.read_object_info_by_id(kernel.syscall, bpf.PROGRAMS, 2)

    assert info is not None
    assert (len(info), bpf.program_name(info)) == (240, "in")
    with pytest.raises(OSError, match="Bad file descriptor"):
        os.fstat(kernel.descriptors[0])


def test_descriptor_is_closed_if_reading_object_info_fails() -> None:
    kernel = FakeKernel({2: "in"}, refused={-bpf.OBJ_GET_INFO_BY_FD: errno.EPERM})

    with pytest.raises(PermissionError):
        bpf.read_object_info_by_id(kernel.syscall, bpf.PROGRAMS, 2)
    with pytest.raises(OSError, match="Bad file descriptor"):
        os.fstat(kernel.descriptors[0])


@pytest.mark.parametrize(
    ("told", "base"),
    [
        (b"cilium_policy_0", "cilium_policy"),
        (b"cilium_ct4_0012", "cilium_ct4"),
        (b"cilium_calls_33", "cilium_calls"),
        (b"cali_v4_ct3", "cali_v4_ct3"),
        (b"cali_v4_nat_fe3", "cali_v4_nat_fe3"),
        (b"_7", ""),
        (b"\xff\x01", "\ufffd\x01"),
    ],
)
def test_numeric_suffix_is_stripped_from_map_name(told: bytes, base: str) -> None:
    assert (
        bpf.read_map_name_without_numeric_suffix(bytes(24) + told.ljust(16, b"\0") + bytes(48))
        == base
    )


def test_unknown_cpu_architecture_raises_enosys() -> None:
    with pytest.raises(OSError, match="vax") as caught:
        bpf.bpf(bpf.PROG_QUERY, ctypes.create_string_buffer(64), "vax")
    assert caught.value.errno == errno.ENOSYS


def test_real_syscall_with_invalid_command_raises_oserror() -> None:
    with pytest.raises(OSError, match=r"bpf\(2\) command 999"):
        bpf.bpf(999, ctypes.create_string_buffer(64))


def _open() -> int:
    return os.open("/dev/null", os.O_RDONLY | os.O_CLOEXEC)


def test_error_includes_verifier_log_if_kernel_refuses_program() -> None:
    def kernel(command: int, attributes: bpf.Attributes) -> int:
        assert command == bpf.PROG_LOAD
        kind, count, _, _, level, size, log = struct.unpack_from("=IIQQIIQ", attributes)
        assert (kind, count, size, level) == (3, 2, 1 << 16, 1)
        ctypes.memmove(log, b"R1 is not a scalar\n\0", 20)
        raise OSError(errno.EINVAL, "Invalid argument")

    with pytest.raises(bpf.ProgramRefusedError) as refused:
        bpf.load_program(kernel, 3, bytes(16))
    assert (refused.value.errno, refused.value.log) == (errno.EINVAL, "R1 is not a scalar\n")


def test_program_load_is_retried_on_eagain() -> None:
    left = [BlockingIOError()] * 3

    def kernel(_command: int, attributes: bpf.Attributes) -> int:
        if left:
            raise left.pop()
        assert struct.unpack_from("=I", attributes, 68) == (14,)
        return 7

    assert bpf.load_program(kernel, 18, bytes(8), expected_attach=14) == 7


def test_create_map_passes_type_and_sizes_to_kernel() -> None:
    def kernel(command: int, attributes: bpf.Attributes) -> int:
        assert command == bpf.MAP_CREATE
        assert struct.unpack_from("=IIII", attributes) == (3, 4, 4, 1)
        return 5

    assert bpf.create_map(kernel, 3, key=4, value=4, entries=1) == 5
