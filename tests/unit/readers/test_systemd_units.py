"""States of services, refusals by the kernel in their logs, and processes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.readers.cni.nodes import Node
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.sample.cni_profiles import REFUSAL
from trialboot.core.sample.network_facts import SystemdServices, Unit, UnitState
from trialboot.host.host import Host
from trialboot.readers.systemd_units import (
    count_processes_by_name,
    parse_services,
    read_kernel_refusals_from_journal,
    read_services,
    read_unit_states,
)


@dataclass
class Systemd:
    """Answers LoadUnit, ActiveState and the service's properties."""

    states: Mapping[str, str]
    restarts: Mapping[str, int] = field(default_factory=dict)
    calls: list[str] = field(default_factory=list)

    def __call__(self, _name: str, path: str, _interface: str, member: str, *words: Any) -> Any:
        self.calls.append(member)
        unit = path.removeprefix("/unit/")
        match member:
            case "LoadUnit":
                return f"/unit/{words[0]}"
            case _ if words == ("org.freedesktop.systemd1.Unit", "ActiveState"):
                return self.states.get(unit, "inactive")
            case _:
                assert words == ("org.freedesktop.systemd1.Service", "NRestarts")
                assert unit.endswith(".service"), "other units have no such property"
                return self.restarts.get(unit, 0)


def unit(name: str, state: UnitState, restarts: int = 0) -> Unit:
    return Unit(name=name, state=state, restarts=restarts)


def test_unit_states_and_restarts_are_returned_in_configured_order() -> None:
    systemd = Systemd({"b.service": "active", "a.service": "failed"}, {"a.service": 7})
    assert read_unit_states(Host(call=systemd), ("b.service", "a.service", "c.service")) == (
        unit("b.service", UnitState.ACTIVE),
        unit("a.service", UnitState.FAILED, 7),
        unit("c.service", UnitState.INACTIVE),
    )


def test_restart_count_is_not_queried_for_non_service_unit() -> None:
    systemd = Systemd({"a.mount": "active"})
    assert read_unit_states(Host(call=systemd), ("a.mount",)) == (
        unit("a.mount", UnitState.ACTIVE),
    )


def test_empty_unit_list_makes_no_dbus_call() -> None:
    systemd = Systemd({})
    assert read_unit_states(Host(call=systemd), ()) == ()
    assert systemd.calls == []


def test_dbus_error_makes_all_units_unknown() -> None:
    def away(*_: Any) -> Any:
        raise HostError("org.freedesktop.systemd1 LoadUnit: connection refused")

    assert read_unit_states(Host(call=away), ("a.service",)) == Unknown(
        "org.freedesktop.systemd1 LoadUnit: connection refused"
    )


@pytest.mark.parametrize("state", UnitState)
def test_every_systemd_unit_state_is_parsed(state: UnitState) -> None:
    assert read_unit_states(Host(call=Systemd({"a": str(state)})), ("a",)) == (unit("a", state),)


def test_unrecognized_unit_state_is_treated_as_maintenance() -> None:
    host = Host(call=Systemd({"a": "dreaming"}))
    assert read_unit_states(host, ("a",)) == (unit("a", UnitState.MAINTENANCE),)


@dataclass
class Journal:
    logs: Mapping[str, str]
    asked: list[list[str]] = field(default_factory=list)

    def __call__(self, argv: Sequence[str], **_: Any) -> str:
        self.asked.append(list(argv))
        name = next(word for word in argv if word.startswith("--unit="))[7:]
        if name not in self.logs:
            raise HostError("no journal")
        return self.logs[name]


def refusals(names: Sequence[str], **logs: str) -> tuple[str, ...]:
    return read_kernel_refusals_from_journal(Host(run=Journal(logs)), names, REFUSAL)


def test_only_matching_journal_lines_are_returned_newest_first() -> None:
    log = "failed to probe 1\nall well\n  failed to probe 2  \n"
    assert refusals(["a"], a=log) == ("failed to probe 2", "failed to probe 1")


def test_conclusive_bpf_load_error_is_extracted_from_long_line_and_listed_first() -> None:
    later = "".join(f"failed to probe {number}\n" for number in range(5))
    log = f"{'field=value ' * 50}BPF program is too large\n{later}"
    assert refusals(["a"], a=log)[0] == "BPF program is too large"


def test_bpf_load_errors_are_deduplicated_and_limited_to_three() -> None:
    log = "".join(f"failed to probe {number}\nfailed to probe 9\n" for number in range(5))
    assert refusals(["a"], a=log) == tuple(f"failed to probe {number}" for number in (9, 4, 3))


def test_unreadable_unit_journal_is_skipped_and_others_are_read() -> None:
    assert refusals(["gone", "a"], a="failed to probe\n") == ("failed to probe",)
    assert refusals(["gone"]) == ()


def test_journal_query_is_limited_to_current_boot() -> None:
    journal = Journal({"a": ""})
    read_kernel_refusals_from_journal(Host(run=journal), ["a"], REFUSAL)
    assert journal.asked[0][:3] == ["journalctl", "--boot", "--unit=a"]


def test_processes_are_counted_by_truncated_comm_name(tmp_path: Path) -> None:
    node = Node(tmp_path)
    for pid, name in enumerate(("bird", "kube-controller", "bird", "other"), 20):
        node.process(pid, name, "")
    names = ("felix", "bird", "kube-controller-manager", "kube-controller")
    found = count_processes_by_name(node.host, names)
    assert [process.name for process in found] == list(names)
    assert [process.count for process in found] == [0, 2, 1, 1]
    assert count_processes_by_name(Host(root=tmp_path / "gone"), ("a",)).why.startswith("/proc: ")


def test_failed_service_is_unwanted_unless_some_link_wants_it(tmp_path) -> None:
    write(tmp_path, "/run/systemd/system/any")
    write(tmp_path, "/etc/systemd/system/multi-user.target.wants/a.service")
    write(tmp_path, "/run/systemd/generator/postgresql.service.wants/b@1.service")
    names = ("a.service", "b@1.service", "c.service")
    rows = [(name, "", "loaded", "failed", "failed", "", "/", 0, "", "/") for name in names]
    found = read_services(folder_host(tmp_path, call=lambda *_: rows))
    assert (found.failed, found.unwanted) == (names, ("c.service",))


def test_services_are_sorted_by_their_state() -> None:
    units = (
        ("runs.service", "loaded", "active", "running", 0),
        ("reloads.service", "loaded", "reloading", "reload", 7),
        ("job.service", "loaded", "active", "exited", 0),
        ("failed.service", "loaded", "failed", "failed", 0),
        ("loops.service", "loaded", "activating", "auto-restart-queued", 8),
        ("hangs.service", "loaded", "activating", "start", 9),
        ("stopped.service", "loaded", "inactive", "dead", 0),
        ("stopped.socket", "loaded", "inactive", "dead", 0),
        ("queued.service", "loaded", "inactive", "dead", 10),
        ("masked.service", "masked", "inactive", "dead", 0),
        ("disabled.service", "loaded", "inactive", "dead", 0),
        ("idle.service", "loaded", "inactive", "dead", 0),
        ("idle.socket", "loaded", "active", "listening", 0),
    )
    rows = [(name, "", *states, "", "/", job, "", "/") for name, *states, job in units]
    assert parse_services(
        rows, {row[0] for row in rows} - {"disabled.service"}
    ) == SystemdServices(
        active=("job.service", "reloads.service", "runs.service"),
        failed=("failed.service", "loops.service"),
        exited=("job.service",),
        starting=("hangs.service",),
        stopped=("stopped.service",),
    )
