"""Words the change of a source package. Screens need this without the journal's classes."""

from collections.abc import Sequence


def describe_versions(name: str, before: str, after: str, packages: Sequence[str] = ()) -> str:
    """Return a source with its old and its new version; `packages` are those that changed."""
    if packages and not (before and after) and name not in packages:
        name = ", ".join(packages)  # the rest of the source may be as it was
    if not after:
        return f"{name} (removed)"
    if before == after:  # a part of the source has replaced another one
        return f"{name} {after} (other packages of it)"
    return f"{name} {before} → {after}" if before else f"{name} {after} (new)"
