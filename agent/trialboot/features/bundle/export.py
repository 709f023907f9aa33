"""Writes a kept verdict, with the boot menu, into a file for a bug report."""

import shlex
from dataclasses import replace
from pathlib import Path

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.features.bundle.bundle_file import pack_bundle, read_bundle
from trialboot.features.bundle.kept_verdicts import FOLDER, list_kept_verdicts
from trialboot.features.bundle.rules.pod_output import without_pod_output
from trialboot.features.bundle.rules.retention import KeptVerdict, choose_for_report
from trialboot.features.bundle.screen import content_rows, verdict_rows
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.loaders.menu_files import read_menu
from trialboot.report.layout.screen_layout import (
    Block,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
)
from trialboot.report.rows.common_screen_rows import labeled_rows


def export_bundle(host: Host, boot: str, output: str) -> list[Block]:
    """Write a bundle, and return the screen that says what it contains. Raises `HostError`."""
    try:
        kept = list_kept_verdicts(host)
    except PermissionError as error:
        raise HostError("only root may read the verdicts: run it with sudo") from error
    chosen = _choose(kept, boot)
    bundle = replace(read_bundle(host, f"{FOLDER}/{chosen.name}"), menu=_describe_menu(host))
    content = pack_bundle(without_pod_output(bundle))
    output = output or f"trialboot-{chosen.boot[:8]}.json.gz"
    with reraise_oserror_as(HostError, output):
        host.path(str(Path(output).absolute())).write_bytes(content)
    others = _list_boots([one for one in kept if one.boot != chosen.boot])
    rows = [
        *verdict_rows(bundle),
        *content_rows(bundle),
        *labeled_rows("not in it", [f"the boots {others}: see --boot"] if others else []),
    ]
    return [
        Headline(TextColor.GOOD, "WRITTEN", f"{output}, {len(content) / 1024:.1f} KiB"),
        "",
        Table(rows),
        "",
        (
            f"Read it before you publish it: «zless {shlex.quote(output)}». Passwords and tokens "
            "are masked only in their common forms, and names and addresses not at all."
        ),
        SuggestedCommand(f"trialboot replay {shlex.quote(output)}", "More:"),
    ]


def _choose(kept: list[KeptVerdict], boot: str) -> KeptVerdict:
    if not kept:
        raise HostError("no verdict is kept yet: the next one will be («trialboot status»)")
    matching = [one for one in kept if one.boot.startswith(boot)]
    if boot and len({one.boot for one in matching}) != 1:
        raise HostError(f"--boot must name one boot whose verdict is kept: {_list_boots(kept)}")
    return choose_for_report(matching)


def _list_boots(kept: list[KeptVerdict]) -> str:
    return ", ".join(f"{one.boot[:8]} ({one.kind})" for one in reversed(kept))


def _describe_menu(host: Host) -> tuple[str, ...] | Unknown:
    """Return the parsed menu. Its file may hold the hash of GRUB's password."""
    menu = read_menu(host)
    if isinstance(menu, Unknown):
        return menu
    return (
        f"{menu.loader}: default={menu.default_spec} saved={menu.saved} once={menu.once}",
        *(
            " ".join(
                (f"{entry.id} ({entry.title}):", entry.kernel, *entry.initrds, entry.arguments)
            )
            for entry in menu.entries
        ),
    )
