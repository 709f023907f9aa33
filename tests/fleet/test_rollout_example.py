"""The manual's rollout, hour by hour, is a simulated one; `make renew` redraws its charts."""

from pathlib import Path
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.faults import Fault
from tests.fleet.hosts import Host, Update
from tests.fleet.kernel_series import KernelSeries
from tests.fleet.rebooters import Rebooter
from tests.unit.recorded import compare_block
from trialboot.core.rollout.board_entries import Failed, Proven, Soaking, Stalled

PAGE: Final = Path(__file__).parents[2] / "docs/operations/rollouts.md"
NAMES: Final = ("server-1", "server-2", "server-3", "worker-1", "worker-2", "worker-3")
STEP: Final = 5 * MINUTE
PER_HOUR: Final = round(HOUR / STEP)


def choose_symbol(site: KernelSeries, host: Host) -> str:
    """Return a node's state as one character of the page's legend."""
    if not host.is_in_service:
        return "#"
    if host.runs.number == 0:
        return "."
    for report in site.api.board.reports_by(host.name):
        if isinstance(report, Stalled | Failed | Soaking) and report.blamed:
            return "!"
        if isinstance(report, Failed) or (isinstance(report, Proven) and report.idle):
            return "-"
        if isinstance(report, Proven):
            return "="
    return "s"


def roll_out(fault: Fault | None) -> dict[str, str]:
    """Return the states of each node for two days. Nodes are numbered as they first reboot."""
    site = KernelSeries(len(NAMES), Rebooter.KURED)
    site.release(Update(1, fault), MINUTE)
    rows = dict.fromkeys(site.hosts, "")
    for _ in range(round(2 * DAY / STEP)):
        site.agenda.run_for(STEP)
        for host in rows:
            rows[host] += choose_symbol(site, host)
    order = sorted(rows, key=lambda host: (not host.is_server, f"{rows[host]}#".index("#")))
    return {name: rows[host] for name, host in zip(NAMES, order, strict=True)}


def compare_chart(name: str, rows: dict[str, str], first: int, last: int) -> None:
    lines = ["hour      " + "".join(f"{hour:<{PER_HOUR}}" for hour in range(first, last)).rstrip()]
    for node in sorted(rows, key=lambda node: f"{rows[node]}#".index("#")):
        lines += [f"{node}  {rows[node][first * PER_HOUR : last * PER_HOUR]}"]
    compare_block(PAGE, name, "\n".join(("```text", *lines, "```\n")))


def list_rebooted(rows: dict[str, str]) -> list[str]:
    return [name for name, row in rows.items() if "#" in row]


def test_good_kernel_reaches_two_servers_a_day_after_the_others() -> None:
    rows = roll_out(None)
    hours = {name: row.index("#") // PER_HOUR for name, row in rows.items()}
    assert {hours.pop("server-2"), hours.pop("server-3")} <= {24, 25, 26, 27}
    assert max(hours.values()) == 2
    compare_chart("good", rows, 0, 4)


def test_kernel_that_loses_a_driver_stops_at_the_canary() -> None:
    rows = roll_out(Fault.LOST_DRIVER)
    assert (list_rebooted(rows), rows["worker-1"].count("#.")) == (["worker-1"], 1)
    compare_chart("conclusive", rows, 0, 4)


def test_kernel_that_fails_inconclusively_stops_after_the_canarys_second_trial() -> None:
    rows = roll_out(Fault.BACKEND_DOWN)
    assert (list_rebooted(rows), rows["worker-1"].count("#.")) == (["worker-1"], 2)


def test_kernel_that_breaks_applications_fails_twice_and_reaches_two_nodes() -> None:
    rows = roll_out(Fault.APPS_CRASH)
    assert len(list_rebooted(rows)) == sum(row.count("!#") for row in rows.values()) == 2
    assert {row[-1] for row in rows.values()} == {"."}
    compare_chart("applications", rows, 0, 6)
