"""`make picture`: play the incident on a machine, and draw what its terminal shows.

The picture is docs/incident.svg. The node runs with default settings, so the trial may last until
its deadline of ten minutes. Of apt's output only one line is shown; trialboot's screens are whole.
"""

from __future__ import annotations

import re
from html import escape
from pathlib import Path

from tests.vm import stories
from tests.vm.demo import prepared
from tests.vm.node import CONFIGURATION, Node
from trialboot.report.wrapping import WIDTH

_STYLED = re.compile("\x1b\\[([0-9;]+)m(.*?)\x1b\\[m")
_CLASSES = {"1": "strong", "2": "faint", "31": "bad", "32": "good", "33": "warning"}
"""The CSS class for each SGR parameter of `report.layout`."""
PICTURE = Path(__file__).parents[2] / "docs/incident.svg"
_TRIAL_SECONDS = 1200
"""The default deadline with its overtime, and two starts of an emulated machine."""
_WIDTH, _HEIGHT, _EDGE = 8.4, 20, 20
"""Pixels of a character, of a line, and around the text."""


def main() -> None:
    """Play it once, and write the picture."""
    with prepared() as node:
        PICTURE.write_text(draw(_play(node)), encoding="utf-8")
        node.say(f"{PICTURE} is written")


def _play(node: Node) -> list[str]:
    stories.boot_known_good(node)
    node.write(CONFIGURATION, 'mode = "armed"\n')  # without the short times and units of tests
    node.exec("systemctl restart trialbootd")
    packages = stories.candidate(node)
    installed = node.install(packages).splitlines()
    node.wait_phase("armed")
    lines = [
        f"# apt-get install -y {packages}",
        *(line for line in installed if line.startswith(f"Setting up {packages.split()[0]}")),
        "",
        *_typed(node, "trialboot next"),
        "# systemctl reboot",
        "",
    ]
    trial = stories.reboot_into_trial(node)
    node.wait_release(node.good, trial, timeout=_TRIAL_SECONDS)
    stories.recover(node)
    return [*lines, *_typed(node, "uname -r"), *_typed(node, "trialboot why")[:-1]]


def _typed(node: Node, command: str) -> list[str]:
    """Return a command and what it says on a terminal."""
    said = node.exec(f"TERM=xterm script --quiet --command '{command}' /dev/null").stdout
    return [f"# {command}", *said.rstrip().splitlines(), ""]


def draw(lines: list[str]) -> str:
    """Return the picture of a terminal with these lines; what was typed is brighter."""
    lines = [part for line in lines for part in _fold(line)]
    width = max(len(_STYLED.sub(r"\2", line)) for line in lines) * _WIDTH + 2 * _EDGE
    rows = [_row(number, line) for number, line in enumerate(lines) if line]
    return _PICTURE.format(
        width=f"{width:g}", height=len(lines) * _HEIGHT + 2 * _EDGE, rows="\n".join(rows)
    )


def _fold(line: str) -> list[str]:
    """Break a command that is too long, as the terminal does. trialboot wraps all other lines."""
    text = _STYLED.sub(r"\2", line)
    if len(text) <= WIDTH:
        return [line]
    code = styled[1] if (styled := _STYLED.search(line)) else ""
    parts = (text[at : at + WIDTH] for at in range(0, len(text), WIDTH))
    return [f"\x1b[{code}m{part}\x1b[m" if code else part for part in parts]


def _row(number: int, line: str) -> str:
    kind = ' class="typed"' if line.startswith("# ") else ""
    place = f'x="{_EDGE}" y="{_EDGE + (number + 0.75) * _HEIGHT:g}"'
    return f"  <text {place}{kind}>{_STYLED.sub(_span, escape(line))}</text>"


def _span(styled: re.Match[str]) -> str:
    classes = " ".join(_CLASSES[code] for code in styled[1].split(";"))
    return f'<tspan class="{classes}">{styled[2]}</tspan>'


_PICTURE = """\
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" role="img"
    xml:space="preserve">
  <title>A bad kernel update: what trialboot says before the reboot, and after the way back</title>
  <style>
    rect {{ fill: #0d1117 }}
    text {{ font: 14px ui-monospace, monospace; fill: #adbac7; white-space: pre }}
    .typed, .strong {{ fill: #ffffff; font-weight: 600 }}
    .faint {{ fill: #768390 }}
    .good {{ fill: #57ab5a }}
    .warning {{ fill: #daaa3f }}
    .bad {{ fill: #f47067 }}
  </style>
  <rect width="100%" height="100%" rx="8"/>
{rows}
</svg>
"""


if __name__ == "__main__":
    main()
