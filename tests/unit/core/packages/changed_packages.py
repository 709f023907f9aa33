"""Builds package changes and runs for the tests of suspects and their commands."""

from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Transaction


def row(name, before="1", after="2", architecture="amd64", source=""):
    return PackageChange(
        name=name, architecture=architecture, before=before, after=after, source=source
    )


def run(*rows, time="5"):
    return Transaction(key=time, manager="apt", boot="b", opened_at=1, time=time, changes=rows)
