"""Answers as apt's programs do. tests/system/test_package_repair.py runs the real ones."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import ClassVar

from trialboot.host.run_programs import ProgramResult

_SITE = "http://mirror.invalid/ubuntu"
_INDEX = f"{_SITE} jammy-updates/main amd64 Packages"


@dataclass
class FakeApt:
    """An apt for which each version that its archive lists can be installed by itself."""

    PROGRAMS: ClassVar[tuple[str, ...]] = ("apt-get", "apt-cache", "apt-mark", "dpkg-query")

    listed: list[tuple[str, str]] = field(default_factory=list)
    """The names and versions in the archive."""
    held: list[str] = field(default_factory=list)
    asked: list[Sequence[str]] = field(default_factory=list)

    def run(self, argv: Sequence[str], **_options: object) -> str:
        self.asked.append(argv)
        name = argv[-1].partition(":")[0]
        return {
            "indextargets": f"{_INDEX}|{_SITE}|jammy-updates|main|Ubuntu|Ubuntu\n",
            "madison": "".join(f" {x} | {y} | {_INDEX}\n" for x, y in self.listed if x == name),
            "showhold": "\n".join(self.held),
            "--show": ",",
        }[argv[1]]

    def run_check(self, argv: Sequence[str], **_options: object) -> ProgramResult:
        self.asked.append(argv)
        assert argv[:3] == ("apt-get", "--simulate", "install"), argv
        said = "".join(f"Inst {word.partition('=')[0]}\n" for word in argv[4:])
        return ProgramResult(code=0, output=said.encode(), seconds=0.0)
