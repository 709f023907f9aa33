"""What a killed or failed package run has left, and the command that finishes it."""

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.half_installed import list_half_installed_packages
from trialboot.core.packages.transaction import WHOLE, HalfInstalledPackage, PackageDatabaseState


def left(**states: str) -> tuple[HalfInstalledPackage, ...]:
    return tuple(
        HalfInstalledPackage(name=name, architecture="amd64", state=state.replace("_", "-"))
        for name, state in states.items()
    )


CONFIGURE = "dpkg --configure -a"
STOPPED = "dpkg was interrupted while updating its database"
CUT_OFF = "dnf's transaction 7 has not ended"


@pytest.mark.parametrize(
    ("condition", "said"),
    [
        (WHOLE, []),
        (PackageDatabaseState(half_done=left(a="unpacked")), [("a is unpacked", CONFIGURE)]),
        (
            PackageDatabaseState(half_done=left(**dict.fromkeys("abcde", "half-configured"))),
            [
                (
                    "a is half-configured, b is half-configured, c is half-configured and 2 more",
                    CONFIGURE,
                )
            ],
        ),
        (
            PackageDatabaseState(half_done=left(a="half-installed", b="triggers-pending")),
            [
                ("b is triggers-pending", CONFIGURE),
                ("a is half-installed", "apt-get install --reinstall a"),
            ],
        ),
        (
            PackageDatabaseState(half_done=left(**dict.fromkeys("abcd", "half-installed"))),
            [
                (
                    "a is half-installed, b is half-installed, c is half-installed and 1 more",
                    "apt-get install --reinstall a b c d",
                )
            ],
        ),
        (
            PackageDatabaseState(updates=("0001",)),
            [(STOPPED, CONFIGURE)],
        ),
        (
            PackageDatabaseState(half_done=left(a="half-installed"), updates=("0001",)),
            [(STOPPED, CONFIGURE), ("a is half-installed", "apt-get install --reinstall a")],
        ),
        (PackageDatabaseState(unfinished=(CUT_OFF,)), [(CUT_OFF, "dnf reinstall PACKAGE")]),
        (
            PackageDatabaseState(
                half_done=Unknown("no"), updates=Unknown("no"), unfinished=Unknown("no")
            ),
            [],
        ),
    ],
)
def test_repair_commands_are_listed_with_affected_packages(
    condition: PackageDatabaseState, said: list[tuple[str, str]]
) -> None:
    assert [(row.what, row.command) for row in list_half_installed_packages(condition)] == said
