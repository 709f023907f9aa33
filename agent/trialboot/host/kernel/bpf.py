"""Calls bpf(2) through ctypes: lists, reads and loads eBPF programs, maps and links.

Layouts and numbers: include/uapi/linux/bpf.h of the kernel.
"""

import ctypes
import errno
import os
import re
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.architecture import BPF
from trialboot.host.c_library import LIBC, check_libc_result

Attributes: TypeAlias = ctypes.Array[ctypes.c_char]

Syscall: TypeAlias = Callable[[int, Attributes], int]
"""bpf(2): a command and its attributes, which the kernel may change. Raises `OSError`."""

MAP_CREATE: Final = 0
MAP_UPDATE_ELEM: Final = 2
PROG_LOAD: Final = 5
PROG_TEST_RUN: Final = 10
PROG_GET_NEXT_ID: Final = 11
MAP_GET_NEXT_ID: Final = 12
PROG_GET_FD_BY_ID: Final = 13
MAP_GET_FD_BY_ID: Final = 14
OBJ_GET_INFO_BY_FD: Final = 15
PROG_QUERY: Final = 16
MAP_FREEZE: Final = 22
BTF_GET_FD_BY_ID: Final = 19
LINK_GET_FD_BY_ID: Final = 30
LINK_GET_NEXT_ID: Final = 31
BTF_GET_NEXT_ID: Final = 23


class ObjectKind(NamedTuple):
    """A kind of object: the commands that list and open it, and the size of its info struct."""

    list: int
    open: int
    size: int


PROGRAMS: Final = ObjectKind(PROG_GET_NEXT_ID, PROG_GET_FD_BY_ID, 240)
MAPS: Final = ObjectKind(MAP_GET_NEXT_ID, MAP_GET_FD_BY_ID, 88)
LINKS: Final = ObjectKind(LINK_GET_NEXT_ID, LINK_GET_FD_BY_ID, 64)
_BTFS: Final = ObjectKind(BTF_GET_NEXT_ID, BTF_GET_FD_BY_ID, 32)
_PROGRAM_NAME: Final = 64  # offset of the name in struct bpf_prog_info and bpf_map_info
_MAP_NAME: Final = 24
_TAG: Final = slice(8, 16)
_BTF_ID: Final = 128
_FUNCTIONS: Final = 132
"""The offset in struct bpf_prog_info of the size, address and count of its function records."""
_RECORD: Final = struct.Struct("=II")  # struct bpf_func_info: the first instruction, the type
_VERIFIED: Final = 216
_NUMBERED: Final = re.compile(r"_\d+$")
_SYSCALL: Final = LIBC["syscall"]
_SYSCALL.restype = ctypes.c_long
_SYSCALL.argtypes = (ctypes.c_long, ctypes.c_int, ctypes.c_void_p, ctypes.c_uint)
_MACHINE: Final = os.uname().machine
_LSM_CGROUP: Final = 43
_CAPACITY: Final = 64  # initial capacity of a query, in programs
_MAX_CAPACITY: Final = 4096
_LOG_BYTES: Final = 1 << 16  # bytes of the verifier's log that are kept
_LOAD_TRIES: Final = 5  # the verifier answers EAGAIN while a signal is pending
NO_SUCH_PLACE: Final = (errno.ENOENT, errno.ENODEV, errno.ENXIO)
"""Errors of a device or cgroup that was removed meanwhile."""


class ProgramRefusedError(OSError):
    """The kernel refused a program; `log` is the verifier's text, and may be empty."""

    def __init__(self, number: int, log: str) -> None:
        super().__init__(number, os.strerror(number), "bpf(2) PROG_LOAD")
        self.log = log


def bpf(command: int, attributes: Attributes, machine: str = _MACHINE) -> int:
    """Make the system call. Raises `OSError`."""
    number = BPF.get(machine)
    if number is None:
        raise OSError(errno.ENOSYS, f"its number is not known on {machine}", "bpf(2)")
    answer = _SYSCALL(number, command, attributes, len(attributes))
    return check_libc_result(answer, f"bpf(2) command {command}")


def query_attached_programs(
    syscall: Syscall, target: int, kind: int, room: int = _CAPACITY
) -> tuple[int, ...]:
    """Return the ids of the programs of one attach type; empty if the target was removed.

    Raises `OSError`, EINVAL for an attach type that the kernel does not know.
    """
    # Without this flag lsm_cgroup needs one more pointer; at the root the answer is the same.
    flags = 1 if kind == _LSM_CGROUP else 0  # BPF_F_QUERY_EFFECTIVE
    ids = (ctypes.c_uint32 * room)()
    fields = (target, kind, flags, 0, ctypes.addressof(ids), room, 0, 0, 0, 0, 0)
    attributes = ctypes.create_string_buffer(struct.pack("=IIIIQIIQQQQ", *fields), 64)
    try:
        syscall(PROG_QUERY, attributes)
    except OSError as error:
        if error.errno in NO_SUCH_PLACE:
            return ()
        if error.errno == errno.ENOSPC and room < _MAX_CAPACITY:
            return query_attached_programs(syscall, target, kind, room * 4)
        raise
    return tuple(ids[: struct.unpack_from("=I", attributes, 24)[0]])


def iter_object_ids(syscall: Syscall, kind: ObjectKind) -> Iterator[int]:
    """Yield the ids of all objects of one kind on the host.

    Yields nothing if the kernel predates this kind of object. Raises `OSError`.
    """
    last = 0
    while True:
        attributes = ctypes.create_string_buffer(struct.pack("=III", last, 0, 0), 12)
        try:
            syscall(kind.list, attributes)
        except OSError as error:
            if error.errno == errno.ENOENT or (error.errno == errno.EINVAL and not last):
                return
            raise
        (last,) = struct.unpack_from("=I", attributes, 4)
        yield last


def open_bpf_object_by_id(syscall: Syscall, kind: ObjectKind, id_: int) -> int | None:
    """Return a descriptor that the caller must close; None if the object is gone or not ready.

    Raises `OSError`.
    """
    attributes = ctypes.create_string_buffer(struct.pack("=III", id_, 0, 0), 12)
    try:
        return syscall(kind.open, attributes)
    except (FileNotFoundError, BlockingIOError):
        # EAGAIN: a link is not ready, «pretend it doesn't exist yet» (bpf_link_by_id, syscall.c).
        return None


def read_object_info_by_id(syscall: Syscall, kind: ObjectKind, id_: int) -> bytes | None:
    """Return the kernel's info about an object (struct bpf_*_info); None if the object is gone.

    A field that is newer than the kernel is zero. Raises `OSError`.
    """
    descriptor = open_bpf_object_by_id(syscall, kind, id_)
    if descriptor is None:
        return None
    try:
        return read_object_info_by_fd(syscall, kind, descriptor)
    finally:
        os.close(descriptor)


def read_object_info_by_fd(syscall: Syscall, kind: ObjectKind, descriptor: int) -> bytes:
    """Return the kernel's info about an open object. Raises `OSError`."""
    info = ctypes.create_string_buffer(kind.size)
    _fill_info_struct(syscall, descriptor, info)
    return info.raw


def _fill_info_struct(syscall: Syscall, descriptor: int, info: Attributes) -> None:
    request = struct.pack("=IIQ", descriptor, len(info), ctypes.addressof(info))
    syscall(OBJ_GET_INFO_BY_FD, ctypes.create_string_buffer(request, 16))


def program_name(info: bytes) -> str:
    """Return a program's name, which the kernel truncates to 15 characters."""
    return _decode_name_field(info, _PROGRAM_NAME)


def program_type_from_info(info: bytes) -> int:
    """Return a program's type (BPF_PROG_TYPE_*)."""
    return int(struct.unpack_from("=I", info)[0])


def program_tag(info: bytes) -> str:
    """Return the hash over a program's instructions, in hex."""
    return info[_TAG].hex()


def verified_instruction_count(info: bytes) -> int:
    """Return how many instructions the verifier has processed; 0 before Linux 5.16."""
    return int(struct.unpack_from("=I", info, _VERIFIED)[0])


def read_map_name_without_numeric_suffix(info: bytes) -> str:
    """Return a map's name without its trailing endpoint or interface number.

    `cilium_policy_00123`, truncated to 15 characters, becomes `cilium_policy`.
    """
    return _NUMBERED.sub("", _decode_name_field(info, _MAP_NAME))


def _decode_name_field(info: bytes, at: int) -> str:
    return info[at : at + 16].partition(b"\0")[0].decode(errors="replace")


def read_btf_id_and_entry_function_type(syscall: Syscall, id_: int) -> tuple[int, int] | None:
    """Return the id of a program's BTF, and the type of its first function in it.

    None if the program has no BTF, or is gone. Raises `OSError`.
    """
    descriptor = open_bpf_object_by_id(syscall, PROGRAMS, id_)
    if descriptor is None:
        return None
    info = ctypes.create_string_buffer(PROGRAMS.size)
    record = ctypes.create_string_buffer(_RECORD.size)
    struct.pack_into("=IQI", info, _FUNCTIONS, _RECORD.size, ctypes.addressof(record), 1)
    try:
        _fill_info_struct(syscall, descriptor, info)
    finally:
        os.close(descriptor)
    (btf,) = struct.unpack_from("=I", info, _BTF_ID)
    _, type_ = _RECORD.unpack(record.raw)
    return (btf, type_) if btf and type_ else None


def read_btf(syscall: Syscall, id_: int) -> bytes | None:
    """Return the BTF that a program was loaded with; None if it is gone. Raises `OSError`."""
    descriptor = open_bpf_object_by_id(syscall, _BTFS, id_)
    if descriptor is None:
        return None
    try:
        (size,) = struct.unpack_from("=I", read_object_info_by_fd(syscall, _BTFS, descriptor), 8)
        types = ctypes.create_string_buffer(size)
        info = ctypes.create_string_buffer(_BTFS.size)
        struct.pack_into("=QI", info, 0, ctypes.addressof(types), size)
        _fill_info_struct(syscall, descriptor, info)
    finally:
        os.close(descriptor)
    return types.raw


def create_map(
    syscall: Syscall,
    kind: int,
    *,
    key: int,
    value: int,
    entries: int,
    flags: int = 0,
    inner: int = 0,
) -> int:
    """Create a map without a name; return its descriptor. Sizes in bytes. Raises `OSError`.

    `inner` is the descriptor of the template for the inner maps of a map of maps.
    """
    fields = struct.pack("=IIIIIII16s", kind, key, value, entries, flags, inner, 0, b"")
    return syscall(MAP_CREATE, ctypes.create_string_buffer(fields, len(fields)))


def set_first_map_value(syscall: Syscall, descriptor: int, value: bytes, *, freeze: bool) -> None:
    """Set an array's first entry; `freeze` makes the map read-only. Raises `OSError`."""
    key, content = ctypes.create_string_buffer(4), ctypes.create_string_buffer(value, len(value))
    fields = struct.pack(
        "=IIQQQ", descriptor, 0, ctypes.addressof(key), ctypes.addressof(content), 0
    )
    syscall(MAP_UPDATE_ELEM, ctypes.create_string_buffer(fields, len(fields)))
    if freeze:
        syscall(MAP_FREEZE, ctypes.create_string_buffer(struct.pack("=I", descriptor), 4))


def load_program(
    syscall: Syscall,
    kind: int,
    instructions: bytes,
    *,
    expected_attach: int = 0,
    licence: bytes = b"GPL",
    level: int = 1,
    room: int = _LOG_BYTES,
) -> int:
    """Load a program, with a log of at most `room` bytes; return its descriptor.

    Raises `ProgramRefusedError` with the verifier's log.
    """
    log = ctypes.create_string_buffer(room)
    code = ctypes.create_string_buffer(instructions, len(instructions))
    licence_buffer = ctypes.create_string_buffer(licence)
    addresses = (len(instructions) // 8, ctypes.addressof(code), ctypes.addressof(licence_buffer))
    logging = (level, room, ctypes.addressof(log))
    fields = struct.pack(
        "=IIQQIIQII16sII", kind, *addresses, *logging, 0, 0, b"trialboot", 0, expected_attach
    )
    try:
        for _ in range(_LOAD_TRIES - 1):
            with suppress(BlockingIOError):
                return syscall(PROG_LOAD, ctypes.create_string_buffer(fields, len(fields)))
        return syscall(PROG_LOAD, ctypes.create_string_buffer(fields, len(fields)))
    except OSError as error:
        message = log.value.decode(errors="replace")
        raise ProgramRefusedError(error.errno or errno.EINVAL, message) from error


def run_program_once(syscall: Syscall, descriptor: int, frame: bytes) -> int:
    """Run a network program on a frame, and return its result. Raises `OSError`."""
    data = ctypes.create_string_buffer(frame, len(frame))
    fields = struct.pack(
        "=IiIIQQII", descriptor, 0, len(frame), 0, ctypes.addressof(data), 0, 1, 0
    )
    attributes = ctypes.create_string_buffer(fields, len(fields))
    syscall(PROG_TEST_RUN, attributes)
    return int(struct.unpack_from("=i", attributes, 4)[0])
