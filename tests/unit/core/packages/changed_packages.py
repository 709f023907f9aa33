"""Builds package changes and runs for the tests of suspects and their commands."""

from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Transaction


def row(name, before="1", after="2", architecture="amd64", source=""):
    return PackageChange(
        name=name, architecture=architecture, before=before, after=after, source=source
    )


def k3s(before="v1.35.4+k3s1", after="v1.36.3+k3s1", name="k3s"):
    """Return a change that only the Node shows."""
    return row(name, before, after, architecture="")


def run(*rows, time="5"):
    return Transaction(key=time, manager="apt", boot="b", opened_at=1, time=time, changes=rows)
