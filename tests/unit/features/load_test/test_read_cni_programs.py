"""Compiled programs of the CNI are read from their folders, and from nowhere else."""

import os
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.readers.cni.nodes import Node
from trialboot.features.load_test import read_cni_programs
from trialboot.features.load_test.read_cni_programs import CompiledObject, read_compiled_objects
from trialboot.host.host import Host

STATE = "var/run/cilium/state"
FULL, USUAL = "000001ffffffffff", "00000000a80425fb"
"""The capabilities of a privileged container, and of any other."""


def agent(root: Path, pid: int, comm: str = "calico-node", capabilities: str = FULL) -> str:
    return str(Node(root).calico(pid, comm, capabilities).relative_to(root))


def names(root: Path) -> list[str]:
    return [one.name for one in read_compiled_objects(Host(root=root))[0]]


def test_host_without_cni_has_no_objects(tmp_path: Path) -> None:
    assert read_compiled_objects(Host(root=tmp_path)) == ((), ())


def test_objects_on_the_host_and_in_the_agents_image_are_found(tmp_path: Path) -> None:
    write(tmp_path, f"{STATE}/bpf_sock.o", b"sock")
    write(tmp_path, f"{STATE}/templates/0a/bpf_lxc.o", b"lxc")
    write(tmp_path, f"{STATE}/node_config.h")
    write(tmp_path, f"{agent(tmp_path, 12)}/to_wep.o", b"wep")
    assert read_compiled_objects(Host(root=tmp_path)) == (
        (
            CompiledObject("/var/run/cilium/state/bpf_sock.o", b"sock", shipped=False),
            CompiledObject("/var/run/cilium/state/templates/0a/bpf_lxc.o", b"lxc", shipped=False),
            CompiledObject("calico-node:/usr/lib/calico/bpf/to_wep.o", b"wep", shipped=True),
        ),
        (),
    )


def test_objects_are_found_through_var_run_symlink(tmp_path: Path) -> None:
    write(tmp_path, "run/cilium/state/bpf_sock.o")
    (tmp_path / "var").mkdir()
    (tmp_path / "var/run").symlink_to("../run")
    assert names(tmp_path) == ["/var/run/cilium/state/bpf_sock.o"]


def test_agent_is_found_by_its_container_whatever_its_process_is_called(tmp_path: Path) -> None:
    write(tmp_path, f"{agent(tmp_path, 12, 'calico')}/to_wep.o")
    assert names(tmp_path) == ["calico-node:/usr/lib/calico/bpf/to_wep.o"]


def test_unprivileged_agent_process_is_ignored(tmp_path: Path) -> None:
    write(tmp_path, f"{agent(tmp_path, 12, capabilities=USUAL)}/to_wep.o")
    assert names(tmp_path) == []


@pytest.mark.parametrize("comm", ["calico", "calico-node"])
def test_pod_of_a_tenant_is_ignored(tmp_path: Path, comm: str) -> None:
    write(tmp_path, f"{agent(tmp_path, 12, comm)}/to_wep.o")
    (pod,) = (tmp_path / "var/log/pods").iterdir()
    pod.rename(pod.with_name(pod.name.replace("calico-system", "shop")))
    assert read_compiled_objects(Host(root=tmp_path)) == ((), ())


def test_agent_without_objects_is_reported(tmp_path: Path) -> None:
    agent(tmp_path, 12)
    assert read_compiled_objects(Host(root=tmp_path)) == (
        (),
        ("calico-node runs, but no /usr/lib/calico/bpf/*.o is readable",),
    )


def test_symlinks_and_non_regular_files_are_ignored(tmp_path: Path) -> None:
    write(tmp_path, "etc/shadow.o", b"secret")
    folder = tmp_path / agent(tmp_path, 12)
    (folder / "a.o").symlink_to(tmp_path / "etc/shadow.o")
    (folder / "b.o").symlink_to("../../../../../../etc/shadow.o")
    (folder / "c.o").mkdir()
    os.mkfifo(folder / "d.o")
    (tmp_path / f"{STATE}/templates").mkdir(parents=True)
    (tmp_path / f"{STATE}/templates/0a").symlink_to(tmp_path / "etc")
    assert names(tmp_path) == []


def test_symlinked_directory_in_agent_image_is_not_followed(tmp_path: Path) -> None:
    write(tmp_path, "elsewhere/lib/calico/bpf/a.o")
    folder = tmp_path / agent(tmp_path, 12)
    folder.rmdir()
    usr = tmp_path / "proc/12/root/usr"
    (usr / "lib/calico").rmdir()
    (usr / "lib").rmdir()
    usr.rmdir()
    usr.symlink_to(tmp_path / "elsewhere")
    assert names(tmp_path) == []


def test_oversized_object_is_skipped_and_reported(tmp_path: Path) -> None:
    with write(tmp_path, f"{STATE}/huge.o").open("r+b") as file:
        file.truncate(read_cni_programs.LARGEST + 1)
    found, left_out = read_compiled_objects(Host(root=tmp_path))
    assert found == ()
    assert left_out == ("/var/run/cilium/state/huge.o: it is larger than 16 MiB",)


def test_objects_beyond_file_count_limit_are_skipped_and_reported(tmp_path: Path) -> None:
    for number in range(read_cni_programs.MAX_FILES + 3):
        write(tmp_path, f"{STATE}/{number:03}.o")
    found, left_out = read_compiled_objects(Host(root=tmp_path))
    assert len(found) == read_cni_programs.MAX_FILES
    assert left_out == ("3 more: 512 files and 128 MiB are read",)


def test_calico_objects_without_logging_are_listed_before_debug_builds(tmp_path: Path) -> None:
    folder = agent(tmp_path, 12)
    for name in ("to_wep_debug.o", "to_wep_no_log.o"):
        write(tmp_path, f"{folder}/{name}")
    assert [name.rpartition("/")[2] for name in names(tmp_path)] == [
        "to_wep_no_log.o",
        "to_wep_debug.o",
    ]


def test_non_utf8_file_name_is_decoded_with_replacement(tmp_path: Path) -> None:
    folder = tmp_path / agent(tmp_path, 12)
    (folder / os.fsdecode(b"\xff\n.o")).write_bytes(b"x")
    (name,) = names(tmp_path)
    assert name.endswith("/\ufffd\n.o")


def test_reading_objects_leaks_no_file_descriptor(tmp_path: Path) -> None:
    write(tmp_path, f"{STATE}/templates/0a/bpf_lxc.o")
    before = len(os.listdir("/proc/self/fd"))  # noqa: PTH208  names are enough
    read_compiled_objects(Host(root=tmp_path))
    assert len(os.listdir("/proc/self/fd")) == before  # noqa: PTH208  only counted
