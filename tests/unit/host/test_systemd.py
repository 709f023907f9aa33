"""A worker starts another service and waits for its end, as long as that takes and no longer."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.host.systemd import is_booted_with_systemd, run_oneshot_service, why_unit_failed

UNIT = "trialboot-prove.service"


@dataclass
class Systemd:
    """A manager whose jobs last for a while."""

    lasts: float = 0.0
    result: str = "success"
    clock: float = 0.0
    until: float = 0.0
    called: list[tuple[Any, ...]] = field(default_factory=list)

    @property
    def host(self) -> Host:
        return Host(call=self._call, sleep=self._sleep, monotonic=lambda: self.clock)

    def _sleep(self, seconds: float) -> None:
        self.clock += seconds

    def _call(self, name: str, path: str, interface: str, member: str, *words: Any) -> Any:
        assert name == "org.freedesktop.systemd1"
        if interface.endswith(".Manager"):
            self.called.append((member, *words))
        match member, words:
            case "StartUnit", (str(), "replace"):
                self.until = self.clock + self.lasts
                return "/job/7"
            case "LoadUnit", (unit,):
                return f"/unit/{unit}"
            case "Get", ("org.freedesktop.systemd1.Unit", "Job"):
                assert path == f"/unit/{UNIT}"
                return (7, "/job/7") if self.clock < self.until else (0, "/")
            case "Get", ("org.freedesktop.systemd1.Service", "Result"):
                return self.result
            case "StopUnit", _:
                return "/job/8"
            case _:
                raise AssertionError(member, words)


@pytest.mark.parametrize(("lasts", "result"), [(0, "success"), (9, "exit-code"), (30, "timeout")])
def test_running_a_oneshot_service_waits_for_its_end_and_returns_result(
    lasts: float, result: str
) -> None:
    systemd = Systemd(lasts=lasts, result=result)
    assert run_oneshot_service(systemd.host, UNIT, 60) == result
    assert lasts <= systemd.clock <= lasts + 1
    assert systemd.called[0] == ("StartUnit", UNIT, "replace")
    assert {*systemd.called[1:]} == {("LoadUnit", UNIT)}


def test_service_is_stopped_on_timeout() -> None:
    systemd = Systemd(lasts=1e9)
    with pytest.raises(HostError, match=r"^trialboot-prove\.service did not end within 60 s$"):
        run_oneshot_service(systemd.host, UNIT, 60)
    assert systemd.called[-1] == ("StopUnit", UNIT, "replace")
    assert 60 <= systemd.clock <= 61


def test_error_is_propagated_if_systemd_refuses_to_start_unit() -> None:
    def refuse(*_: Any) -> Any:
        raise HostError("org.freedesktop.systemd1 StartUnit: Unit not found.")

    with pytest.raises(HostError, match=r"Unit not found\.$"):
        run_oneshot_service(Host(call=refuse), UNIT, 60)


def test_systemd_is_detected_by_run_directory(tmp_path: Path) -> None:
    assert not is_booted_with_systemd(Host(root=tmp_path))
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    assert is_booted_with_systemd(Host(root=tmp_path))


def test_failure_reason_is_given_for_timeout_and_oom_kill() -> None:
    assert "time limit" in why_unit_failed(Systemd(result="timeout").host, UNIT)
    assert "memory" in why_unit_failed(Systemd(result="oom-kill").host, UNIT)
    assert why_unit_failed(Systemd(result="exit-code").host, UNIT) == ""


def test_failure_reason_is_empty_when_systemd_is_unreachable(tmp_path: Path) -> None:
    assert why_unit_failed(folder_host(tmp_path), UNIT) == ""
