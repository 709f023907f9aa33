"""The screens of a simulated cluster with packages: those of its nodes, and the plugin's."""

from dataclasses import replace
from typing import Any

from tests.fakes.apt import FakeApt
from tests.fleet.apt import AptSite
from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules import clusters
from tests.unit.screens.pointers import Place
from trialboot.cli.package_repair import find_repair_advice
from trialboot.features.fleet.rules.overview.node_summary import build_node_summary
from trialboot.records.package_records import JOURNAL
from trialboot.records.trial_records import save_decision
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.screens.status_screen import build_status_screen
from trialboot.report.screens.why_screen import build_why_screen
from trialboot.report.to_json.state_json import build_state_json


class _LaptopOfSite(Laptop):
    def __init__(self, site: AptSite) -> None:
        super().__init__("steady")
        self._site = site
        self.board = clusters.data(*site.api.board.entries)
        self.nodes = [
            clusters.node(host.name, _summarize(host.node), cordoned=not host.is_in_service)
            for host in site.hosts
        ]

    def timestamp(self) -> str:
        return self._site.agenda.timestamp()


def _summarize(node: Any) -> Any:
    packages = node._known().packages
    return build_node_summary(node.trial, node.next_boot, asked=node.asked, packages=packages)


def show(site: AptSite, place: Place) -> str:
    """Return what a command prints now."""
    if not place.node:
        laptop = _LaptopOfSite(site)
        assert laptop.type(place.command.removeprefix("kubectl trialboot")) == 0, laptop.text
        return laptop.text
    node: Any = next(host.node for host in site.hosts if host.name == place.node)
    journal, failures = node._runs.journal, node._tracker._results.failures
    facts = replace(node._list_facts(node.asked), transactions=journal, package_failures=failures)
    state = build_state_json(facts)
    if place.command == "trialboot status":
        screen = build_status_screen(state, None)
    else:
        apt = FakeApt(listed=[(name, version) for name in site.archive for version in "123"])
        host = replace(node._disk, run=apt.run, run_check=apt.run_check)
        JOURNAL.save(host, journal)
        save_decision(host, node.decision)
        screen = build_why_screen(state, None, find_repair_advice(host, state, verbose=False))
    return "\n".join(render_blocks(screen.to_blocks(), TerminalStyle()))
